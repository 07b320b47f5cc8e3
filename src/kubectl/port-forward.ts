/**
 * Reaches a pod's port through the API server, with one WebSocket for each connection. The client
 * library's PortForward is not used, because it has no back pressure, and keeps a connection open
 * after the pod has ended.
 */
import { once } from 'node:events';
import type { RequestOptions } from 'node:https';
import { connect, createServer, type Socket } from 'node:net';
import { WebSocket } from 'ws';
import { messageOf } from '../base/text/error-text.ts';
import type { ApiRoute } from '../operator/kubernetes-client/kubernetes-client.ts';
import { type ObjectName, objectPath, resources } from '../operator/kubernetes-client/resources.ts';
import { type Kubectl, serve } from './kubectl-process.ts';
import { privateSocketPath } from './private-socket.ts';

/** Each message begins with its channel. A channel's first message holds only the port's number. */
const dataChannel = 0;

/** Resolves to the `unix:PATH` of a listener, which does not keep the process alive. */
export function forwardPort(
  config: ApiRoute,
  pod: ObjectName,
  port: number,
  onError: (why: string) => void,
): Promise<string> {
  const server = config.getCurrentCluster()?.server.replace(/\/$/, '');
  const url = `${server}${objectPath(resources.pod, pod)}/portforward?ports=${port}`;
  return listen(pod, onError, async (socket, fail) => {
    const options: RequestOptions = {};
    await config.applyToHTTPSOptions(options);
    if (!socket.destroyed) relay(socket, new WebSocket(url, ['v4.channel.k8s.io'], options), fail);
  });
}

/**
 * Like `forwardPort`, but through `kubectl port-forward`, which can listen only on a TCP port.
 * kubectl is started at the first connection, and again after it has lost its pod.
 */
export function forwardByKubectl(
  kubectl: Kubectl,
  pod: ObjectName,
  port: number,
  onError: (why: string) => void,
): Promise<string> {
  const args = [`--namespace=${pod.namespace}`, '--address=127.0.0.1', `pod/${pod.name}`];
  let started: Promise<string> | undefined;
  const onEnd = (): void => (started = undefined);
  return listen(pod, onError, async (socket, fail) => {
    started ??= serve(kubectl, ['port-forward', ...args, `:${port}`], { onEnd });
    const local = Number(/127\.0\.0\.1:(\d+)/.exec(await started)?.[1]);
    if (socket.destroyed) return;
    const remote = connect({ host: '127.0.0.1', port: local, noDelay: true }).on('error', fail);
    socket.on('close', () => remote.destroy());
    socket.pipe(remote).pipe(socket);
  });
}

async function listen(
  pod: ObjectName,
  onError: (why: string) => void,
  forward: (socket: Socket, fail: (error: unknown) => void) => Promise<void>,
): Promise<string> {
  const listener = createServer((socket) => {
    socket.on('error', () => {});
    const fail = (error: unknown): void => {
      if (!socket.destroyed) onError(`pods/portforward to ${pod.name}: ${messageOf(error)}`);
      socket.destroy();
    };
    forward(socket, fail).catch(fail);
  });
  const path = privateSocketPath();
  await once(listener.listen(path).unref(), 'listening');
  return `unix:${path}`;
}

function relay(local: Socket, remote: WebSocket, fail: (error: unknown) => void): void {
  const begun = new Set<number | undefined>();
  remote.on('message', (message: Buffer) => {
    const [channel] = message;
    const bytes = message.subarray(begun.has(channel) ? 1 : 3);
    begun.add(channel);
    if (bytes.length === 0) return;
    if (channel !== dataChannel) fail(bytes.toString());
    else if (!local.write(bytes)) remote.pause();
  });
  remote.on('open', () => {
    local.on('data', (chunk: Buffer) => {
      local.pause();
      remote.send(Buffer.concat([Buffer.of(dataChannel), chunk]), { fin: true }, () =>
        local.resume(),
      );
    });
  });
  remote.on('error', fail).on('close', () => local.end());
  local.on('drain', () => remote.resume()).on('close', () => remote.terminate());
}
