import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, type Node } from './cluster.ts';
import { drawPlan } from './plan.ts';
import { World } from './world.ts';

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
