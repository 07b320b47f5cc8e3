/** Ways to destroy a member's data, shared by the tests with and without the operator. */
import type { TestContext } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { applyManifest, kubectl } from './kubernetes.ts';
import { missingNodeShell, signalContainer } from './nodes.ts';

export async function killPods(namespace: string, members: readonly string[]): Promise<void> {
  const pods = members.map((name) => `${name}-0`);
  await kubectl(
    'delete',
    'pod',
    '-n',
    namespace,
    ...pods,
    '--grace-period=0',
    '--force',
    '--ignore-not-found',
  );
}

/** Deletes claims and pods together, as if their disks had died. */
export async function loseVolumes(namespace: string, members: readonly string[]): Promise<void> {
  const claims = members.map((name) => `data-${name}-0`);
  await kubectl('delete', 'pvc', '-n', namespace, ...claims, '--wait=false');
  await killPods(namespace, members);
}

/**
 * The process of a deleted pod runs on for seconds, even with `--force`. The operator can use them
 * to remove the members one by one, and then no quorum is lost. So the processes are stopped first,
 * where the test can reach the node.
 */
export async function loseQuorum(namespace: string, members: readonly string[]): Promise<void> {
  const stop = async (name: string) => {
    const pod = await kubectl('get', 'pod', '-n', namespace, `${name}-0`, '-o=json');
    await signalContainer(JSON.parse(pod) as V1Pod, 'STOP');
  };
  if (!missingNodeShell) await Promise.all(members.map(stop));
  await loseVolumes(namespace, members);
}

/** Overwrites the first records of every log file, which the member reads at its next start. */
export async function damageLog(namespace: string, member: string): Promise<void> {
  const damage =
    "const dir = '/var/lib/etcd/data/member/wal/'; " +
    "for (const name of fs.readdirSync(dir)) { const file = fs.openSync(dir + name, 'r+'); " +
    'fs.writeSync(file, Buffer.alloc(64, 7), 0, 64, 128); }';
  await kubectl('exec', '-n', namespace, `${member}-0`, '--', 'node', '-e', damage);
  await killPods(namespace, [member]);
}

/** Prints how long a recovery took. */
export function printTime(t: TestContext, what: string, sinceMs: number): void {
  t.diagnostic(`${what}: ${((performance.now() - sinceMs) / 1_000).toFixed(1)} s`);
}

/** Why a test skips if `tieToDeadNode` cannot do it. */
export const volumeHasNode = 'the volumes of this Kubernetes belong to their nodes';

/**
 * Ties a member's volume to a new Node, as a local volume is. The Node has no kubelet, which is
 * how a dead machine looks to Kubernetes. Returns false if the volume already belongs to a node.
 */
export async function tieToDeadNode(
  namespace: string,
  member: string,
  node: string,
): Promise<boolean> {
  const claim = ['pvc', '-n', namespace, `data-${member}-0`];
  const volume = await kubectl('get', ...claim, '-o=jsonpath={.spec.volumeName}');
  if ((await kubectl('get', 'pv', volume, '-o=jsonpath={.spec.nodeAffinity}')) !== '') return false;
  const key = 'kubernetes.io/hostname';
  const metadata = { name: node, labels: { [key]: node } };
  await applyManifest({ apiVersion: 'v1', kind: 'Node', metadata, spec: { unschedulable: true } });
  const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: 'In', values: [node] }] }];
  const patch = { spec: { nodeAffinity: { required: { nodeSelectorTerms } } } };
  await kubectl('patch', 'pv', volume, '--type=merge', '-p', JSON.stringify(patch));
  await kubectl('annotate', ...claim, '--overwrite', `volume.kubernetes.io/selected-node=${node}`);
  return true;
}
