/**
 * Lost members and a lost majority on a real Kubernetes, each caused here, while a client outside
 * never stops writing. Needs KUBECONFIG, helm and E2E_IMAGE, as operator.test.ts does (run.sh).
 */
import assert from 'node:assert/strict';
import { after, type TestContext } from 'node:test';
import type { EtcdClusterStatus } from '../../src/operator/api/etcd-cluster.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { until } from '../support/until.ts';
import { ContinuousWriter, endpointOf } from './continuous-writer.ts';
import {
  applyManifest,
  type Cluster,
  clusterObject,
  command,
  connect,
  installOperator,
  kubectl,
  operatorNamespace,
  podsOf,
} from './kubernetes.ts';
import { damageLog, killPods, loseVolumes, printTime, tieToDeadNode } from './lose-data.ts';
import { story } from './story.ts';

const cluster: Cluster = { namespace: 'e2e-losses', name: 'main' };
const { namespace } = cluster;
const api = connect();
const writer = new ContinuousWriter(api, cluster);

after(async () => {
  await writer.stop();
  api.close();
});

const step = story(writer);

step('a cluster runs, under load', async () => {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  const metadata = { name: namespace, labels };
  await applyManifest({ apiVersion: 'v1', kind: 'Namespace', metadata });
  await installOperator();
  await applyManifest({
    ...{ apiVersion: 'etcd-ts.dev/v1alpha1', kind: 'EtcdCluster' },
    ...{ metadata: { namespace, name: cluster.name }, spec: { size: 3 } },
  });
  await settled();
  await writer.start();
});

step('a member whose volume is gone is replaced', async (t) => {
  const { members } = await settled();
  const victim = members.find(({ isLeader }) => isLeader);
  assert.ok(victim !== undefined);
  await loseVolumes(namespace, [victim.name]);
  await replaced(t, victim.id);
  assert.deepEqual(await complaints(), []);
});

step('a member whose node is gone is replaced, but not while the node may return', async (t) => {
  const victim = (await settled()).members.find(({ isLeader }) => isLeader);
  assert.ok(victim !== undefined);
  const node = 'e2e-dead-node';
  t.after(() => kubectl('delete', 'node', node, '--ignore-not-found'));
  if (!(await tieToDeadNode(namespace, victim.name, node))) {
    return t.skip('the volumes of this Kubernetes cannot be moved to another node');
  }
  await killPods(namespace, [victim.name]);
  const member = async () => (await statusOf())?.members.find(({ id }) => id === victim.id);
  await until('the status names the volume', async () =>
    /node affinity/.test((await member())?.reason ?? ''),
  );
  const metadata = { namespace, name: `${victim.name}-0` };
  const target = { kind: 'Node', name: node };
  await applyManifest({ apiVersion: 'v1', kind: 'Binding', metadata, target }, 'create');
  await until('the member waits on its node', async () => (await member())?.node === node);
  assert.equal((await statusOf())?.memberCount, 3);
  await kubectl('delete', 'node', node);
  // Kubernetes takes up to a minute to collect the pods of a deleted node.
  if ((process.env['E2E_QUICK'] ?? '') !== '') await killPods(namespace, [victim.name]);
  await replaced(t, victim.id);
  assert.deepEqual(await complaints(), []);
});

step('a member whose log is damaged is replaced, and its volume is kept for a day', async (t) => {
  const { members } = await settled();
  const victim = members.find(({ isLeader }) => !isLeader);
  assert.ok(victim !== undefined);
  await damageLog(namespace, victim.name);
  await replaced(t, victim.id);
  const claim = ['pvc', '-n', namespace, victim.volume];
  const path = '-o=jsonpath={.metadata.annotations.etcd-ts\\.dev/kept-until}';
  const keptForMs = Date.parse(await kubectl('get', ...claim, path)) - Date.now();
  assert.equal(Math.round(keptForMs / 3_600_000), 24);
  await kubectl('annotate', ...claim, '--overwrite', 'etcd-ts.dev/kept-until=2020-01-01T00:00:00Z');
  await until(
    'the expired claim is deleted',
    async () => (await kubectl('get', ...claim, '--ignore-not-found')) === '',
  );
  assert.deepEqual(await complaints(), []);
});

step('every member is replaced when all claims of a running cluster are deleted', async (t) => {
  const before = new Set((await settled()).members.map(({ id }) => id));
  const beganMs = performance.now();
  const ofCluster = ['-l', `etcd-ts.dev/cluster=${cluster.name}`];
  await kubectl('delete', 'pvc', '-n', namespace, ...ofCluster, '--wait=false');
  for (const left of [2, 1, 0]) {
    await until(`${left} of the members of before`, async () => {
      const members = (await statusOf())?.members ?? [];
      return members.length > 0 && members.filter(({ id }) => before.has(id)).length <= left;
    });
  }
  await settled();
  printTime(t, 'until three others vote in their places', beganMs);
  assert.deepEqual(await complaints(), []);
});

step('most volumes are gone: the status says so, and what to type', async (t) => {
  const { members } = await settled();
  const leader = members.filter(({ isLeader }) => isLeader);
  const names = [...leader, ...members.filter(({ isLeader }) => !isLeader)].map(({ name }) => name);
  const beganMs = performance.now();
  await loseVolumes(namespace, names.slice(0, 2));
  await advice('QuorumLost');
  printTime(t, 'from the loss to the command in the status', beganMs);
  assert.equal((await statusOf())?.phase, 'QuorumLost');
  const typedMs = performance.now();
  // A command holds for the facts that it was printed with, and those may still be settling.
  await until('the recovery begins', async () => {
    const { recovery } = (await statusOf()) ?? {};
    const phase = recovery?.quorumLoss?.phase;
    if (phase === undefined) return recovery?.dataLoss !== undefined;
    if (phase !== 'WaitingForConfirmation') return true;
    const typed = /kubectl annotate .*$/.exec((await conditionOf('QuorumLost'))?.message ?? '');
    if (typed !== null) await command('sh', '-c', typed[0]);
    return false;
  });
  // Kill the operators in the middle of the recovery; their successors must finish it.
  await kubectl('delete', 'pods', '--all', '-n', operatorNamespace, '--grace-period=0', '--force');
  await until('a leader again', async () => (await statusOf())?.recovery?.dataLoss !== undefined);
  printTime(t, 'from the command to a cluster that serves', typedMs);
  await settled();
  printTime(t, 'from the command to three members', typedMs);
});

step('what was acknowledged is there, or later than the revision in the status', async (t) => {
  const dataLoss = (await statusOf())?.recovery?.dataLoss;
  assert.ok(dataLoss !== undefined);
  const missing = await complaints();
  t.diagnostic(`${missing.length} of ${writer.ledger.acknowledgedCount} writes are missing`);
  for (const complaint of missing) {
    const [, revision] = /acknowledged at (\d+)/.exec(complaint) ?? [];
    assert.ok(
      Number(revision) > dataLoss.revision,
      `${complaint}, and ${dataLoss.revision} is kept`,
    );
  }
  const [typed = ''] = await advice('DataLossPossible');
  await command('sh', '-c', typed);
  await until(
    'it is accepted',
    async () => (await conditionOf('DataLossPossible'))?.status === 'False',
  );
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

async function replaced(t: TestContext, id: string): Promise<void> {
  const beganMs = performance.now();
  await until('another member in its place', async () => {
    return (await statusOf())?.members.every((member) => member.id !== id);
  });
  printTime(t, 'until the member is removed', beganMs);
  await settled();
  printTime(t, 'until another one votes in its place', beganMs);
}

async function statusOf(): Promise<EtcdClusterStatus | undefined> {
  return (await clusterObject(api, cluster))?.status;
}

async function conditionOf(type: string) {
  return (await statusOf())?.conditions.find((one) => one.type === type);
}

/** The command at the end of a condition's message. */
async function advice(type: string): Promise<readonly string[]> {
  return await until(`the condition ${type} names a command`, async () => {
    const condition = await conditionOf(type);
    const found = /kubectl annotate .*$/.exec(condition?.message ?? '');
    if (condition?.status === 'True' && found !== null) return found;
    throw new Error(JSON.stringify((await statusOf())?.conditions));
  });
}

/** Checks only the writes acknowledged so far, because the writer keeps running. */
async function complaints(): Promise<readonly string[]> {
  const known = new Set(writer.ledger.acknowledged().map((text) => text.split('@')[0]));
  const found: string[] = [];
  for (const endpoint of (await podsOf(api, cluster)).flatMap(endpointOf)) {
    const client = new EtcdClient(endpoint, 20_000);
    found.push(...(await writer.ledger.complaints(client)));
    client.close();
  }
  return found.filter((text) => known.has(text.split(':')[0]));
}

async function settled(): Promise<EtcdClusterStatus> {
  return await until('healthy with 3 members', async () => {
    const object = await clusterObject(api, cluster);
    const status = object?.status;
    const isSettled =
      status?.phase === 'Healthy' &&
      status.observedGeneration === object?.metadata?.generation &&
      status.ready === '3/3' &&
      status.memberCount === 3;
    if (isSettled) return status;
    throw new Error(`${status?.phase} ${status?.ready}: ${JSON.stringify(status?.conditions)}`);
  });
}
