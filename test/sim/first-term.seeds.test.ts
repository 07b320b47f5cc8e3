import assert from 'node:assert/strict';
import { test } from 'node:test';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { Client } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { cut } from './faults.ts';
import { drawPlan } from './plan.ts';

async function losePowerWhenPublished(world: World): Promise<void> {
  await world.run(async () => {
    const calm = { founders: 3, electionMs: 1_000, networkMs: 1, syncMs: 1, flags: [] };
    const cluster = new Cluster(world, { ...drawPlan(world), ...calm });
    const slow = cluster.nodes[2] as Node;
    slow.volume.syncMs = 1_000;
    const isPublished = (): boolean =>
      (cluster.leader()?.life?.member?.replicatedLog.members() ?? []).some(
        ({ name, clientUrls }) => name === slow.name && clientUrls.length > 0,
      );
    while (!isPublished() && world.nowMs < 60_000) await world.sleep(5);
    assert.ok(isPublished());
    slow.kill(100, 'fails');
    slow.volume.syncMs = 1;
    await world.sleep(5_000);
    assert.ok(slow.life?.rpcs !== undefined);
  });
  assert.equal(world.violation, undefined);
}

test('a slow founder that loses power as soon as its peers know its URLs starts again', async () => {
  // A power loss may spare a write that was not synced.
  for (const seed of [1, 2, 3, 4]) await losePowerWhenPublished(new World(seed));
});

test('no voter is removed if the quorum would then need a founder that has not joined', async () => {
  const world = new World(1);
  await world.run(async () => {
    const flags = ['--strict-reconfig-check=false'];
    const calm = { founders: 3, electionMs: 1_000, networkMs: 1, syncMs: 1, flags };
    const cluster = new Cluster(world, { ...drawPlan(world), ...calm });
    const [asked, leaving, late] = cluster.nodes as [Node, Node, Node];
    const heal = cut(cluster, [late], [asked, leaving], 'both');
    await world.sleep(10_000);
    const client = new Client(cluster);
    const request = { ID: leaving.life?.member?.id ?? 0n };
    const remove = () => client.call(asked, methods.Cluster.MemberRemove, request);
    leaving.mayBeRemoved = true;
    const refusal = await remove();
    assert.ok(refusal instanceof Error, 'the removal is refused');
    assert.match(refusal.message, /not enough started members/);

    heal();
    await world.sleep(10_000);
    assert.ok(!((await remove()) instanceof Error), 'it succeeds once the founder has joined');
    await world.sleep(10_000);
    const listed = await client.call(late, methods.Cluster.MemberList, { linearizable: true });
    assert.equal(listed instanceof Error ? listed : listed.members.length, 2);
  });
  assert.equal(world.violation, undefined);
});
