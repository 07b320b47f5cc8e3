import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const image = 'registry.example/etcd-ts:v0.3.0';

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

test('an old image is named before the recovery, and clients are told to restart after it', async () => {
  const { recover } = await formed({ image });
  assert.match(await recover(), /An image before 0\.7\.0.*was not bumped.*restart all clients/);
});

test('0.7.0 is the first image that gets no such warning', async () => {
  const { recover } = await formed({ image: 'registry.example/etcd-ts:v0.7.0' });
  const said = await recover();
  assert.match(said, /The revision was bumped/);
  assert.doesNotMatch(said, /An image before/);
});

test('an image that is set without a quorum is the one that recovers', async () => {
  const { world, recover } = await formed({ image });
  const said = await recover(() => world.change({ image: 'registry.example/etcd-ts:v0.99.0' }));
  assert.match(said, /The revision was bumped/);
  assert.doesNotMatch(said, /restart all clients/);
});

test('a survivor that has missed an earlier bump counts from the highest revision', async () => {
  const { world, recover } = await formed({});
  await recover();
  await recover(() => {
    for (const volume of world.volumes.values()) volume.bumps = 0;
  });
  assert.ok((world.cluster.status?.highestRevision ?? 0) > 2_000_000_000);
});
