/** Volumes that a new EtcdCluster finds, and those of a restore that is taken back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import type { Aftermath } from '../../../../test/sim/operator/unused-volumes.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const destination = { pvc: { claimName: 'backups' } };
const latest = { destination, name: 'good', latest: true };

async function formed(spec: object) {
  const world = new World(clusterOf({}), seededRandom(1));
  const operator = new Operator(world);
  const passes = async (count: number, isDone = () => false): Promise<void> => {
    for (let left = count; left > 0 && !isDone(); left -= 1) {
      await operator.pass();
      world.tick();
    }
    assert.deepEqual(world.violations, []);
  };
  const recreate = (aftermath: Aftermath, restore: object): void => {
    world.makeAgain();
    const metadata = { ...world.cluster.metadata, uid: `uid-${world.nextId()}` };
    Object.assign(world, { aftermath, cluster: { ...world.cluster, metadata, status: undefined } });
    operator.kill();
    world.change({ bootstrap: { restore } });
  };
  world.change(spec);
  await operator.settle();
  const stall = () => conditionIn(world.cluster.status, 'Stalled');
  return { world, operator, passes, recreate, stall };
}

for (const [aftermath, restores] of [
  ['a rebuild', ['good']],
  ['a drill', []],
] as const) {
  test(`volumes that ${aftermath} has continued wait until its command is run`, async () => {
    const { world, passes, recreate, stall } = await formed({ size: 3 });
    recreate(aftermath, latest);
    await passes(100);
    assert.deepEqual([stall()?.reason, world.workloads.size], ['VolumesOutdated', 0]);
    new Person(world).follow();
    await passes(200, () => world.cluster.status?.ready === '3/3');
    assert.deepEqual([world.cluster.status?.ready, world.restores], ['3/3', restores]);
    assert.equal(world.aside.size, 3 * restores.length);
  });
}

for (const [when, aftermath, restore] of [
  ['nothing has continued them', 'nothing', latest],
  ['the destination cannot be read', 'unreadable', latest],
  ['the manifest asks for one snapshot', 'a rebuild', { destination, name: 'good' }],
  ['the manifest asks for a revision', 'a rebuild', { destination, toRevision: 5 }],
] as const) {
  test(`kept volumes start if ${when}`, async () => {
    const { world, passes, recreate } = await formed({ size: 1 });
    recreate(aftermath, restore);
    await passes(30);
    assert.deepEqual([world.cluster.status?.ready, world.restores], ['1/1', []]);
  });
}

test('a cluster wakes although a later history has continued its data', async () => {
  const { world, passes } = await formed({ size: 1, bootstrap: { restore: latest } });
  world.change({ hibernate: true });
  await passes(30);
  assert.equal(world.workloads.size, 0);
  world.aftermath = 'a rebuild';
  world.change({ hibernate: false });
  await passes(30);
  assert.equal(world.cluster.status?.ready, '1/1');
});

test('a second rebuild from one backup passes the revisions of the first', async () => {
  const { world, passes, recreate } = await formed({ size: 1, bootstrap: { restore: latest } });
  const before = world.cluster.status?.highestRevision ?? Infinity;
  recreate('nothing', latest);
  world.volumes.clear();
  await passes(30);
  assert.deepEqual(world.restores, ['good', 'good']);
  assert.ok((world.cluster.status?.highestRevision ?? 0) > before);
});

test('a restore whose member has served unseen is not taken back', async () => {
  const { world, operator, passes, stall } = await formed({ size: 1 });
  const restore = { replaces: 'c1', destination, name: 'good' };
  world.change({ restore });
  const isCreated = () => [...world.workloads.values()].some((one) => one.restore);
  await passes(100, isCreated);
  operator.kill();
  for (let tick = 0; tick < 10; tick += 1) world.tick();
  assert.deepEqual([world.clusterId, world.committed > 1], [0xc2n, true]);
  world.deleteWorkload('main-0');
  world.change({ restore: undefined });
  await passes(30);
  assert.match(stall()?.message ?? '', /can no longer be reverted: put spec.restore back/);

  world.change({ restore });
  await passes(30);
  assert.deepEqual([world.cluster.status?.clusterID, world.restores], ['c2', ['good']]);
});
