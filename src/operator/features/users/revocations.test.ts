import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { utf8Text } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import {
  latestRevocations,
  maybeRevocation,
  revocationEntry,
  userRecordRole,
} from '../../../base/reports/reserved-users.ts';
import { apiVersion } from '../../api/etcd-cluster.ts';
import { parseEtcdCluster } from '../../api/parse.ts';
import { readCertificates } from '../../resources/certificate-text.ts';
import { clientsAtRisk } from '../clients/at-risk.ts';
import type { DesiredUser } from './desired-access.ts';
import { revocationChanges } from './revocations.ts';
import { entryOf, permissionOf } from './user-record.ts';

const spec = { size: 1, tls: { client: { clientCertAuth: true } }, auth: { enabled: true } };

/** A cluster whose user `app` has a certificate. */
async function withUser() {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change(spec);
  // Only an operator in a pod writes connection Secrets.
  world.policies.begin(seededRandom(1));
  const operator = new Operator(world);
  const declare = (more: object = {}, name = 'app') =>
    world.api.apply({
      kind: 'EtcdUser',
      metadata: { name },
      spec: { clusterRef: 'main', ...more },
    });
  const settle = async () => {
    world.tick(60_000);
    await operator.settle();
    assert.deepEqual(world.violations, []);
  };
  const records = () =>
    (world.auth.roles.get(userRecordRole) ?? []).flatMap(
      ({ key }) => maybeRevocation(utf8Text(key)) ?? [],
    );
  const certificateOf = (name = 'app') => {
    const { data } = world.api.get('Secret', `main-${name}-connection`) as { data: object };
    const [own] = readCertificates(atob((data as Record<string, string>)['tls.crt'] ?? ''));
    assert.ok(own);
    return own;
  };
  const isRefused = ({ validFromDate }: { validFromDate: Date }) =>
    validFromDate.getTime() < 1_000 * (latestRevocations(records()).get('app') ?? 0);
  declare();
  await settle();
  await settle();
  const restore = async () => {
    const source = { destination: { s3: { bucket: 'backups' } }, name: 'good' };
    const replaces = world.cluster.status?.clusterID;
    world.edit({ ...spec, restore: { ...source, replaces, serviceAccountName: 'saver' } });
    await settle();
    assert.notEqual(world.cluster.status?.clusterID, replaces);
  };
  const first = certificateOf();
  return { world, declare, settle, restore, records, certificateOf, isRefused, first };
}

test('each later user of a name gets a new certificate, and the earlier ones are refused', async () => {
  const { world, declare, settle, records, certificateOf, isRefused, first } = await withUser();
  let before = first;
  for (const _ of [1, 2]) {
    assert.equal(isRefused(before), false);
    world.api.delete('EtcdUser', 'app');
    await settle();
    declare();
    await settle();
    const after = certificateOf();
    assert.deepEqual([isRefused(before), isRefused(after)], [true, false]);
    assert.equal(after.publicKey.equals(before.publicKey), false);
    assert.equal(records().length, 1);
    before = after;
  }
});

test('a certificate ends when its user gets a password', async () => {
  const { declare, settle, isRefused, first } = await withUser();
  declare({ passwordSecretRef: { name: 'login', generate: true } });
  await settle();
  assert.equal(isRefused(first), true);
});

test('a certificate ends with its EtcdUser, although another one waits for the name', async () => {
  const { world, declare, settle, certificateOf, isRefused, first } = await withUser();
  declare({ userName: 'app' }, 'next');
  await settle();
  assert.equal(isRefused(first), false);
  world.api.delete('EtcdUser', 'app');
  await settle();
  await settle();
  assert.deepEqual([isRefused(first), isRefused(certificateOf('next'))], [true, false]);
});

test('a certificate ends with an EtcdUser whose user was already deleted by hand', async () => {
  const { world, settle, isRefused, first } = await withUser();
  world.auth.setUser('app', undefined);
  world.api.delete('EtcdUser', 'app');
  await settle();
  assert.equal(isRefused(first), true);
});

test('a revocation outlasts the restore of an older backup', async () => {
  const { world, declare, settle, restore, certificateOf, isRefused, first } = await withUser();
  world.savedAuth = world.auth.copy();
  world.api.delete('EtcdUser', 'app');
  await settle();
  declare();
  await settle();
  await restore();
  assert.deepEqual([isRefused(first), isRefused(certificateOf())], [true, false]);
});

test('nothing is revoked by drift, a restore, or the deletion of a retained user', async () => {
  const { world, declare, settle, restore, records } = await withUser();
  world.savedAuth = world.auth.copy();
  world.auth.setUser('app', undefined);
  await settle();
  await restore();
  declare({ reclaimPolicy: 'Retain' });
  world.api.delete('EtcdUser', 'app');
  await settle();
  assert.deepEqual(records(), []);
});

test('a user that is only missing loses its certificate, but not in a cluster’s first day', async () => {
  for (const [ageHours, isRevoked] of [
    [1, false],
    [25, true],
  ] as const) {
    const { world, settle, isRefused, first } = await withUser();
    const creationTimestamp = new Date(world.clock.wallMs() - ageHours * 3_600_000).toISOString();
    const metadata = { ...world.cluster.metadata, creationTimestamp };
    const parsed = parseEtcdCluster({ apiVersion, kind: 'EtcdCluster', metadata, spec }, 'stored');
    assert.ok(parsed.kind === 'cluster');
    world.cluster = { ...world.cluster, metadata: parsed.cluster.metadata };
    world.api.patch('EtcdUser', 'app', { metadata: { finalizers: [] } });
    world.api.delete('EtcdUser', 'app');
    await settle();
    assert.deepEqual([world.auth.users.has('app'), isRefused(first)], [false, isRevoked]);
  }
});

test('the status names a client with a revoked certificate, unless it has logged in', () => {
  const certificate = {
    commonName: 'app',
    authority: '',
    notBeforeSeconds: 1,
    notAfterSeconds: 9e9,
  };
  const reasonsOf = (hasLogin: boolean, revokedSeconds: number) =>
    clientsAtRisk({
      spec: clusterOf(spec).spec,
      requiresAuth: true,
      summaries: [
        { groups: [{ usesTls: true, hasLogin, user: '', certificate, addresses: ['10.0.0.1'] }] },
      ],
      revocations: new Map([['app', revokedSeconds]]),
      nowMs: 9_000,
    }).map(({ reason }) => reason);
  assert.deepEqual(
    [reasonsOf(false, 2), reasonsOf(true, 2), reasonsOf(false, 1)],
    [['CertificateRevoked'], [], []],
  );
});

test('past 2,000 names the oldest records go, but not that of a declared user', () => {
  const entries = Array.from({ length: 2_002 }, (_, at) =>
    revocationEntry({ user: `u${at}`, beforeSeconds: at + 1 }),
  );
  const roles = new Map([[userRecordRole, entries.map(permissionOf)]]);
  const found = { isEnabled: true, users: new Map(), roles };
  const changes = revocationChanges(clusterOf(spec), found, [{ name: 'u0' } as DesiredUser]);
  const removed = changes.removals.map((one) => 'permission' in one && entryOf(one.permission));
  assert.deepEqual([changes.additions, removed], [[], [entries[1]]]);
});
