import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

async function formed(spec: object) {
  const world = new World(clusterOf({}), seededRandom(1));
  const operator = new Operator(world);
  world.change(spec);
  await operator.settle();
  /** Resolves to all that the conditions have said. */
  const recover = async (meanwhile = (): void => {}): Promise<string> => {
    let said = '';
    world.loseQuorum();
    meanwhile();
    await operator.settle(undefined, () => {
      for (const type of ['QuorumLost', 'DataLossPossible'] as const)
        said += conditionIn(world.cluster.status, type)?.message ?? '';
    });
    assert.deepEqual(world.violations, []);
    return said;
  };
  return { world, recover };
}

test('the status says that the revision was bumped', async () => {
  const { recover } = await formed({});
  assert.match(await recover(), /The revision was bumped/);
});

test('a survivor that has missed an earlier bump counts from the highest revision', async () => {
  const { world, recover } = await formed({});
  await recover();
  await recover(() => {
    for (const volume of world.volumes.values()) volume.bumps = 0;
  });
  assert.ok((world.cluster.status?.highestRevision ?? 0) > 2_000_000_000);
});
