/**
 * Reaches a pod's port through the API server, with one WebSocket for each connection. The client
 * library's PortForward has no back pressure, and keeps a connection open after the pod has ended.
 */
import { once } from 'node:events';
import type { RequestOptions } from 'node:https';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { KubeConfig } from '@kubernetes/client-node';
import { WebSocket } from 'ws';
import { messageOf } from '../base/error-text.ts';
import { type ObjectName, objectPath, resources } from '../operator/kubernetes-client/resources.ts';

/** Each message begins with its channel. A channel's first message holds only the port's number. */
const dataChannel = 0;

/** Resolves to the `host:port` of a listener on loopback, which does not keep the process alive. */
export async function forwardPort(
  config: KubeConfig,
  pod: ObjectName,
  port: number,
  onError: (why: string) => void,
): Promise<string> {
  const server = config.getCurrentCluster()?.server.replace(/\/$/, '');
  const url = `${server}${objectPath(resources.pod, pod)}/portforward?ports=${port}`;
  const listener = createServer({ noDelay: true }, (socket) => {
    const options: RequestOptions = {};
    socket.on('error', () => {});
    const fail = (error: unknown): void => {
      if (!socket.destroyed) onError(`pods/portforward to ${pod.name}: ${messageOf(error)}`);
      socket.destroy();
    };
    config
      .applyToHTTPSOptions(options)
      .then(
        () =>
          socket.destroyed ||
          relay(socket, new WebSocket(url, ['v4.channel.k8s.io'], options), fail),
      )
      .catch(fail);
  });
  await once(listener.listen(0, '127.0.0.1').unref(), 'listening');
  return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

function relay(local: Socket, remote: WebSocket, fail: (error: unknown) => void): void {
  const begun = new Set<number | undefined>();
  remote.on('message', (message) => {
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
