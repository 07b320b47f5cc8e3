import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { type EtcdUser, readEtcdUser } from '../../api/users/etcd-user.ts';
import { loginProblemOf, userCertificatesOf } from './user-certificates.ts';

const cluster = clusterOf({ tls: { client: { clientCertAuth: true } }, auth: { enabled: true } });
const secretName = 'main-app-certificate';
const renewalMs = 61 * 86_400_000;

function userOf(name: string, spec: object = {}): EtcdUser {
  return readEtcdUser({
    metadata: { name, uid: name },
    spec: { clusterRef: 'main', ...spec },
  });
}

function settledWorld(): CertificateWorld {
  const world = new CertificateWorld(cluster);
  world.users = userCertificatesOf(cluster, [userOf('app', { userName: 'alice' })]);
  for (let pass = 0; pass < 3; pass += 1) world.pass();
  return world;
}

test('only users without a password get a certificate, and never under a reserved name', () => {
  const users = ['app', 'root', 'etcd-ts-operator'].map((name) => userOf(name));
  users.push(userOf('other', { passwordSecretRef: { name: 'login' } }));
  const wanted = [{ secretName, userName: 'app' }];
  assert.deepEqual(userCertificatesOf(cluster, users), { wanted, warnings: [] });
  assert.deepEqual(userCertificatesOf(clusterOf({ tls: {} }), users).wanted, []);
});

test('unusable names and too many users cause a warning', () => {
  const many = Array.from({ length: 65 }, (_, at) => userOf(`user-${at}`));
  for (const users of [many, [userOf('a'.repeat(65))], [userOf('a/b')]]) {
    const { wanted, warnings } = userCertificatesOf(cluster, users);
    assert.equal(wanted.length, users.length - 1);
    assert.match(warnings.join(), /gets no client certificate/);
  }
});

test('a user without a password can log in only with a certificate that the members ask for', () => {
  const reasonOf = (spec: object, user: EtcdUser, facts = {}) => {
    const its = clusterOf(spec);
    const all = { isRequired: true, isIssued: true, ...facts };
    return loginProblemOf(its, user, userCertificatesOf(its, [user]), all)?.reason;
  };
  const [app, asking] = [userOf('app'), { tls: { client: { clientCertAuth: true } } }];
  assert.equal(reasonOf(asking, app), undefined);
  assert.equal(reasonOf(asking, app, { isIssued: false }), 'Issuing');
  assert.equal(reasonOf({}, app), 'NoCredentials');
  assert.equal(reasonOf({}, app, { isRequired: false }), undefined);
  assert.equal(reasonOf({}, userOf('app', { passwordSecretRef: { name: 'login' } })), undefined);
});

test('a user whose name is too long for a certificate is Stalled, and never Ready', async () => {
  const spec = { size: 1, tls: { client: { clientCertAuth: true } }, auth: { enabled: true } };
  const world = new World(clusterOf(spec), seededRandom(1));
  const operator = new Operator(world);
  await operator.settle();
  for (const name of ['app', 'a'.repeat(65)])
    world.api.apply({ kind: 'EtcdUser', metadata: { name }, spec: { clusterRef: 'main' } });
  const seen = new Set<string>();
  for (let pass = 0; pass < 12; pass += 1) {
    world.tick(15_000);
    await operator.pass();
    for (const { userName, status } of world.api.declared().users)
      for (const { type, status: value, reason } of status?.conditions ?? [])
        if (value === 'True' && type !== 'Reconciling')
          seen.add(`${userName.length} ${type} ${reason}`);
  }
  assert.deepEqual([...seen].sort(), ['3 Ready AsDeclared', '65 Stalled NoCredentials']);
});

test('a certificate names its user and no host, and is renewed', () => {
  const world = settledWorld();
  assert.match(world.certificate(secretName).subject, /CN=alice$/);
  assert.equal(world.certificate(secretName).subjectAltName, undefined);
  world.nowMs += renewalMs;
  assert.equal(world.pass(), `main-server-tls, main-client-tls, ${secretName}`);
});

test('a user and the members trust each other throughout a change of authority', () => {
  const world = settledWorld();
  world.secrets.delete('main-client-ca');
  for (let pass = 0; pass < 10; pass += 1) {
    world.nowMs += 1_800_000;
    world.pass();
    assert.deepEqual(world.refusals(secretName, 'main-server-tls'), []);
    assert.deepEqual(world.refusals('main-server-tls', secretName), []);
  }
  assert.equal(world.certificate(secretName).issuer, world.certificate('main-client-ca').subject);
});

test('a foreign or unreadable user Secret is reported and blocks no other renewal', () => {
  for (const refusal of [undefined, { reason: 'SecretUnreadable', message: '' } as const]) {
    const world = settledWorld();
    world.put(secretName, {}, { refusal });
    world.nowMs += renewalMs;
    assert.equal(world.pass(), 'main-server-tls, main-client-tls');
    assert.equal(world.plan().problem?.reason, refusal?.reason ?? 'NameTaken');
  }
});
