/**
 * Kills the operator after each write of a replacement and of a recovery, one run per write. Its
 * successor knows only the stored status and what it observes. The world model reports every
 * dangerous action.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../test/sim/operator/operator.ts';
import { clusterOf } from '../../test/support/operator/operator-fixtures.ts';
import { yieldToLoop } from '../base/end-of-turn.ts';
import { seededRandom } from '../base/random.ts';

type Loss = {
  readonly size: number;
  readonly cause: (world: World) => void;
  /** Actions that the repair must include. */
  readonly actions: readonly string[];
  readonly recoveries: number;
};

const rejoin = ['delete-member', 'MemberAdd', 'ensure-volume', 'ensure-member', 'MemberPromote'];

const losses: Readonly<Record<string, Loss>> = {
  'a lost volume': {
    size: 3,
    cause: (world) => world.loseVolume('main-1'),
    actions: ['MemberRemove', ...rejoin],
    recoveries: 0,
  },
  'an emptied volume': {
    size: 3,
    cause: (world) => world.emptyVolume('main-1'),
    actions: ['MemberRemove', 'delete-volume', ...rejoin],
    recoveries: 0,
  },
  'a lost majority': {
    size: 5,
    cause: (world) => {
      for (const name of ['main-0', 'main-2', 'main-3']) world.loseVolume(name);
    },
    actions: ['retain-volume', ...rejoin],
    recoveries: 1,
  },
};

for (const [name, loss] of Object.entries(losses)) {
  test(`${name} is repaired, whichever write the operator is killed after`, async (t) => {
    const writes = await repair(loss, 0, 0);
    for (const kind of loss.actions) assert.ok(writes.includes(kind), `no ${kind}`);
    for (let count = 1; count <= writes.length; count += 1) {
      // The successor starts either at once or after Kubernetes and etcd have moved on.
      for (const downTicks of [0, 10]) {
        const again = await repair(loss, count, downTicks);
        assert.deepEqual(again.slice(0, count), writes.slice(0, count));
      }
    }
    t.diagnostic(`killed after each of ${writes.length} writes`);
  });
}

test('an operator that is killed during its last read makes no claim', async () => {
  const world = new World(clusterOf({ size: 3 }), seededRandom(1));
  await new Operator(world).settle();
  const operator = new Operator(world, {
    mishap: (_, call) => void (call === 'observe' && queueMicrotask(() => operator.kill())),
  });
  await operator.pass();
  for (const { name } of world.members) world.kill(name);
  world.look();
  await yieldToLoop();
  assert.deepEqual([operator.kills, world.violations], [1, []]);
});

/** Causes the loss, checks the repaired cluster and returns the operator's writes. */
async function repair(
  loss: Loss,
  killAfter: number,
  downTicks: number,
): Promise<readonly string[]> {
  const cluster = clusterOf({ size: loss.size, maintenance: { nospace: 'Remediate' } });
  const world = new World(cluster, seededRandom(1));
  await new Operator(world).settle();
  const { committed, clusterId } = world;
  loss.cause(world);
  const operator: Operator = new Operator(world, {
    mishap: (moment) => {
      if (moment !== 'after write' || operator.writes.length !== killAfter) return undefined;
      for (let tick = 0; tick < downTicks; tick += 1) world.tick();
      return 'killed';
    },
  });
  await operator.settle();
  const { writes } = operator;
  const at = `killed after ${writes.slice(0, killAfter).join()}`;
  const { status } = world.cluster;
  assert.deepEqual([world.violations, operator.kills], [[], killAfter === 0 ? 0 : 1], at);
  assert.equal(status?.ready, `${loss.size}/${loss.size}`, at);
  assert.equal(status.clusterID, clusterId.toString(16), at);
  assert.deepEqual([world.members.length, world.workloads.size], [loss.size, loss.size], at);
  assert.equal(world.recoveries.size, loss.recoveries, at);
  assert.equal(world.volumes.size, loss.size + loss.recoveries, at);
  const reported = status.recovery?.dataLoss?.raftIndex;
  assert.equal(reported, loss.recoveries === 0 ? undefined : committed, at);
  return writes;
}
