import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkBackupLogin } from '../../../../test/sim/operator/access.ts';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const own = { enabled: true, rootCredentialsSecretRef: { name: 'mine' } };
const app = { clusterRef: 'main', roles: [], passwordSecretRef: { name: 'app' } };

async function running(auth?: object, loginKind: 'password' | 'certificate' = 'password') {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change({ size: 1, auth, service: { type: 'NodePort' } });
  world.api.putPassword('mine', 'my password');
  const operator = new Operator(world, { loginKind });
  await operator.settle();
  const runPasses = async (): Promise<void> => {
    for (let pass = 0; pass < 10; pass += 1) {
      world.tick(15_000);
      world.store.compact();
      await operator.pass();
    }
  };
  await runPasses();
  return { world, operator, runPasses };
}

function told({ cluster: { status } }: World) {
  const warnings = status?.warningDetails?.map(({ reason }) => reason) ?? [];
  return [status?.auth, conditionIn(status, 'AuthReady')?.reason, ...warnings];
}

for (const loginKind of ['password', 'certificate'] as const) {
  test(`without spec.auth, a new operator still knows root's Secret (${loginKind})`, async () => {
    const { world, operator, runPasses } = await running(own, loginKind);
    world.change({ auth: undefined });
    operator.kill();
    await runPasses();
    assert.deepEqual(told(world), [{ enabled: true, rootSecret: 'mine' }, 'Enabled']);
    checkBackupLogin(world);
  });
}

test('a cluster that lost spec.auth under an earlier release gets its record, and no restart', async () => {
  const { world, operator, runPasses } = await running({ enabled: true });
  const pod = world.pods.get('main-0');
  world.change({ auth: undefined });
  const { status } = world.cluster;
  world.cluster = { ...world.cluster, status: status && { ...status, auth: undefined } };
  operator.kill();
  await runPasses();
  assert.deepEqual(told(world), [{ enabled: true, rootSecret: 'main-root' }, 'Enabled']);
  assert.equal(world.pods.get('main-0'), pod);
});

test('without spec.auth, authentication that is disabled by hand stays off', async () => {
  const { world, runPasses } = await running({ enabled: true });
  world.change({ auth: undefined });
  await runPasses();
  world.auth.disable();
  await runPasses();
  assert.deepEqual(told(world), [undefined, undefined, 'UnprotectedService']);
  assert.equal(world.auth.isEnabled, false);
});

test('backups keep their password until etcd has turned authentication off', async () => {
  const { world, runPasses } = await running(own);
  world.change({ auth: { enabled: false } });
  checkBackupLogin(world);
  await runPasses();
  assert.deepEqual(told(world), [{ enabled: false }, 'Disabled', 'UnprotectedService']);
});

test("a revert that deletes root's Secret is a warning, whose command mends backups", async () => {
  const { world, runPasses } = await running(own);
  world.change({ auth: undefined });
  world.api.delete('Secret', 'mine');
  await runPasses();
  assert.deepEqual(told(world).slice(2), ['RootPasswordUnknown']);
  assert.equal(conditionIn(world.cluster.status, 'Ready')?.status, 'True');
  new Person(world).follow();
  await runPasses();
  assert.deepEqual(told(world).slice(2), []);
  checkBackupLogin(world);
});

test("a wrong password in root's Secret is a warning also after the status was lost", async () => {
  const { world, operator, runPasses } = await running({ enabled: true });
  world.change({ auth: undefined });
  world.api.putPassword('main-root', 'never set in etcd');
  const { status } = world.cluster;
  world.cluster = { ...world.cluster, status: status && { ...status, auth: undefined } };
  operator.kill();
  await runPasses();
  assert.ok(told(world).includes('RootPasswordUnknown'));
  await operator.settle(new Person(world));
  checkBackupLogin(world);
});

test("a restore without spec.auth sets root's password, and deletes no user", async () => {
  const { world, runPasses } = await running(own);
  world.api.putPassword('app', 'one');
  world.api.apply({ kind: 'EtcdUser', metadata: { name: 'app' }, spec: app });
  await runPasses();
  world.savedAuth = world.auth.copy();
  for (const name of ['root', 'etcd-ts-operator'])
    world.savedAuth.setUser(name, { password: 'forgotten', roles: ['root'] });
  world.api.delete('EtcdUser', 'app');
  await runPasses();
  const source = { destination: { pvc: { claimName: 'backups' } }, name: 'good' };
  const replaces = world.cluster.status?.clusterID;
  world.change({ auth: undefined, restore: { replaces, ...source } });
  for (let round = 0; round < 4; round += 1) await runPasses();
  assert.notEqual(world.cluster.status?.clusterID, replaces);
  assert.equal(conditionIn(world.cluster.status, 'Ready')?.status, 'True');
  checkBackupLogin(world);
  assert.ok(world.auth.users.has('app'));
});

for (const hadPassword of [true, false]) {
  const outcome = hadPassword ? 'loses the password of the backup' : 'is left alone';
  test(`after a restore, a user with only a certificate ${outcome}`, async () => {
    const { world, runPasses } = await running({ enabled: true });
    const spec = { clusterRef: 'main', roles: [] };
    world.api.apply({ kind: 'EtcdUser', metadata: { name: 'app' }, spec });
    await runPasses();
    world.savedAuth = world.auth.copy();
    if (hadPassword) world.savedAuth.setUser('app', { password: 'leaked', roles: [] });
    const source = { destination: { pvc: { claimName: 'backups' } }, name: 'good' };
    world.change({ restore: { replaces: world.cluster.status?.clusterID, ...source } });
    for (let round = 0; round < 4; round += 1) await runPasses();
    assert.deepEqual(world.auth.users.get('app'), { password: undefined, roles: [] });
    assert.equal(world.trace.join().includes('delete-user'), hadPassword);
    const { clusterID } = world.api.declared().users[0]?.status ?? {};
    assert.equal(clusterID, world.cluster.status?.clusterID);
  });
}

test('a user that was made by hand keeps its password when an EtcdUser without one appears', async () => {
  const { world, runPasses } = await running({ enabled: true });
  world.auth.setUser('app', { password: 'by hand', roles: [] });
  world.api.apply({ kind: 'EtcdUser', metadata: { name: 'app' }, spec: { clusterRef: 'main' } });
  await runPasses();
  assert.equal(world.auth.users.get('app')?.password, 'by hand');
});

test('a cluster that never had authentication says nothing of it', async () => {
  const { world } = await running();
  assert.deepEqual(told(world), [undefined, undefined, 'UnprotectedService']);
});

test('a password is drift if it changed in etcd, and not if its Secret changed', async () => {
  const { world, operator, runPasses } = await running({ enabled: true });
  const drift = () => world.api.declared().users[0]?.status?.lastDrift?.message;
  world.api.apply({ kind: 'EtcdUser', metadata: { name: 'app' }, spec: app });
  for (const password of ['one', 'two', 'one', 'while the operator restarts']) {
    world.api.putPassword('app', password);
    if (password.includes('restarts')) operator.kill();
    await runPasses();
    assert.deepEqual([world.auth.users.get('app')?.password, drift()], [password, undefined]);
  }
  world.auth.setUser('app', { password: 'by hand', roles: [] });
  await runPasses();
  assert.match(drift() ?? '', /password/);
});

test('without spec.auth and without a record, a missing Secret of root is still a warning', async () => {
  const { world, runPasses } = await running({ enabled: true });
  world.change({ auth: undefined });
  const { status } = world.cluster;
  world.cluster = { ...world.cluster, status: status && { ...status, auth: undefined } };
  world.api.delete('Secret', 'main-root');
  await runPasses();
  assert.equal(told(world).at(-1), 'RootPasswordUnknown');
});
