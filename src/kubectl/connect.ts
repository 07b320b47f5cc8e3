/**
 * Connects to the API server through kubectl, so that every kubeconfig works as it does there.
 * `kubectl proxy` has no authentication, so it listens on a socket in a private folder.
 */
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { proxyFor } from '../base/net/proxy.ts';
import type { FlagValues } from '../command-line/flag-values.ts';
import type { Environment } from '../command-support/session/global-flags.ts';
import {
  type ApiRoute,
  KubernetesClient,
} from '../operator/kubernetes-client/kubernetes-client.ts';
import { containerName } from '../operator/resources/names.ts';
import type { Kubernetes, Terminal } from './command.ts';
import {
  type ConfigView,
  dryRun,
  exec,
  execStream,
  findKubectl,
  type Kubectl,
  loginTimeoutMs,
  serve,
  viewConfig,
} from './kubectl-process.ts';
import { forwardByKubectl, forwardPort } from './port-forward.ts';
import { privateSocketPath } from './private-socket.ts';

type Found = {
  readonly context: string;
  readonly namespace: string | undefined;
  readonly route: ApiRoute;
  readonly kubectl?: Kubectl;
  /** Set if port forwards cannot use `route`, and must go through kubectl. */
  readonly forwarder?: Kubectl | undefined;
};

const podNamespaceFile = '/var/run/secrets/kubernetes.io/serviceaccount/namespace';

export async function openKubernetes(flags: FlagValues, terminal: Terminal): Promise<Kubernetes> {
  const { context, route, forwarder, kubectl, ...found } = await findRoute(flags, terminal);
  const namespace = flags.text('namespace') || found.namespace || 'default';
  if (!/^[a-z0-9][-a-z0-9]*$/.test(namespace))
    throw new Error(`"${namespace}" is not a valid namespace name`);
  const inPod = (pod: string, container: string, command: readonly string[]) => [
    `--namespace=${namespace}`,
    `--container=${container}`,
    `pod/${pod}`,
    '--',
    ...command,
  ];
  return {
    context,
    namespace,
    api: new KubernetesClient(route, undefined, 'kubectl-etcd'),
    forward: (name, port, onError, its = namespace) =>
      forwarder
        ? forwardByKubectl(forwarder, { namespace: its, name }, port, onError)
        : forwardPort(route, { namespace: its, name }, port, onError),
    ...(kubectl && {
      dryRun: (args, input) => dryRun(kubectl, args, input),
      execStream: (pod, command, options) =>
        execStream(kubectl, inPod(pod, options.container, command), options),
    }),
    exec: async (pod, command, input, options) => {
      if (kubectl === undefined) throw new Error('kubectl is needed: set PATH or KUBECTL_PATH');
      const { container = containerName, timeoutMs } = options ?? {};
      return await exec(kubectl, inPod(pod, container, command), input, timeoutMs);
    },
  };
}

async function findRoute(given: FlagValues, terminal: Terminal): Promise<Found> {
  const { environment, isInteractive, output } = terminal;
  const flags = ['kubeconfig', 'context', 'as']
    .filter((name) => given.text(name) !== '')
    .map((name) => `--${name}=${given.text(name)}`);
  for (const program of [findKubectl(environment), 'oc']) {
    const kubectl = { program, flags, environment, isInteractive };
    const view = viewConfig(kubectl);
    if (view !== undefined) return await throughKubectl(kubectl, view, given.text('context'));
  }
  output.complaint(
    'Warning: kubectl was not found, so only basic kubeconfig settings apply; set PATH or KUBECTL_PATH',
  );
  return (await import('./without-kubectl.ts')).readKubeconfig(given, environment);
}

async function throughKubectl(kubectl: Kubectl, view: ConfigView, asked: string): Promise<Found> {
  const { environment } = kubectl;
  const name = asked || view['current-context'];
  const context = view.contexts?.find((one) => one.name === name)?.context;
  const cluster = view.clusters?.find((one) => one.name === context?.cluster)?.cluster;
  const podHost = environment['KUBERNETES_SERVICE_HOST'];
  if (name && !context) throw new Error(`the kubeconfig has no context "${name}"`);
  if (!name && !podHost)
    throw new Error('no context is set: give --context, --kubeconfig or KUBECONFIG');
  const isProxied =
    cluster?.['proxy-url'] || hasProxy(cluster?.server ?? podHost ?? '', environment);
  return {
    context: name || 'this Kubernetes cluster',
    namespace: context?.namespace || (podHost && podNamespace(environment)),
    kubectl,
    route: await startProxy(kubectl),
    // `kubectl proxy` dials the API server directly for WebSockets, whatever proxy is set.
    forwarder: isProxied ? kubectl : undefined,
  };
}

/** In a pod, kubectl defaults to the pod's namespace, even with a kubeconfig. */
function podNamespace(environment: Environment): string | undefined {
  if (!existsSync(podNamespaceFile)) return undefined;
  return environment['POD_NAMESPACE'] || readFileSync(podNamespaceFile, 'utf8').trim();
}

function hasProxy(server: string, environment: Environment): boolean {
  const url = URL.parse(server.includes('://') ? server : `https://${server}`);
  const scheme = url?.protocol === 'http:' ? 'http' : 'https';
  const host = url?.hostname.replace(/^\[|\]$/g, '') ?? server;
  const port = Number(url?.port || { http: 80, https: 443 }[scheme]);
  return proxyFor(scheme, { host, port }, environment) !== undefined;
}

async function startProxy(kubectl: Kubectl): Promise<ApiRoute> {
  const path = privateSocketPath();
  await serve(kubectl, ['proxy', `--unix-socket=${path}`, '--append-server-path'], {
    socketFolder: dirname(path),
  });
  const agent = Object.assign(new Agent(), { createConnection: () => connect(path) });
  const server = 'http://localhost';
  // The first request logs in, which may take longer than the timeout of a call.
  const first = get(`${server}/version`, { agent, signal: AbortSignal.timeout(loginTimeoutMs) });
  const [response] = (await once(first, 'response')) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode === 500)
    throw new Error(`cannot connect to the API server: ${body.trim()}`);
  return {
    getCurrentCluster: () => ({ name: '', server, skipTLSVerify: false }),
    applyToHTTPSOptions: async (options) => void Object.assign(options, { agent }),
  };
}
