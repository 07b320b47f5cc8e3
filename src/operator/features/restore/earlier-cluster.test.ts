/** What a restore keeps of the cluster before it, and what it says when it is skipped. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { replaceAnnotation } from '../../core/operations/remedy.ts';

const destination = { pvc: { claimName: 'backups' } };

async function formed(spec: object) {
  const world = new World(clusterOf({}), seededRandom(1));
  const operator = new Operator(world);
  const change = async (fields: object): Promise<void> => {
    world.change(fields);
    await operator.settle();
    assert.deepEqual(world.violations, []);
  };
  await change(spec);
  return {
    world,
    operator,
    change,
    restore: () =>
      change({ restore: { replaces: world.cluster.status?.clusterID, destination, name: 'good' } }),
    replace: () => {
      world.annotate(replaceAnnotation, world.members[0]?.id.toString(16));
      return change({});
    },
    recreate: (restore: object) => {
      world.makeAgain();
      world.cluster = { ...world.cluster, status: undefined };
      operator.kill();
      return change({ bootstrap: { restore } });
    },
    skipped: () => world.cluster.status?.warnings.find((one) => one.includes('was skipped')) ?? '',
  };
}

for (const medium of ['', 'Memory']) {
  test(`a restored cluster answers under a name that clients know (${medium || 'disk'})`, async () => {
    const { world, replace, restore } = await formed({ size: 1, storageSpec: { medium } });
    await replace();
    await restore();
    const founder = world.records.findLast(({ message }) => / is starting/.test(message));
    assert.deepEqual([world.restores, founder?.message.split(' ')[0]], [['good'], 'main-1']);
  });
}

test('a restore after a recovery and the loss of all volumes passes both', async () => {
  const { world, change, restore } = await formed({ size: 3 });
  world.loseQuorum();
  await change({});
  assert.equal(world.recoveries.size, 1);
  for (const name of world.volumes.keys()) world.loseVolume(name);
  await restore();
  assert.ok((world.cluster.status?.highestRevision ?? 0) > 2_000_000_000);
});

test('a skipped bootstrap.restore is a warning until the backup is restored', async () => {
  const { world, recreate, replace, restore, skipped } = await formed({ size: 1 });
  await recreate({ destination, name: 'good' });
  assert.deepEqual(JSON.parse(/--type=json -p '(.*)'$/.exec(skipped())?.[1] ?? ''), [
    { op: 'copy', from: '/spec/bootstrap/restore', path: '/spec/restore' },
    { op: 'add', path: '/spec/restore/replaces', value: 'c1' },
  ]);
  await replace();
  assert.notEqual(skipped(), '', 'the data outlasts the adopted volume');
  await restore();
  assert.equal(skipped(), '');
  assert.equal(world.events.filter((one) => one === 'RestoreSkipped').length, 1);
});

test('the warning has no command while a restore is asked for', async () => {
  const { world, operator, recreate, skipped } = await formed({ size: 1 });
  await recreate({ destination, name: 'good' });
  world.change({ restore: { replaces: 'c1', destination, name: 'good' } });
  await operator.pass();
  assert.match(skipped(), /that an earlier cluster left$/);
});

test('the warning names the point if the manifest does not, and ends with the field', async () => {
  const { change, recreate, skipped } = await formed({ size: 1 });
  await recreate({ destination });
  assert.match(skipped(), /"\/spec\/restore\/latest","value":true/);
  await change({ bootstrap: undefined });
  assert.equal(skipped(), '');
});

test('a bootstrap.restore that was done is no warning', async () => {
  const { skipped } = await formed({
    size: 1,
    bootstrap: { restore: { destination, name: 'first' } },
  });
  assert.equal(skipped(), '');
});

/** A cluster that was rebuilt from history 0001aaaa, although 0002bbbb had continued that. */
async function rebuilt(restore: object) {
  // The simulation restores only backups that have a name.
  const cluster = await formed({ size: 1, bootstrap: { restore: { destination, name: 'good' } } });
  const { world, change } = cluster;
  const status = world.cluster.status ?? assert.fail();
  const later = { history: '0002bbbb', clusterID: 'c0ffee', revision: 77 };
  const restored = { clusterID: status.clusterID, history: '0001aaaa', later };
  world.cluster = { ...world.cluster, status: { ...status, restored } };
  await change({ bootstrap: { restore } });
  const warning = () =>
    world.cluster.status?.warnings.find((one) => one.includes('old data')) ?? '';
  return { ...cluster, warning };
}

const pinned = { destination, history: '0001aaaa' };

test('a rebuild from an earlier history is a warning until the cluster is restored again', async () => {
  const { world, replace, restore, warning } = await rebuilt(pinned);
  assert.match(warning(), /history 0001aaaa, but .* 0002bbbb of cluster c0ffee, up to revision 77/);
  assert.deepEqual(JSON.parse(/--type=json -p '(.*)'$/.exec(warning())?.[1] ?? ''), [
    { op: 'copy', from: '/spec/bootstrap/restore', path: '/spec/restore' },
    { op: 'add', path: '/spec/restore/replaces', value: world.cluster.status?.clusterID },
    { op: 'add', path: '/spec/restore/history', value: '0002bbbb' },
    { op: 'add', path: '/spec/restore/clusterID', value: 'c0ffee' },
    { op: 'add', path: '/spec/restore/latest', value: true },
  ]);
  await replace();
  assert.notEqual(warning(), '', 'it outlasts the member that was restored');
  await restore();
  assert.equal(warning(), '');
  assert.equal(world.events.filter((one) => one === 'LaterHistory').length, 1);
});

test('that warning also ends when the manifest no longer names the history', async () => {
  const { change, warning } = await rebuilt(pinned);
  await change({ bootstrap: { restore: { destination, latest: true } } });
  assert.equal(warning(), '');
});

test('no warning of a cluster with one prefix suggests a restore in place', async () => {
  const keys = { prefix: '/tenant-a/' };
  const { recreate, skipped } = await formed({ size: 1 });
  await recreate({ destination, name: 'good', keys });
  assert.match(skipped(), /create a cluster with another name$/);
  const { warning } = await rebuilt({ ...pinned, keys });
  assert.match(warning(), /remove history from spec.bootstrap.restore$/);
});

test('a manifest that asks for one snapshot gets no such warning', async () => {
  const { warning } = await rebuilt({ destination, name: 'good' });
  assert.equal(warning(), '');
});
