import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { limits } from '../../src/etcd/config/limits.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { Client } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { drawPlan } from './plan.ts';

const { KV, Lease } = methods;
const all = { key: utf8Bytes('a'), rangeEnd: utf8Bytes('b') };

/** Returns a cluster whose members have begun a deletion of 40 slices, `sliceMs` apart. */
async function deleting(world: World, sliceMs: (isLeader: boolean) => number) {
  const calm = {
    founders: 3,
    electionMs: 1_000,
    networkMs: 1,
    syncMs: 1,
    slowMembers: [],
    flags: [],
  };
  const cluster = new Cluster(world, {
    ...drawPlan(world),
    ...calm,
    limits: { ...limits, applySliceKeysMax: 1 },
  });
  await world.sleep(5_000);
  const [client, leader] = [new Client(cluster), cluster.leader() as Node];
  for (let i = 0; i < 40; i += 1) await client.call(leader, KV.Put, { key: utf8Bytes(`a${i}`) });
  await client.call(leader, Lease.LeaseGrant, { ID: 1n, TTL: 3 });
  cluster.betweenSlices = (node) => sliceMs(node === leader);
  void client.call(leader, KV.DeleteRange, all);
  await world.sleep(100);
  return {
    cluster,
    client,
    leader,
    follower: cluster.nodes.find((node) => node !== leader) as Node,
  };
}

test('an entry of 20 s costs neither the leader nor a lease, even after a pause', async () => {
  const world = new World(1);
  await world.run(async () => {
    const { cluster, client, leader, follower } = await deleting(world, () => 500);
    // After a pause the leader has to ask a quorum before it renews.
    for (const { life } of cluster.nodes) if (life) life.process.pausedUntilMs = world.nowMs + 400;
    await world.sleep(500);
    for (let second = 0; second < 15; second += 1) {
      const node = second % 2 === 0 ? follower : leader;
      const renewal = await client.stream(node, Lease.LeaseKeepAlive, { ID: 1n });
      assert.equal((await renewal.next(100))?.TTL, 3);
      assert.partialDeepStrictEqual(
        await client.call(node, KV.Range, { ...all, serializable: true }),
        { count: 40 },
      );
      await world.sleep(1_000);
    }
    assert.ok(cluster.leader() === leader);
  });
  assert.equal(world.violation, undefined);
});

test('a leader that is stuck in an entry is replaced', async () => {
  const world = new World(1);
  await world.run(async () => {
    const { cluster, leader } = await deleting(world, (isLeader) => (isLeader ? 60_000 : 0));
    await world.sleep(8_000);
    assert.ok(![leader, undefined].includes(cluster.leader()));
  });
  assert.equal(world.violation, undefined);
});
