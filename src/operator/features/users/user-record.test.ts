import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { utf8Text } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import { userRecordRole } from '../../api/cluster/users.ts';

/** A cluster with the declared users `app` and `kept`, and one that was added with etcdctl. */
async function withUsers() {
  const world = new World(clusterOf({ size: 1, auth: { enabled: true } }), seededRandom(1));
  const operator = new Operator(world);
  const declare = (name: string, spec: object) =>
    world.api.apply({
      kind: 'EtcdUser',
      metadata: { name },
      spec: { clusterRef: 'main', ...spec },
    });
  declare('app', { userName: 'äpp' });
  declare('kept', { reclaimPolicy: 'Retain' });
  await operator.settle();
  world.auth.setUser('manual', { password: 'word', roles: [] });
  const settledUsers = async (): Promise<string> => {
    world.tick(60_000);
    await operator.settle();
    assert.deepEqual(world.violations, []);
    return ['äpp', 'kept', 'manual'].filter((name) => world.auth.users.has(name)).join();
  };
  return { world, operator, declare, settledUsers };
}

test('a deleted user is deleted again after the restore of an older backup', async () => {
  const { world, settledUsers } = await withUsers();
  world.savedAuth = world.auth.copy();
  for (const name of ['app', 'kept']) world.api.delete('EtcdUser', name);
  assert.equal(await settledUsers(), 'kept,manual');
  const source = { destination: { s3: { bucket: 'backups' } }, name: 'good' };
  const replaces = world.cluster.status?.clusterID;
  world.edit({
    size: 1,
    auth: { enabled: true },
    restore: { ...source, replaces, serviceAccountName: 'saver' },
  });
  assert.equal(await settledUsers(), 'kept,manual');
  assert.notEqual(world.cluster.status?.clusterID, replaces);
});

test('a user that went without its finalizer is deleted, once all users are listed', async (t) => {
  const { world, operator, settledUsers } = await withUsers();
  world.api.patch('EtcdUser', 'app', { metadata: { finalizers: [] } });
  world.api.delete('EtcdUser', 'app');
  operator.kill();
  const loading = t.mock.method(world.api, 'declared', () => ({ roles: [], users: [] }));
  assert.equal(await settledUsers(), 'äpp,kept,manual');
  loading.mock.restore();
  assert.equal(await settledUsers(), 'kept,manual');
  world.auth.setUser('äpp', { password: 'by hand', roles: [] });
  assert.equal(await settledUsers(), 'äpp,kept,manual', 'its name is free again');
});

test('a user stays if it gets the policy Retain just before its deletion', async () => {
  const { world, declare, settledUsers } = await withUsers();
  declare('app', { userName: 'äpp', reclaimPolicy: 'Retain' });
  world.api.delete('EtcdUser', 'app');
  await settledUsers();
  assert.equal(await settledUsers(), 'äpp,kept,manual');
  assert.equal(world.api.get('EtcdUser', 'app'), undefined);
});

test('a role that went without its finalizer stays, and only leaves the list', async () => {
  const { world, settledUsers } = await withUsers();
  const spec = { clusterRef: 'main', permissions: [] };
  world.api.apply({ kind: 'EtcdRole', metadata: { name: 'reader' }, spec });
  const isListed = () =>
    world.auth.roles.get(userRecordRole)?.some(({ key }) => utf8Text(key).endsWith('/reader'));
  await settledUsers();
  assert.equal(isListed(), true);
  world.api.patch('EtcdRole', 'reader', { metadata: { finalizers: [] } });
  world.api.delete('EtcdRole', 'reader');
  await settledUsers();
  assert.deepEqual([isListed(), world.auth.roles.has('reader')], [false, true]);
});
