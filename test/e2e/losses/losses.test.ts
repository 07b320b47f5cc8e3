/** Lost members and a lost majority, each caused here, while a client outside never stops writing. */
import assert from 'node:assert/strict';
import { after, type TestContext } from 'node:test';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeNamespace,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import {
  damageLog,
  killPods,
  loseQuorum,
  loseVolumes,
  printTime,
  tieToDeadNode,
  volumeHasNode,
} from '../lose-data.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-losses');
const { namespace } = cluster;
const writer = new ContinuousWriter(cluster);
// The printed pauses are measured at this rate.
writer.everyMs = 15;
const step = story(writer);

after(() => writer.stop());

step('a cluster runs, under load', async () => {
  await makeNamespace(namespace);
  await installOperator();
  await cluster.apply({ size: 3 });
  await cluster.settled(3);
  await writer.start();
});

step('a member whose volume is gone is replaced', async (t) => {
  const { members } = await cluster.settled(3);
  const victim = members.find(({ isLeader }) => isLeader);
  assert.ok(victim !== undefined);
  await loseVolumes(namespace, [victim.name]);
  await replaced(t, victim.id);
  assert.deepEqual(await complaints(), []);
});

step('a member whose node is gone is replaced, but not while the node may return', async (t) => {
  const victim = (await cluster.settled(3)).members.find(({ isLeader }) => isLeader);
  assert.ok(victim !== undefined);
  const node = 'e2e-dead-node';
  t.after(() => kubectl('delete', 'node', node, '--ignore-not-found'));
  if (!(await tieToDeadNode(namespace, victim.name, node))) return t.skip(volumeHasNode);
  await killPods(namespace, [victim.name]);
  const member = async () => (await cluster.status())?.members.find(({ id }) => id === victim.id);
  await until('the status names the volume', async () =>
    /no ready node can reach its volume/.test((await member())?.reason ?? ''),
  );
  const metadata = { namespace, name: `${victim.name}-0` };
  const target = { kind: 'Node', name: node };
  await applyManifest({ apiVersion: 'v1', kind: 'Binding', metadata, target }, 'create');
  await until('the member waits on its node', async () => (await member())?.node === node);
  assert.equal((await cluster.status())?.memberCount, 3);
  await kubectl('delete', 'node', node);
  await replaced(t, victim.id);
  assert.deepEqual(await complaints(), []);
});

step('a member whose log is damaged is replaced, and its volume is kept', async (t) => {
  const { members } = await cluster.settled(3);
  const victim = members.find(({ isLeader }) => !isLeader);
  assert.ok(victim !== undefined);
  await damageLog(namespace, victim.name);
  await replaced(t, victim.id);
  const claim = ['pvc', '-n', namespace, victim.volume];
  const { damagedStores = [] } = await cluster.settled(3);
  assert.deepEqual(
    damagedStores.map(({ keptVolume }) => keptVolume),
    [victim.volume],
  );
  await kubectl('delete', ...claim);
  await cluster.statusWith('no kept volume', (status) => status.damagedStores === undefined);
  assert.deepEqual(await complaints(), []);
});

step('every member is replaced when all claims of a running cluster are deleted', async (t) => {
  const before = new Set((await cluster.settled(3)).members.map(({ id }) => id));
  const beganMs = performance.now();
  const ofCluster = ['-l', `etcd-ts.dev/cluster=${cluster.name}`];
  await kubectl('delete', 'pvc', '-n', namespace, ...ofCluster, '--wait=false');
  for (const left of [2, 1, 0]) {
    await until(`${left} of the members of before`, async () => {
      const members = (await cluster.status())?.members ?? [];
      return members.length > 0 && members.filter(({ id }) => before.has(id)).length <= left;
    });
  }
  await cluster.settled(3);
  printTime(t, 'until three others vote in their places', beganMs);
  assert.deepEqual(await complaints(), []);
});

step('most volumes are gone: the status says so, and what to type', async (t) => {
  const { members } = await cluster.settled(3);
  const leader = members.filter(({ isLeader }) => isLeader);
  const names = [...leader, ...members.filter(({ isLeader }) => !isLeader)].map(({ name }) => name);
  const beganMs = performance.now();
  await loseQuorum(namespace, names.slice(0, 2));
  await advice('QuorumLost');
  printTime(t, 'from the loss to the command in the status', beganMs);
  assert.equal((await cluster.status())?.phase, 'QuorumLost');
  const typedMs = performance.now();
  await cluster.confirmRecovery();
  // Kill the operators in the middle of the recovery; their successors must finish it.
  await kubectl('delete', 'pods', '--all', '-n', operatorNamespace, '--grace-period=0', '--force');
  await until(
    'a leader again',
    async () => (await cluster.status())?.recovery?.dataLoss !== undefined,
  );
  printTime(t, 'from the command to a cluster that serves', typedMs);
  await cluster.settled(3);
  printTime(t, 'from the command to three members', typedMs);
});

step('what was acknowledged is there, or later than the revision in the status', async (t) => {
  const dataLoss = (await cluster.status())?.recovery?.dataLoss;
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
    async () => (await cluster.condition('DataLossPossible'))?.status === 'False',
  );
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

async function replaced(t: TestContext, id: string): Promise<void> {
  const beganMs = performance.now();
  await cluster.without(id);
  printTime(t, 'until the member is removed', beganMs);
  await cluster.settled(3);
  printTime(t, 'until another one votes in its place', beganMs);
}

/** The command at the end of a condition's message. */
async function advice(type: string): Promise<readonly string[]> {
  return await until(`the condition ${type} names a command`, async () => {
    const condition = await cluster.condition(type);
    const found = /kubectl annotate .*$/.exec(condition?.message ?? '');
    if (condition?.status === 'True' && found !== null) return found;
    throw new Error(JSON.stringify((await cluster.status())?.conditions));
  });
}

/** Checks only the writes acknowledged so far, because the writer keeps running. */
async function complaints(): Promise<readonly string[]> {
  const known = new Set(writer.ledger.acknowledged().map((text) => text.split('@')[0]));
  const found = (await cluster.ask((client) => writer.ledger.complaints(client))).flat();
  return found.filter((text) => known.has(text.split(':')[0]));
}
