/** What whole members do with a finding of damage. Most findings are made up. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes, utf8Text } from '../../src/base/bytes.ts';
import { limits as usualLimits } from '../../src/etcd/config/limits.ts';
import { damagedMessage, isRefusal } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { MessageType } from '../../src/proto/generated/raftpb.ts';
import { Client } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { drawCalmPlan } from './failover.ts';
import { cut } from './faults.ts';
import type { Plan } from './plan.ts';

const { Failover, Health, KV, Lease, Lock, Maintenance } = methods;
const { MemberAdd, MemberPromote } = methods.Cluster;
const drains = ['--drain-when-unhealthy'];
const finding = 'a record has a wrong checksum';

type Scene = {
  readonly world: World;
  readonly cluster: Cluster;
  readonly client: Client;
  /** The leader comes first. */
  readonly nodes: readonly [Node, Node, Node];
};

async function inCluster(more: Partial<Plan>, run: (scene: Scene) => Promise<void>): Promise<void> {
  const world = new World(1);
  await world.run(async () => {
    const cluster = new Cluster(world, { ...drawCalmPlan(world, []), founders: 3, ...more });
    await world.sleep(5_000);
    const leader = cluster.leader() as Node;
    const nodes = [leader, ...cluster.nodes.filter((one) => one !== leader)] as [Node, Node, Node];
    await run({ world, cluster, client: new Client(cluster, 'root', 600_000), nodes });
  });
  assert.equal(world.violation, undefined);
}

function damage(...nodes: Node[]): void {
  for (const { life } of nodes) life?.state?.damage.found(finding);
}

function loopOf({ life }: Node) {
  assert.ok(life?.member);
  return life.member.replicatedLog.loop;
}

function answered<T>(answer: T | Error): T {
  if (answer instanceof Error) throw answer;
  return answer;
}

/** What each member does for clients. gRPC's health must agree with the outage. */
async function states({ client, cluster }: Scene, nodes: readonly Node[]): Promise<string[]> {
  const stateOf = async (node: Node): Promise<string> => {
    const { status } = answered(await client.call(node, Health.Check, {}));
    const { health, refusal } = loopOf(node);
    assert.equal(status !== 1, health.outage?.cause === 'Damaged');
    if (refusal !== undefined) return 'drains';
    return status !== 1 ? 'unready' : node === cluster.leader() ? 'leads' : 'serves';
  };
  return await Promise.all(nodes.map(stateOf));
}

for (const [flags, away, when] of [
  [[], 'unready', 'under default flags'],
  [drains, 'drains', 'with the drain'],
] as const) {
  test(`${when}, a damaged leader hands over, also when it leads again, and recovers`, () =>
    inCluster({ flags }, async (scene) => {
      const { world, cluster, client, nodes } = scene;
      const [damaged] = nodes;
      damage(damaged);
      for (let time = 1; time <= 2; time += 1) {
        await world.sleep(time === 1 ? 700 : 1_200);
        assert.deepEqual(await states(scene, [damaged]), [away]);
        const leader = cluster.leader() as Node;
        const { term, memberId: targetID } = loopOf(damaged);
        assert.notEqual(leader, damaged);
        await world.sleep(30_000);
        assert.equal(loopOf(damaged).term, term);
        if (time === 1) answered(await client.call(leader, Maintenance.MoveLeader, { targetID }));
      }
      damaged.life?.state?.damage.clear();
      await world.sleep(200);
      assert.deepEqual(await states(scene, [damaged]), ['serves']);
      answered(await client.call(damaged, KV.Put, { key: utf8Bytes('a') }));
      damage(damaged);
      await world.sleep(700);
      assert.deepEqual(await states(scene, [damaged]), [away]);
    }));

  test(`${when}, members that are all damaged serve, and keep their leader`, () =>
    inCluster({ flags }, async (scene) => {
      const { term } = loopOf(scene.nodes[0]);
      damage(...scene.nodes);
      await scene.world.sleep(30_000);
      assert.deepEqual(await states(scene, scene.nodes), ['leads', 'serves', 'serves']);
      assert.equal(loopOf(scene.nodes[0]).term, term);
      assert.ok(scene.nodes.every(({ dismissals }) => dismissals === 0));
    }));

  test(`${when}, leadership goes to the only sound voter, and all serve once that is damaged`, () =>
    inCluster({ flags }, async (scene) => {
      const { world, nodes } = scene;
      const { term } = loopOf(nodes[0]);
      damage(nodes[0], nodes[1]);
      await world.sleep(5_000);
      assert.deepEqual(await states(scene, nodes), [away, away, 'leads']);
      damage(nodes[2]);
      await world.sleep(600);
      assert.deepEqual(await states(scene, nodes), ['serves', 'serves', 'leads']);
      await world.sleep(30_000);
      assert.equal(loopOf(nodes[0]).term, term + 1);
    }));

  test(`${when}, damaged members serve while the sound one is cut off or stopping`, () =>
    inCluster({ flags: [...flags, '--shutdown-delay=10s'] }, async (scene) => {
      const { world, cluster, nodes } = scene;
      const damaged = nodes.slice(0, 2);
      const mend = cut(cluster, [nodes[2]], damaged, 'both');
      damage(...damaged);
      await world.sleep(10_000);
      assert.deepEqual(await states(scene, damaged), ['leads', 'serves']);
      mend();
      await world.sleep(5_000);
      assert.deepEqual(await states(scene, nodes), [away, away, 'leads']);
      void nodes[2].stop(60_000);
      await world.sleep(1_000);
      assert.deepEqual((await states(scene, damaged)).sort(), ['leads', 'serves']);
    }));

  test(`${when}, the only member serves, and reports its finding at once`, () =>
    inCluster({ flags, founders: 1 }, async (scene) => {
      const { world, client, nodes } = scene;
      const observed = await client.stream(nodes[0], Failover.Observe, {});
      assert.equal((await observed.next(50))?.damage, '');
      damage(nodes[0]);
      const report = await observed.next(1);
      assert.deepEqual([report?.damage, report?.outage], [finding, undefined]);
      await world.sleep(30_000);
      assert.deepEqual(await states(scene, nodes), ['leads']);
      answered(await client.call(nodes[0], KV.Put, { key: utf8Bytes('a') }));
      const { errors } = answered(await client.call(nodes[0], Maintenance.Status, {}));
      assert.deepEqual(errors, [damagedMessage]);
    }));

  test(`${when}, a damaged learner is not promoted`, () =>
    inCluster({ flags: [...flags, '--strict-reconfig-check=false'] }, async (scene) => {
      const { world, cluster, client, nodes } = scene;
      const learner = cluster.newNode(false);
      const request = { peerURLs: [learner.url], isLearner: true };
      const ID = answered(await client.call(nodes[0], MemberAdd, request)).member?.ID ?? 0n;
      learner.start();
      await world.sleep(5_000);
      damage(learner);
      for (const node of nodes) {
        assert.match(String(await client.call(node, MemberPromote, { ID })), /in sync with leader/);
      }
      learner.life?.state?.damage.clear();
      answered(await client.call(nodes[1], MemberPromote, { ID }));
    }));
}

test('a damaged member reports its outage, and keeps voting and applying', () =>
  inCluster({ flags: drains }, async ({ world, client, nodes: [leader, damaged, third] }) => {
    damage(damaged);
    await world.sleep(3_500);
    const report = await (await client.stream(damaged, Failover.Observe, {})).next(50);
    const { cause, seconds } = report?.outage ?? {};
    assert.deepEqual([report?.damage, cause, seconds], [finding, 'Damaged', 3]);
    const { errors } = answered(await client.call(damaged, Maintenance.Status, {}));
    assert.deepEqual(errors, [damagedMessage]);
    third.kill(60_000);
    const { header } = answered(await client.call(leader, KV.Put, { key: utf8Bytes('a') }));
    await world.sleep(200);
    assert.equal(damaged.life?.state?.current.store.currentRevision, header?.revision);
  }));

for (const [role, at] of Object.entries({ leader: 0, follower: 1 })) {
  test(`every call to a damaged ${role} completes, or is refused without effect`, () =>
    inCluster({ flags: drains, syncMs: 40 }, async ({ world, client, nodes }) => {
      const node = nodes[at] as Node;
      const write = async (): Promise<unknown> => {
        for (;;) {
          const answer = await client.call(node, KV.Put, { key: utf8Bytes('a') });
          if (answer instanceof Error) return answer;
        }
      };
      const writers = Array.from({ length: 8 }, (_, i) => world.sleep(11 * i).then(write));
      await world.sleep(500);
      damage(node);
      for (const error of await Promise.all(writers)) assert.ok(isRefusal(error), String(error));
    }));
}

test('a damaged leader that cannot hand over keeps its clients, and tries ever more rarely', () =>
  inCluster({ flags: drains }, async (scene) => {
    const { world, client, nodes } = scene;
    for (const node of nodes.slice(1)) {
      const loop = loopOf(node);
      const step = loop.step.bind(loop);
      loop.step = (message) => void (message.type === MessageType.MsgTimeoutNow || step(message));
    }
    damage(nodes[0]);
    await world.sleep(60_000);
    const attempts = world.story.filter(([, , what]) => what.includes('damaged; transferring'));
    assert.equal(attempts.length, 6);
    assert.deepEqual(await states(scene, nodes), ['unready', 'serves', 'serves']);
    answered(await client.call(nodes[1], Lease.LeaseTimeToLive, { ID: 1n }));
  }));

for (const sound of [1, 0]) {
  const claim = sound ? 'hands over to the sound voter' : 'keeps trying without a sound voter';
  test(`a damaged leader whose quorum needs a snapshot ${claim}`, () => {
    const limits = { ...usualLimits, logCutEntries: 1 };
    const flags = ['--snapshot-count=5', '--snapshot-catchup-entries=2'];
    return inCluster({ founders: 5, flags, limits }, async ({ world, cluster, client, nodes }) => {
      const [dead, damaged, second, ...behind] = nodes as readonly Node[] as [Node, Node, Node];
      const put = (node: Node) => client.call(node, KV.Put, { key: utf8Bytes('a') });
      for (const node of behind as Node[]) node.kill(20_000);
      for (let i = 0; i < 30; i += 1) answered(await put(dead));
      for (const node of sound ? [damaged] : [damaged, second]) {
        const record = node.volume.tables()?.history[3]?.[1] as Uint8Array;
        (record[2] as number) ^= 1;
        node.damaged(false);
      }
      // The damaged member wins a term in which nothing commits, so not even reads work.
      dead.kill(120_000);
      second.kill(30_000);
      await world.sleep(29_000);
      assert.equal(cluster.leader(), damaged);
      await world.sleep(30_000);
      assert.equal((await put(second)) instanceof Error, !sound);
      await world.sleep(90_000);
      answered(await put(dead));
    });
  });
}

test('a Lock call that the drain of a damaged member ends leaves no key', () =>
  inCluster({ flags: drains }, async ({ world, client, nodes: [leader, damaged] }) => {
    const name = utf8Bytes('job');
    for (const ID of [1n, 2n]) await client.call(leader, Lease.LeaseGrant, { ID, TTL: 9_000 });
    await client.call(leader, Lock.Lock, { name, lease: 1n });
    const waiting = client.call(damaged, Lock.Lock, { name, lease: 2n });
    await world.sleep(500);
    damage(damaged);
    assert.match(String(await waiting), /cannot serve, because its store is damaged/);
    await world.sleep(500);
    const range = { key: name, rangeEnd: utf8Bytes('joc') };
    const { kvs } = answered(await client.call(leader, KV.Range, range));
    assert.deepEqual(
      kvs.map(({ key }) => utf8Text(key)),
      ['job/1'],
    );
  }));

test('a member with a damaged first revision ends its start as damaged data', () =>
  inCluster({ flags: [] }, async ({ world, nodes: [, node] }) => {
    await node.life?.state?.checkpoint();
    const local = node.volume.tables()?.local ?? [];
    const [, value] = local.find(([key]) => utf8Text(key) === 'firstRevision') ?? assert.fail();
    value.fill(0x39);
    node.damaged(false);
    node.kill(100);
    await world.sleep(1_000);
    assert.equal(node.hasExited, true);
  }));

test('a member whose newest revision has grown ends as damaged data at its next commit', () =>
  inCluster({ flags: [] }, async ({ world, client, nodes: [leader, node] }) => {
    await client.call(leader, KV.Put, { key: utf8Bytes('a') });
    await world.sleep(200);
    await node.life?.state?.checkpoint();
    const [key] = node.volume.tables()?.history.at(-1) ?? assert.fail();
    key[0] = 1;
    node.damaged(false);
    await client.call(leader, KV.Put, { key: utf8Bytes('b') });
    await world.sleep(5_000);
    await client.call(leader, KV.Put, { key: utf8Bytes('c') });
    await world.sleep(5_000);
    assert.equal(node.hasExited, true);
  }));
