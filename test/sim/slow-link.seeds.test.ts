/** Whole members with the default limits and timeouts, one of them behind 2 Mbit/s. */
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
const bytesPerMs = 250;
const value = new Uint8Array(100_000);
const count = 25;
const dataBytes = count * value.length;
const shortLog = ['--snapshot-catchup-entries=2'];

async function setUp(world: World, flags: readonly string[], raftInflightBytesMax: number) {
  const calm = { founders: 3, electionMs: 1_000, networkMs: 25, syncMs: 1, loadMs: 10, flags };
  const cluster = new Cluster(world, {
    ...drawPlan(world),
    ...calm,
    slowMembers: [],
    limits: { ...limits, logCutEntries: 1, raftInflightBytesMax },
  });
  await world.sleep(5_000);
  const [client, leader] = [new Client(cluster), cluster.leader() as Node];
  const [near, far] = cluster.nodes.filter((node) => node !== leader) as [Node, Node];
  const term = leader.life?.member?.replicatedLog.loop.term;
  const wire = cluster.network.slowDown(leader.url, far.url, bytesPerMs, 100);
  cluster.network.slowDown(far.url, leader.url, bytesPerMs, 100);
  const indexOf = (node: Node): number => node.life?.state?.position().index ?? 0;
  const put = (at: Node, i: number) => client.call(at, KV.Put, { key: utf8Bytes(`a${i}`), value });
  return {
    world,
    client,
    leader,
    near,
    far,
    put,
    write: async () => {
      for (let i = 0; i < count; i += 1) await put(leader, i);
    },
    /** Runs `meanwhile` until the far member has all, which may take a fifth more than the data. */
    assertCatchesUp: async (meanwhile: () => Promise<void> = async () => {}) => {
      const endMs = world.nowMs + (1.2 * dataBytes) / bytesPerMs;
      while (wire.carriedBytes < dataBytes || indexOf(far) < indexOf(leader)) {
        assert.ok(world.nowMs < endMs, 'it has not caught up');
        await Promise.all([meanwhile(), world.sleep(200)]);
      }
      await world.sleep(3_000);
      assert.ok(wire.carriedBytes <= 1.2 * dataBytes, `${wire.carriedBytes} bytes were carried`);
      assert.deepEqual(
        [cluster.leader() === leader, leader.life?.member?.replicatedLog.loop.term],
        [true, term],
      );
    },
  };
}

function story(
  name: string,
  flags: readonly string[],
  run: (parts: Awaited<ReturnType<typeof setUp>>) => Promise<void>,
  windowBytes: number = limits.raftInflightBytesMax,
): void {
  test(name, async () => {
    const world = new World(1);
    await world.run(async () => run(await setUp(world, flags, windowBytes)));
    assert.equal(world.violation, undefined);
  });
}

for (const [what, flags, snapshots] of [
  ['the entries', [], 0],
  ['a snapshot', shortLog, 1],
] as const) {
  story(`a follower that was down gets ${what} once`, flags, async (parts) => {
    parts.far.kill(Number.POSITIVE_INFINITY);
    await parts.write();
    parts.far.downUntilMs = 0;
    parts.far.start();
    await parts.assertCatchesUp();
    assert.equal(parts.far.snapshotsLoaded, snapshots);
  });
}

story(
  'a follower that takes entries gets no snapshot, however short the log is',
  shortLog,
  async ({ write, assertCatchesUp, far }) => {
    await write();
    await assertCatchesUp();
    assert.equal(far.snapshotsLoaded, 0);
  },
  300_000,
);

story(
  "reads and renewals go on behind a backlog after the other follower's death",
  [],
  async (parts) => {
    const { client, leader, near, far } = parts;
    await client.call(leader, Lease.LeaseGrant, { ID: 1n, TTL: 5 });
    await parts.write();
    near.kill(Number.POSITIVE_INFINITY);
    await parts.assertCatchesUp(async () => {
      const renewal = await client.stream(far, Lease.LeaseKeepAlive, { ID: 1n });
      assert.equal((await renewal.next(400))?.TTL, 5);
      const read = await client.call(leader, KV.Range, { key: utf8Bytes('a0'), countOnly: true });
      assert.partialDeepStrictEqual(read, { count: 1 });
    });
  },
);

story('the leader stays while its only follower forwards a backlog', [], async (parts) => {
  parts.near.kill(Number.POSITIVE_INFINITY);
  for (let i = 0; i < count; i += 1)
    await Promise.race([parts.put(parts.far, i), parts.world.sleep(30)]);
  await parts.assertCatchesUp();
});
