import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Secret } from '@kubernetes/client-node';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf, observedOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { issueCertificate } from '../../../../base/x509/issue-certificate.ts';
import { readEtcdUser } from '../../../api/users/etcd-user.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { connectionsOf } from '../connection.ts';
import { ConnectionSecrets } from './connection-secrets.ts';

const at = { namespace: 'db', name: 'main-app-connection' };
const address = {
  endpoints: 'https://main.db.svc:2379',
  host: 'main.db.svc',
  port: '2379',
  username: 'app',
};
const files = (of: string, ca = 'CA') => ({
  'ca.crt': ca,
  'tls.crt': `${of} crt`,
  'tls.key': `${of} key`,
});
const whole = { ...address, password: 'one', ...files('shared') };
const login: object = { passwordSecretRef: { name: 'login' } };

function world() {
  const [client, clock] = [new FakeApiServer(), new ManualClock()];
  const notes: string[] = [];
  const record = async (_: unknown, { message }: { message: string }) => void notes.push(message);
  const writer = new ConnectionSecrets({
    client,
    clock,
    events: { record },
    assertMayAct: () => {},
  });
  const stored = () => client.get<V1Secret>(resources.secret, at);
  /** One pass. An empty password is not in effect, and an empty CA cannot be read. */
  const pass = async ({
    password = 'one',
    ca = 'CA',
    spec = login,
    uid = 'u1',
    hasTls = true,
    isIssued = true,
    replaced = {},
    clientCertAuth = true,
    membersAsk = false,
  } = {}) => {
    const endpoints = {
      client: address.endpoints,
      members: [],
      ...(hasTls && { secret: 'shared' }),
    };
    const cluster = clusterOf({ tls: { client: { clientCertAuth } } }, { status: { endpoints } });
    const user = readEtcdUser({
      metadata: { ...at, name: 'app', uid },
      spec: { clusterRef: 'main', ...spec },
    });
    const found = { isEnabled: true, users: new Map([['app', []]]), roles: new Map() };
    const access = { users: [user], roles: [], found, passwords: new Map(), refused: new Map() };
    const secrets = ['shared', 'own'].map((name) => ({
      name,
      isOurs: ca !== '',
      data: { ...files(name, ca), ...replaced },
      annotations: {},
      refusal: undefined,
    }));
    const users = {
      wanted: isIssued ? [{ secretName: 'own', userName: 'app' }] : [],
      warnings: [],
    };
    const tls = { peer: 'plain', client: 'tls', clientCertAuth: membersAsk } as const;
    const { workloads } = observedOf(cluster, { 'main-0': { workload: { tls } } });
    const ports = { tls: { secrets, users, managed: undefined }, workloads };
    await writer.write(
      cluster,
      connectionsOf(cluster, access, ports, () => password || undefined),
    );
    const data = (await stored())?.data;
    return data && Object.fromEntries(Object.entries(data).map(([key, text]) => [key, atob(text)]));
  };
  const declared = { metadata: { ...at, name: 'app', uid: 'u1' }, spec: { clusterRef: 'main' } };
  const problem = () => writer.problemOf(readEtcdUser(declared))?.reason;
  return { client, clock, notes, pass, stored, problem };
}

test('the Secret appears only when it is complete', async () => {
  const { pass } = world();
  assert.equal(await pass({ password: '' }), undefined);
  assert.equal(await pass({ ca: '' }), undefined);
  assert.deepEqual(await pass(), whole);
});

test('it follows password and CA, each while the other is unknown', async () => {
  const { pass } = world();
  await pass();
  assert.deepEqual(await pass({ password: '', ca: 'next' }), { ...whole, 'ca.crt': 'next' });
  assert.deepEqual(await pass({ password: 'two', ca: '' }), {
    ...whole,
    'ca.crt': 'next',
    password: 'two',
  });
  assert.deepEqual(await pass({ hasTls: false }), { ...address, password: 'one' });
});

test('a user without a password never keeps the shared certificate', async () => {
  const { pass } = world();
  await pass();
  assert.deepEqual(await pass({ spec: {}, isIssued: false }), { ...address, 'ca.crt': 'CA' });
  assert.deepEqual(await pass({ spec: {} }), { ...address, ...files('own') });
});

test('a user keeps its certificate until no member asks for one', async () => {
  const { pass } = world();
  const before = await pass({ spec: {} });
  const disabled = { spec: {}, clientCertAuth: false, isIssued: false };
  assert.deepEqual(await pass({ ...disabled, membersAsk: true }), before);
  assert.deepEqual(await pass(disabled), { ...address, 'ca.crt': 'CA' });
});

test('no user gets a shared certificate that logs in with more rights', async () => {
  const { pass } = world();
  for (const [commonName, key] of [
    ['app', 'shared key'],
    ['root', undefined],
    ['made-by-hand', undefined],
  ] as const) {
    const { certPem } = issueCertificate({
      notBefore: new Date(0),
      notAfter: new Date(1e12),
      serial: Uint8Array.of(1),
      subject: { commonName },
      hosts: [],
      forClients: true,
    });
    assert.equal((await pass({ replaced: { 'tls.crt': certPem } }))?.['tls.key'], key);
  }
});

test('it is checked once a minute, and written only if it differs', async () => {
  const { pass, client, clock } = world();
  await pass();
  client.remove(resources.secret, at);
  assert.equal(await pass(), undefined);
  for (const _ of [1, 2]) {
    clock.advance(60_000);
    assert.deepEqual(await pass(), whole);
  }
  assert.deepEqual(client.writes, []);
});

test('it belongs to the present EtcdUser, unless that is retained', async () => {
  const { pass, stored } = world();
  const owners = async () => (await stored())?.metadata?.ownerReferences?.map(({ uid }) => uid);
  await pass();
  await pass({ uid: 'restored' });
  assert.deepEqual(await owners(), ['restored']);
  await pass({ uid: 'restored', spec: { ...login, reclaimPolicy: 'Retain' } });
  assert.deepEqual(await owners(), []);
});

test('another Secret of its name is left alone', async () => {
  const { pass, client, notes, problem } = world();
  client.store(resources.secret, { metadata: at, data: { password: btoa('mine') } });
  assert.deepEqual(await pass(), { password: 'mine' });
  assert.match(notes.join(), /main-app-connection is not written: it exists/);
  assert.equal(problem(), 'NameTaken');
});

test('a refused write is a problem until it succeeds, and a failed recheck is none', async (t) => {
  const { pass, client, clock, problem } = world();
  const refuse = () => Promise.reject(new Error('refused'));
  t.mock.method(client, 'create', refuse, { times: 1 });
  assert.deepEqual([await pass(), problem()], [undefined, 'SecretUnwritable']);
  clock.advance(60_000);
  assert.deepEqual([await pass(), problem()], [whole, undefined]);
  t.mock.method(client, 'get', refuse, { times: 1 });
  clock.advance(60_000);
  assert.deepEqual([await pass(), problem()], [whole, undefined]);
  t.mock.method(client, 'mergePatch', refuse, { times: 1 });
  assert.deepEqual([await pass({ password: 'two' }), problem()], [whole, 'SecretUnwritable']);
});

test('it follows secretTemplate, and keeps what others have added', async () => {
  const { pass, stored, client, clock } = world();
  const after = async (secretTemplate?: object) => {
    await pass({ spec: { ...login, ...(secretTemplate && { secretTemplate }) } });
    const { labels = {}, annotations = {} } = (await stored())?.metadata ?? {};
    return [labels['team'], annotations['copy-to'], annotations['theirs']];
  };
  const both = { labels: { team: 'a' }, annotations: { 'copy-to': 'shop' } };
  assert.deepEqual(await after(both), ['a', 'shop', undefined]);
  const annotations = { 'copy-to': 'everywhere', theirs: 'x' };
  await client.mergePatch(resources.secret, at, { metadata: { annotations } });
  clock.advance(60_000);
  assert.deepEqual(await after(both), ['a', 'shop', 'x'], 'a manual change is reverted');
  const version = (await stored())?.metadata?.resourceVersion;
  clock.advance(60_000);
  await after(both);
  assert.equal((await stored())?.metadata?.resourceVersion, version, 'nothing is written again');
  assert.deepEqual(await after({ labels: { team: 'b' } }), ['b', undefined, 'x']);
  assert.deepEqual(await after(), [undefined, undefined, 'x']);
});
