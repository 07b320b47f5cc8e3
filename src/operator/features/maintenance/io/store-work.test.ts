import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../../base/random.ts';
import type { EtcdClusterStatus } from '../../../api/etcd-cluster.ts';
import { Fleet } from '../../../feature.ts';
import { FleetWork, StoreWork } from './store-work.ts';

/** A cluster whose calls on whole stores last until `disk` is settled. */
async function slowCluster(size: number, work: 'Defragment' | 'Compact', fleet = new Fleet()) {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change({ size });
  const operator = new Operator(world, { fleet });
  await operator.settle();
  const disk = Promise.withResolvers<void>();
  world.store.slowDisk = disk.promise;
  if (work === 'Compact') world.store.isOutgrown = true;
  else world.store.compact();
  world.set(
    'maintenance',
    work === 'Compact' ? { nospace: 'Remediate' } : { defrag: { freeSpaceAbove: '1' } },
  );
  /** Resolves to the number of calls so far. Without time passing, nothing is written. */
  const run = async (passes: number, ms?: number) => {
    for (let pass = 0; pass < passes; pass += 1) {
      world.tick(ms);
      await operator.pass();
    }
    return operator.writes.filter((name) => name === work).length;
  };
  return { world, disk, run };
}

for (const [work, event] of [
  ['Defragment', 'Defragmented'],
  ['Compact', 'Compacted'],
] as const) {
  test(`a lost member is replaced while a call of ${work} lasts, and no second one begins`, async () => {
    const { world, disk, run } = await slowCluster(3, work);
    assert.equal(await run(4), 1);
    const lost =
      world.members.find(({ name }) => name !== world.cluster.status?.operation?.member) ??
      assert.fail();
    world.loseVolume(lost.name);
    assert.equal(await run(40), 1);
    assert.deepEqual(
      [world.cluster.status?.ready, world.members.includes(lost), world.violations],
      ['3/3', false, []],
    );
    assert.ok(!world.events.includes(event));
    disk.resolve();
    await run(1);
    assert.ok(world.events.includes(event));
  });
}

test('a cluster beyond the limit says so, and gets the place of a call that fails', async () => {
  const fleet = new Fleet();
  const clusters = await Promise.all(
    Array.from({ length: 5 }, () => slowCluster(1, 'Defragment', fleet)),
  );
  assert.deepEqual(await Promise.all(clusters.map(({ run }) => run(2, 0))), [1, 1, 1, 1, 0]);
  const last = clusters[4] ?? assert.fail();
  assert.match(last.world.cluster.status?.queuedOperations?.[0]?.message ?? '', /other clusters/);
  clusters[0]?.disk.reject(new Error('the disk is full'));
  assert.equal(await last.run(2, 0), 1);
});

test('a namespace leaves places to others, and a pass that fails passes its place on', () => {
  const fleet = new FleetWork();
  const woken: string[] = [];
  const status = { queuedOperations: [{ kind: 'Defragment' }] } as unknown as EtcdClusterStatus;
  const clusters = 'a a a a a b b b b c'.split(' ').map((namespace) => {
    const work = new StoreWork(fleet, namespace, () => woken.push(namespace));
    const { isHeldBack } = work.observe();
    assert.ok(!isHeldBack.compact);
    work.reserve({
      status,
      actions: isHeldBack.defragment
        ? []
        : [{ kind: 'defragment', what: '', memberName: namespace, via: [] }],
    });
    return work;
  });
  assert.equal(clusters.map((work) => work.observe().defragmenting ?? '-').join(''), 'aaaa-bbbb-');
  clusters[5]?.releaseUnused();
  clusters[0]?.close();
  assert.deepEqual(woken, ['c', 'a']);
});
