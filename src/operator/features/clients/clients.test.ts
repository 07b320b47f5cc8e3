import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import {
  clusterOf,
  hashOf,
  startMs,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, Passes, run } from '../../../../test/support/operator/reconcile-rows.ts';
import type { ClientGroup } from '../../../base/reports/client-summary.ts';
import { conditionIn } from '../../api/conditions.ts';
import { readCertificates } from '../../resources/certificate-text.ts';
import { caIds } from '../tls/trust-record.ts';
import { clientsAtRisk, cutOffBy, describeRisks } from './at-risk.ts';

const day = 86_400;
const plain: ClientGroup = { usesTls: false, hasLogin: false, user: '', addresses: ['10.0.0.1'] };
const secured = { ...plain, usesTls: true };
/** A client whose certificate of 90 days is this many days old. */
const aged = (days: number, commonName = 'shop'): ClientGroup => {
  const notBeforeSeconds = startMs / 1_000 - days * day;
  const notAfterSeconds = notBeforeSeconds + 90 * day;
  return {
    ...secured,
    certificate: { commonName, authority: 'ca', notBeforeSeconds, notAfterSeconds },
  };
};
const stranger = (commonName?: string) => ({ ...aged(1, commonName), lacksUser: true });
const mutual = { tls: { client: { clientCertAuth: true } } };
const auth = { auth: { enabled: true } };
const inputOf = (spec: object, ...groups: ClientGroup[]) => ({
  spec: clusterOf(spec).spec,
  requiresAuth: 'auth' in spec,
  summaries: [{ groups }],
  nowMs: startMs,
  declaredUsers: ['declared'],
});

const rows: readonly (readonly [string, object, ClientGroup, string])[] = [
  ['an open cluster', {}, plain, ''],
  ['plaintext', { tls: {} }, plain, 'Plaintext'],
  ['TLS that is turned off', {}, secured, 'TLS'],
  ['TLS without certificates', { tls: {} }, secured, ''],
  ['a missing certificate', mutual, secured, 'NoCertificate'],
  ['neither TLS nor a login', { tls: {}, ...auth }, plain, 'Plaintext,NoCredentials'],
  ['a password', auth, { ...plain, hasLogin: true }, ''],
  ['a certificate with a name', { ...mutual, ...auth }, aged(1), ''],
  ['a name that no user has', { ...mutual, ...auth }, stranger(), 'UnknownUser'],
  ['such a name without authentication', mutual, stranger(), ''],
  ['such a name with a password', { ...mutual, ...auth }, { ...stranger(), hasLogin: true }, ''],
  ['the name of a declared user', { ...mutual, ...auth }, stranger('declared'), ''],
  ['the name of root', { ...mutual, ...auth }, stranger('root'), ''],
  ['a certificate without a name', { ...mutual, ...auth }, aged(1, ''), 'NoCredentials'],
  ['a name that will not be asked for', { tls: {}, ...auth }, aged(1), 'NoCredentials'],
  ['a certificate of 74 days', mutual, aged(74), ''],
  ['a certificate of 75 days', mutual, aged(75), 'CertificateExpiring'],
  ['a certificate of 91 days', mutual, aged(91), 'CertificateExpired'],
];

for (const [what, spec, group, reasons] of rows) {
  test(`${what}: ${reasons || 'no risk'}`, () => {
    assert.equal(
      clientsAtRisk(inputOf(spec, group))
        .map(({ reason }) => reason)
        .join(),
      reasons,
    );
  });
}

test('a change cuts off an expired certificate only by a restart, and no allowed plaintext', () => {
  const cut = (allowPlaintext: boolean, restarts: boolean) => {
    const spec = { tls: { client: { clientCertAuth: true, allowPlaintext } } };
    return cutOffBy(inputOf(spec, plain, aged(80), aged(91)), restarts).map(({ reason }) => reason);
  };
  assert.deepEqual([cut(false, false), cut(true, true)], [['Plaintext'], ['CertificateExpired']]);
});

test('enabling authentication cuts off a certificate that names no user', () => {
  const [found] = cutOffBy(inputOf({ ...mutual, ...auth }, stranger()), false);
  assert.deepEqual([found?.reason, found?.user], ['UnknownUser', 'shop']);
});

test('names and addresses stay text', () => {
  const group = { ...aged(91, 'a"\n\u001b[2J'), addresses: ['[fe80::1%eth0]', '$(reboot)'] };
  const found = clientsAtRisk(inputOf(mutual, group));
  assert.deepEqual(
    found.map(({ address }) => address),
    ['fe80::1', 'unknown'],
  );
  assert.equal(found[0]?.user, String.raw`a"\n\u001b[2J`);
  assert.doesNotMatch(describeRisks(found).join(), /\p{Cc}/u);
});

test('the list is bounded, keeps every reason, and ignores the order of reports', () => {
  const groups = [
    ...Array.from({ length: 40 }, (_, at) => ({ ...plain, user: `u${at}` })),
    aged(91),
  ];
  const found = clientsAtRisk(inputOf(mutual, ...groups));
  assert.deepEqual([found.length, found.at(-1)?.reason], [9, 'CertificateExpired']);
  assert.deepEqual(clientsAtRisk(inputOf(mutual, ...groups.toReversed())), found);
});

/** One member with mutual TLS, and the Secrets that the operator would have written. */
function running() {
  const spec = { size: 1, tls: { client: { clientCertAuth: true, awaitClients: true } } };
  const world = new CertificateWorld(clusterOf(spec));
  const tls = { peer: 'plain', client: 'tls', clientCertAuth: true } as const;
  const templateHash = hashOf(world.cluster, { image: 'registry.example/etcd-ts:v0.9.0', tls });
  const member = { workload: { templateHash, tls }, pod: { templateHash } };
  const passes = new Passes(spec, { 'main-0': member });
  /** Without `groups`, the member reports no clients. */
  const after = (seconds: number, groups?: ClientGroup[]) => {
    world.nowMs += seconds * 1_000;
    while (world.pass() !== '');
    const stream = streamOf('main-0', 1n, 1n, { ageMs: startMs - world.nowMs });
    const last = stream.last && { ...stream.last, ...(groups && { clients: { groups } }) };
    const secrets = [...world.secrets.values()];
    passes.more = { tls: { secrets, managed: undefined }, streams: [{ ...stream, last }] };
    const { status, actions } = passes.after(seconds);
    const events = actions.flatMap((one) => (one.kind === 'emit-event' ? one.reason : []));
    const risks = status.clientsAtRisk?.map(({ reason }) => reason).join();
    return { status, events, risks, tlsReady: conditionIn(status, 'TLSReady') };
  };
  const startClient = (): ClientGroup => {
    const { validFromDate, validToDate } = world.certificate('main-client-tls');
    const certificate = {
      commonName: '',
      authority: caIds(readCertificates(world.text('main-client-ca')))[0] ?? '',
      notBeforeSeconds: validFromDate.getTime() / 1_000,
      notAfterSeconds: validToDate.getTime() / 1_000,
    };
    return { ...secured, hasLogin: true, user: 'shop', certificate };
  };
  after(0, []);
  return { world, after, startClient };
}

test('the status ignores clients until a renewal, and then follows one to its restart', () => {
  const { after, startClient } = running();
  const client = startClient();
  after(day, []);
  assert.deepEqual(after(1, [client]).status, after(1, []).status);
  const { status, events } = after(60 * day, [client]);
  assert.match(status.warnings.join(), /superseded certificate: "shop" at 10\.0\.0\.1 .* Restart/);
  assert.deepEqual([events, conditionIn(status, 'Ready')?.status], [['ClientsAtRisk'], 'True']);
  const later = after(day, [client]);
  assert.deepEqual([later.status, later.events], [status, []]);
  assert.equal(after(20 * day, [client]).risks, 'CertificateExpiring');
  assert.equal(after(10 * day, [client]).risks, 'CertificateExpired');
  assert.equal(after(1, [startClient()]).risks, undefined);
});

test('authentication that stays on without spec.auth still counts', () => {
  const streams = [streamOf('main-0', 1n, 1n)].map((one) => ({
    ...one,
    last: one.last && { ...one.last, clients: { groups: [plain] } },
  }));
  const risks = (status: object) =>
    run(
      clusterOf({ size: 1 }, { status: { ...formed.status, ...status } }),
      { 'main-0': {} },
      { streams },
    ).status.clientsAtRisk?.map(({ reason }) => reason);
  assert.deepEqual(risks({ auth: { enabled: true } }), ['NoCredentials']);
  assert.equal(risks({}), undefined);
});

test('a rotation says when to restart, and what it waits for', () => {
  const { world, after, startClient } = running();
  const client = startClient();
  world.secrets.delete('main-client-ca');
  const early = after(day, [client]);
  assert.deepEqual([early.tlsReady?.reason, early.risks], ['AuthorityChanging', undefined]);
  const due = after(120, [client]);
  assert.deepEqual([due.tlsReady?.reason, due.risks], ['RestartClients', 'OldAuthority']);
  assert.deepEqual(due.events, ['RestartClients', 'ClientsAtRisk']);
  assert.match(after(day).tlsReady?.message ?? '', /no report of clients from main-0: to go on/);
  assert.match(after(day, [secured]).tlsReady?.message ?? '', /without a certificate .* to go on/);
  assert.equal(after(day, [client]).status.oldAuthorityUnusedSince, undefined);
  assert.ok(after(1, [startClient()]).status.oldAuthorityUnusedSince);
  assert.deepEqual(after(120, [startClient()]).events, ['CertificatesWritten']);
});
