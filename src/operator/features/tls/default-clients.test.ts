import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { comeToRest } from '../../../../test/sim/operator/rest.ts';
import { inPod } from '../../../../test/support/operator/network-policies.ts';
import {
  observedOf,
  startMs,
  writtenCluster,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';
import { dialsTls, ownEndpoints } from '../../core/client-tls.ts';
import type { Observed } from '../../core/observed.ts';
import { readCertificates } from '../../resources/certificate-text.ts';
import { clientsAtRisk, cutOffBy } from '../clients/at-risk.ts';
import { withDefaultClients } from './default-clients.ts';
import { withClientTls } from './secret-names.ts';

const auth = { size: 1, auth: { enabled: true } };
const restore = { destination: { pvc: { claimName: 'backups' } }, name: 'first' };

/** A cluster with the user `app`, under an operator in a pod. */
async function started(spec: object) {
  const world = new World(writtenCluster({}), seededRandom(1));
  world.policies.begin(seededRandom(1));
  const operator = new Operator(world);
  world.change(spec);
  world.peers.useDefault(operator);
  const passwordSecretRef = { name: 'login', generate: true };
  const user = { clusterRef: 'main', passwordSecretRef };
  world.api.apply({ kind: 'EtcdUser', metadata: { name: 'app' }, spec: user });
  const textsOf = (name: string) => {
    const { data = {} } = (world.api.get('Secret', name) ?? {}) as { data?: object };
    return new Map(Object.entries(data).map(([key, text]) => [key, atob(String(text))]));
  };
  /** What the members accept, what the user's Secret names, and the warnings about plaintext. */
  const rest = async () => {
    await comeToRest(world, operator, new Person(world, 'when stalled'), { restores: 1 });
    const stages = [...world.workloads.values()].map(({ tls }) => tls?.client ?? 'plain');
    const connection = textsOf('main-app-connection');
    const reasons = (world.cluster.status?.warningDetails ?? []).map(({ reason }) => reason);
    return [
      ...new Set(stages),
      connection.get('endpoints')?.split(':')[0],
      ...(connection.has('ca.crt') ? ['ca.crt'] : []),
      ...reasons.filter((reason) => reason.includes('Plaintext')),
    ].join(' ');
  };
  return { world, operator, rest, textsOf };
}

test('a new cluster with auth accepts both protocols for three years, and names https', async () => {
  const { world, rest, textsOf } = await started(auth);
  assert.equal(await rest(), 'both https ca.crt');
  assert.equal(conditionIn(world.cluster.status, 'TLSReady')?.reason, 'Secured');
  const [own] = readCertificates(textsOf('main-server-tls').get('tls.crt') ?? '');
  const days = (Number(own?.validToDate) - Number(own?.validFromDate)) / 86_400_000;
  assert.equal(Math.round(days), 1_095);
});

test('it keeps the default without its status, without auth, and after TLS of its own', async () => {
  const { world, operator, rest } = await started(auth);
  await rest();
  world.cluster = { ...world.cluster, status: undefined };
  operator.kill();
  assert.equal(await rest(), 'both https ca.crt');
  world.set('auth.enabled', false);
  assert.equal(await rest(), 'both https ca.crt');
  assert.equal(world.events.includes('RollOutMember'), false);
  world.set('tls', { client: {} });
  assert.equal(await rest(), 'tls https ca.crt');
  world.set('tls', undefined);
  assert.equal(await rest(), 'both https ca.crt');
});

test('a manifest opts out, at the start or later, and gets no warning', async () => {
  const tls = { client: { enabled: false } };
  assert.equal(await (await started({ ...auth, tls })).rest(), 'plain http');
  const { world, rest } = await started(auth);
  await rest();
  world.set('tls', tls);
  assert.equal(await rest(), 'plain http');
  assert.equal(world.cluster.status?.defaultClientTLS, undefined);
});

test('a cluster that gets auth later does not change, and is warned', async () => {
  const { world, rest } = await started({ size: 1 });
  assert.equal(await rest(), 'plain http');
  world.set('auth', { enabled: true });
  assert.equal(await rest(), 'plain http PasswordsInPlaintext');
  world.set('etcdOptions', ['--snapshot-count=7']);
  assert.equal(await rest(), 'plain http PasswordsInPlaintext');
});

test('the default alone does not make an open peer port a danger', async () => {
  const { world, rest } = await started({ ...auth, tls: { peer: { enabled: false } } });
  await rest();
  world.set('auth.enabled', false);
  await rest();
  world.set('tls', undefined);
  assert.equal(await rest(), 'both https ca.crt');
  assert.equal(world.peers.checkGoal(), 'plain');
});

/** Whether the default applies, and if so the scheme that clients get. */
function decision(spec: object, members: Parameters<typeof observedOf>[1], more = {}) {
  const { status, ...rest }: Partial<Observed> & { status?: object } = more;
  const cluster = writtenCluster({ ...auth, ...spec }, status && { status });
  const observed = { ...observedOf(cluster, members), ...rest };
  const input = { cluster, observed, nowMs: startMs, settings: inPod };
  const client = withDefaultClients(input).cluster.spec.tls?.client;
  return client && (client.keepsHttpAddresses ? 'http' : 'https');
}

test('older data keeps its http addresses, and data that began with the default keeps https', () => {
  const workload = { tls: { peer: 'tls', client: 'both', clientCertAuth: false } } as const;
  const restored = { backup: 'pvc://backups/first', clusterID: 'c1' };
  const status = { defaultClientTLS: 'Advertised' };
  const rebuilt = (restoredProtections?: string) =>
    decision(
      { bootstrap: { restore } },
      { 'main-0': { workload, pod: { restored, restoredProtections } } },
      { status },
    );
  assert.deepEqual(
    [rebuilt(), rebuilt('network-policy'), rebuilt('network-policy,https')],
    ['http', 'http', 'https'],
  );
  const onVolumes = (protections: string) => decision({}, {}, { keptVolumes: [{ protections }] });
  assert.deepEqual([onVolumes(''), onVolumes('https')], ['http', 'https']);
  const replica = { source: { endpoints: ['http://source.example:2379'] } };
  assert.equal(decision({ replica }, {}), 'http');
});

test('members that an older operator has made plain stay so', () => {
  const status = { clusterID: 'c1', defaultClientTLS: 'Advertised' };
  assert.equal(decision({}, { 'main-0': {} }, { status }), undefined);
  assert.equal(decision({}, {}, { status: { clusterID: 'c1' } }), undefined);
});

test('the operator and its tools use TLS where clients get http, unless it is being turned off', () => {
  const endpoints = { client: 'http://main.db.svc:2379', members: ['http://m:2379'] };
  const status = { clusterID: 'c1', endpoints };
  const older = writtenCluster(auth, { status });
  const rebuilt = writtenCluster(auth, { status: { ...status, defaultClientTLS: 'Accepted' } });
  assert.deepEqual(
    [dialsTls(rebuilt, 'both'), dialsTls(writtenCluster(auth), 'both')],
    [true, true],
  );
  assert.deepEqual([dialsTls(older, 'both'), ownEndpoints(older)], [false, endpoints]);
  assert.deepEqual(ownEndpoints(rebuilt), {
    client: 'https://main.db.svc:2379',
    members: ['https://m:2379'],
    secret: 'main-client-tls',
  });
});

test('a login over plaintext is named but not cut off, unless it comes from the same pod', () => {
  const { spec } = withClientTls(writtenCluster(auth), true);
  const groups = [
    { usesTls: false, hasLogin: true, user: 'old', addresses: ['10.0.0.1', '127.0.0.6', '[::1]'] },
    { usesTls: true, hasLogin: true, user: 'new', addresses: ['10.0.0.2'] },
  ];
  const input = { spec, requiresAuth: true, summaries: [{ groups }], nowMs: startMs };
  const named = [{ reason: 'PlaintextLogin', user: 'old', address: '10.0.0.1' }];
  assert.deepEqual([clientsAtRisk(input), cutOffBy(input, true)], [named, []]);
});

test('clients get no http address while an adopted member still serves only TLS', async () => {
  const { world, operator, rest } = await started({ ...auth, tls: { client: {} } });
  await rest();
  world.makeAgain();
  world.cluster = { ...world.cluster, status: undefined };
  for (let pass = 0; pass < 20 && !world.workloads.has('main-0'); pass += 1) {
    world.tick();
    await operator.pass();
  }
  world.change({ tls: null });
  // The judges compare each status with what the members serve.
  assert.equal(await rest(), 'both http');
});
