import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { World } from '../../../../test/sim/operator/world.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';

for (const isWithdrawn of [false, true]) {
  const change = isWithdrawn ? 'is withdrawn' : 'reaches it';
  test(`a pending founder in memory forms no cluster that is lost when a new template ${change}`, async () => {
    for (let seed = 1; seed <= 8; seed += 1) {
      const world = new World(clusterOf({}), seededRandom(seed));
      const nodeSelector = { pool: 'late' };
      const podTemplate = { spec: { nodeSelector } };
      world.change({ size: 1, storageSpec: { medium: 'Memory' }, podTemplate });
      const operator = new Operator(world);
      for (let pass = 0; pass < 8; pass += 1) {
        world.tick();
        await operator.pass();
      }
      world.set('etcdOptions', ['--snapshot-count=7']);
      await operator.pass();
      if (isWithdrawn) world.set('etcdOptions', undefined);
      world.nodes.add(nodeSelector);
      for (let tick = 0; tick < 4; tick += 1) world.tick();
      assert.equal(world.isFormed, false, `seed ${seed}`);
      await operator.settle();
      assert.deepEqual([world.cluster.status?.phase, ...world.violations], ['Healthy']);
    }
  });
}
