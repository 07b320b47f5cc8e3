import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../base/random.ts';
import { conditionIn } from '../api/conditions.ts';
import { act, subReconciler } from '../core/step.ts';
import type { Feature } from '../feature.ts';

const compact = { kind: 'compact', what: 'compacting', revision: 1, via: ['main-0'] } as const;
const compacting: Feature = {
  subReconcilers: [subReconciler({}, () => act('MakingRoom', [compact]))],
};

test('a feature executes its own action, after the status is written', async () => {
  const world = new World(clusterOf({}), seededRandom(1));
  const reasons: (string | undefined)[] = [];
  const execute = {
    compact: async () => reasons.push(conditionIn(world.cluster.status, 'Progressing')?.reason) > 0,
  };
  await new Operator(world, { features: [{ ...compacting, io: () => ({ execute }) }] }).pass();
  assert.deepEqual(reasons, ['MakingRoom']);
  assert.deepEqual(world.events, []);
});

test('a call that no feature executes fails with an event', async () => {
  const world = new World(clusterOf({}), seededRandom(1));
  await new Operator(world, { features: [compacting] }).pass();
  assert.deepEqual(world.events, ['ActionFailed']);
  assert.match(world.trace.join('\n'), /compacting failed: no feature executes compact/);
});
