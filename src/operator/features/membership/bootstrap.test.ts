import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Service } from '@kubernetes/client-node';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf, planOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { run } from '../../../../test/support/operator/reconcile-rows.ts';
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
      await operator.settle();
      assert.deepEqual([world.cluster.status?.phase, ...world.violations], ['Healthy']);
    }
  });
}

for (const size of [1, 3]) {
  test(`${size} in memory start over if a new template reaches them before kubelet reports that they run`, async () => {
    const world = new World(clusterOf({}), seededRandom(1));
    world.change({ size, storageSpec: { medium: 'Memory' } });
    let isKubeletLate = true;
    const operator = new Operator(world, { isUnanswered: () => isKubeletLate });
    while (!world.allVotersRun()) {
      await operator.pass();
      world.tick();
    }
    const container = { state: 'waiting', reason: 'ImagePullBackOff' } as const;
    for (const pod of world.pods.values()) pod.symptoms = { container, isReady: false };
    world.set('etcdOptions', ['--snapshot-count=7']);
    while (!world.isLeaving('main-0')) await operator.pass();
    isKubeletLate = false;
    for (const pod of world.pods.values()) pod.symptoms = undefined;
    await operator.pass();
    assert.deepEqual([world.hasQuorum, world.cluster.status?.clusterID], [true, '']);
    await operator.settle();
    assert.deepEqual([world.cluster.status?.phase, ...world.violations], ['Healthy']);
    const { spec }: V1Service = world.objects.get('Service/main') ?? {};
    assert.deepEqual(spec?.selector, { 'etcd-ts.dev/cluster': 'main' });
  });
}

test('a founder in memory forms a cluster on a platform that records no volume for it', () => {
  const cluster = clusterOf({ size: 1, storageSpec: { medium: 'Memory' } });
  const { bootstrap } = planOf(cluster, 'main-0', ['main-0']);
  const founder = { volume: false, workload: { bootstrap, volumeId: '' } } as const;
  assert.equal(run(cluster, { 'main-0': founder }).status.clusterID, 'c1');
});

test('ready founders that the operator cannot reach get a new template one at a time', async () => {
  const world = new World(clusterOf({}), seededRandom(1));
  const names = ['main-0', 'main-1', 'main-2'];
  for (const name of names) world.strains.begin('unseen', name, 3_600_000);
  world.change({ size: 3 });
  const operator = new Operator(world);
  for (let pass = 0; pass < 60; pass += 1) {
    if (pass === 15) world.set('etcdOptions', ['--snapshot-count=7']);
    world.tick();
    await operator.pass();
    if (pass >= 15) assert.ok(names.filter((name) => world.isLeaving(name)).length <= 1);
  }
  assert.deepEqual(world.violations, []);
  for (const { manifest } of world.pods.values())
    assert.ok(manifest.spec?.containers[0]?.args?.includes('--snapshot-count=7'));
});
