/** What a drain or a shutdown leaves behind, in a simulated cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes, utf8Text } from '../../src/base/bytes.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { WatchResponse } from '../../src/proto/generated/etcdserverpb.ts';
import { Client, type Stream } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { drawCalmPlan } from './failover.ts';
import { cut } from './faults.ts';

const { Election, Failover, KV, Lease, Lock, Watch } = methods;
const name = utf8Bytes('job');

type Scene = { cluster: Cluster; client: Client; leader: Node; follower: Node };

async function inCluster(run: (scene: Scene) => Promise<void>, flags?: string[]): Promise<void> {
  const world = new World(1);
  await world.run(async () => {
    const plan = drawCalmPlan(world, []);
    const cluster = new Cluster(world, { ...plan, flags: flags ?? plan.flags });
    await world.sleep(5_000);
    const leader = cluster.leader() as Node;
    const follower = cluster.nodes.find((node) => node !== leader) as Node;
    await run({ cluster, client: new Client(cluster, 'root', 600_000), leader, follower });
  });
  assert.equal(world.violation, undefined);
}

const queues = {
  Lock: ({ client }: Scene, node: Node, lease: bigint) =>
    client.call(node, Lock.Lock, { name, lease }),
  Campaign: ({ client }: Scene, node: Node, lease: bigint) =>
    client.call(node, Election.Campaign, { name, lease }),
};

async function queued({ client, leader }: Scene): Promise<readonly string[]> {
  const listed = await client.call(leader, KV.Range, { key: name, rangeEnd: utf8Bytes('joc') });
  assert.ok(!(listed instanceof Error));
  return listed.kvs.map(({ key }) => utf8Text(key));
}

for (const [method, join] of Object.entries(queues)) {
  /** Lease 1 holds, and lease 2 waits at the follower until a drain ends its call. */
  const abandon = async (scene: Scene, before = () => {}): Promise<() => void> => {
    const { cluster, client, leader, follower } = scene;
    for (const ID of [1n, 2n]) await client.call(leader, Lease.LeaseGrant, { ID, TTL: 9_000 });
    await join(scene, leader, 1n);
    before();
    await cluster.world.sleep(500);
    const waiting = join(scene, follower, 2n);
    await cluster.world.sleep(500);
    const mend = cut(cluster, [follower], [...cluster.nodes], 'both');
    assert.match(String(await waiting), /this member cannot serve/);
    await cluster.world.sleep(20_000);
    assert.deepEqual(await queued(scene), ['job/1', 'job/2']);
    return mend;
  };

  test(`a ${method} call that a drain ends leaves no key once the member is back`, () =>
    inCluster(async (scene) => {
      (await abandon(scene))();
      await scene.cluster.world.sleep(2_000);
      assert.deepEqual(await queued(scene), ['job/1']);
    }));

  for (const when of ['earlier', 'later']) {
    test(`the clean-up spares a key that ${when} ${method} calls with its lease use`, () =>
      inCluster(async (scene) => {
        const { cluster, client, leader } = scene;
        let other: Promise<unknown> | undefined;
        const callToo = (): void => void (other = join(scene, leader, 2n));
        const mend = await abandon(scene, when === 'earlier' ? callToo : undefined);
        if (when === 'later') callToo();
        await cluster.world.sleep(500);
        await client.call(leader, Lease.LeaseRevoke, { ID: 1n });
        assert.ok(!((await other) instanceof Error));
        mend();
        await cluster.world.sleep(10_000);
        assert.deepEqual(await queued(scene), ['job/2']);
      }));
  }

  test(`the key of a ${method} call waits for a voter that may not write repeated ones`, () =>
    inCluster(async (scene) => {
      const { cluster, leader, follower } = scene;
      const mend = await abandon(scene);
      const third = cluster.nodes.find((node) => node !== leader && node !== follower) as Node;
      mend();
      const mendThird = cut(cluster, [follower], [third], 'both');
      await cluster.world.sleep(10_000);
      assert.deepEqual(await queued(scene), ['job/1', 'job/2']);
      mendThird();
      await cluster.world.sleep(20_000);
      assert.deepEqual(await queued(scene), ['job/1']);
    }));

  test(`without the drain, a repeated ${method} call writes nothing, as in etcd`, () =>
    inCluster(async (scene) => {
      await scene.client.call(scene.leader, Lease.LeaseGrant, { ID: 1n, TTL: 9_000 });
      const answers = [await join(scene, scene.leader, 1n), await join(scene, scene.leader, 1n)];
      const revisions = answers.map((one) => (one instanceof Error ? one : one.header?.revision));
      assert.deepEqual(revisions, [2, 2]);
    }, []));
}

const endings: Readonly<Record<string, (scene: Scene) => unknown>> = {
  drain: ({ cluster, follower }) => cut(cluster, [follower], [...cluster.nodes], 'both'),
  shutdown: ({ follower }) => follower.stop(60_000),
};

for (const [ending, end] of Object.entries(endings)) {
  test(`before a ${ending} ends them, only watchers with progress_notify get the revision`, () =>
    inCluster(async (scene) => {
      const { cluster, client, leader, follower } = scene;
      const requests = [
        { progressNotify: true },
        { progressNotify: false },
        { progressNotify: true, startRevision: 100 },
      ];
      const streams: Stream<WatchResponse>[] = [];
      for (const request of requests) {
        const createRequest = { key: name, ...request };
        const stream = await client.stream(follower, Watch.Watch, { createRequest });
        assert.equal((await stream.next(1_000))?.created, true);
        streams.push(stream);
      }
      for (const key of ['a', 'b']) await client.call(leader, KV.Put, { key: utf8Bytes(key) });
      await cluster.world.sleep(500);
      end(scene);
      const last = await Promise.all(streams.map((stream) => stream.next(10_000)));
      assert.deepEqual(
        last.map((response) => response?.header?.revision),
        [3, undefined, undefined],
      );
      await cluster.world.sleep(1_000);
      assert.deepEqual(
        streams.map(({ isOpen }) => isOpen),
        [false, false, false],
      );
    }));
}

test("a report that another member serves counts only with the token of the member's stream", () =>
  inCluster(async ({ cluster, client, follower }) => {
    const { world, network, nodes } = cluster;
    network.isolated.add(follower.url);
    cut(cluster, [follower], [...nodes], 'both');
    const report = async (token: string): Promise<string> => {
      let answer: unknown;
      for (let count = 0; count < 10; count += 1) {
        answer = await client.call(follower, Failover.ReportServing, { token, memberId: 1n });
        await world.sleep(300);
      }
      return answer instanceof Error ? answer.message : 'accepted';
    };
    const denied = 'etcdserver: permission denied';
    assert.equal(await report(''), denied);
    const observed = await client.stream(follower, Failover.Observe, {});
    const token = (await observed.next(1_000))?.outage?.token ?? '';
    assert.deepEqual([await report(''), await report(`${token}0`)], [denied, denied]);
    assert.equal(follower.dismissals, 0);
    assert.equal(await report(token), 'accepted');
    assert.ok(follower.dismissals > 0);
  }));
