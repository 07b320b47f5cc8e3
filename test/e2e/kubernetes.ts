/** Access to the cluster under test: kubectl and helm for actions, the API for polling. */
import { execFile } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { KubeConfig, type V1Pod } from '@kubernetes/client-node';
import { KubernetesClient } from '../../src/operator/kubernetes-client/kubernetes-client.ts';
import { matching, resources } from '../../src/operator/kubernetes-client/resources.ts';
import { patienceMs, until as poll } from '../support/until.ts';

const run = promisify(execFile);
const repositoryRoot = join(import.meta.dirname, '../..');
/** A command that hangs has failed. */
const COMMAND_TIMEOUT_MS = 360_000;

export const image = process.env['E2E_IMAGE'] ?? '';
/** The shell command that gives the nodes the image archive named after it. */
export const loadArchive = process.env['E2E_LOAD_ARCHIVE'] ?? '';
export const missingLoader =
  loadArchive === '' && 'E2E_LOAD_ARCHIVE does not say how the nodes get an image';

const kubeConfig = new KubeConfig();
kubeConfig.loadFromDefault();
export const api = new KubernetesClient(kubeConfig);

export async function command(program: string, ...args: readonly string[]): Promise<string> {
  const options = { cwd: repositoryRoot, timeout: COMMAND_TIMEOUT_MS, maxBuffer: 64 << 20 };
  const { stdout } = await run(program, [...args], options);
  return stdout;
}

export function kubectl(...args: readonly string[]): Promise<string> {
  return command('kubectl', ...args);
}

/** Asks five times a second: each question costs the API server time that the pods need. */
export function until<T>(
  what: string,
  ask: () => Promise<T | undefined | false> | T | undefined | false,
  limitMs = 2 * patienceMs,
): Promise<T> {
  return poll(what, ask, { limitMs, pauseMs: 200 });
}

/** Passes a manifest to kubectl on standard input. */
export async function applyManifest(manifest: object, verb = 'apply'): Promise<void> {
  const child = run('kubectl', [verb, '-f', '-'], { timeout: COMMAND_TIMEOUT_MS });
  child.child.stdin?.end(JSON.stringify(manifest));
  await child;
}

/** Its pods must meet the restricted standard of pod security. */
export function makeNamespace(name: string): Promise<void> {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  return applyManifest({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } });
}

export function makeClaim(namespace: string, name: string): Promise<void> {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const metadata = { namespace, name };
  return applyManifest({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec });
}

/** This process as sources of a NetworkPolicy, when it dials a pod's address. */
export const testProcess = Object.values(networkInterfaces())
  .flatMap((addresses = []) => addresses.filter(({ family }) => family === 'IPv4'))
  .map(({ address }) => ({ ipBlock: { cidr: `${address}/32` } }));

export const operatorNamespace = 'etcd-operator';

/** run.sh leaves it set only for kubelets that it has configured. */
const syncSeconds = Number(process.env['K8S_SYNC']);

/** Installs or upgrades the operator in its own namespace. */
export async function installOperator(
  from = image,
  tree = repositoryRoot,
  ...flags: readonly string[]
): Promise<void> {
  const waits = syncSeconds ? [`--set=secretSyncWait=${3 * syncSeconds}s`] : [];
  await makeNamespace(operatorNamespace);
  await installChart('etcd-operator', { image: from, tree }, ...waits, ...flags);
}

/** For a story that replaces members, and has no client that syncs its endpoints. */
export function installHastyOperator(): Promise<void> {
  return installOperator(image, repositoryRoot, '--set=endpointSyncWait=5s');
}

/** Installs or upgrades a Helm release in the operator's namespace, from a checkout's chart. */
export async function installChart(
  name: string,
  from: { readonly image: string; readonly tree: string },
  ...flags: readonly string[]
): Promise<void> {
  const colon = from.image.lastIndexOf(':');
  await command(
    'helm',
    'upgrade',
    '--install',
    name,
    join(from.tree, 'charts/etcd-operator'),
    '--namespace',
    operatorNamespace,
    '--wait',
    '--timeout',
    '300s',
    '--set',
    `image.repository=${from.image.slice(0, colon)}`,
    '--set',
    `image.tag=${from.image.slice(colon + 1)}`,
    ...flags,
  );
}

export type Cluster = { readonly namespace: string; readonly name: string };

export async function podsOf({ namespace, name }: Cluster): Promise<readonly V1Pod[]> {
  const selector = matching({ 'etcd-ts.dev/cluster': name });
  return (await api.list<V1Pod>(resources.pod, namespace, selector)).items;
}

/** The client port at the address of a pod or Service. */
export function clientEndpointAt(address = ''): string {
  return address.includes(':') ? `[${address}]:2379` : `${address}:2379`;
}

export async function whileOperatorIsDown(body: () => Promise<unknown>): Promise<void> {
  const operator = ['-n', operatorNamespace, 'deployment/etcd-operator'];
  const replicas = await kubectl('get', ...operator, '-o=jsonpath={.spec.replicas}');
  await kubectl('scale', ...operator, '--replicas=0');
  await kubectl('delete', 'pod', '-n', operatorNamespace, '--all');
  try {
    await body();
  } finally {
    await kubectl('scale', ...operator, `--replicas=${replicas}`);
  }
}
