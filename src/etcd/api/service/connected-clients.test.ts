import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { type ClientCertificate, ownUserAgent } from '../../../base/reports/client-summary.ts';
import { encodeObserveResponse } from '../../../proto/generated/etcdtspb.ts';
import type { ServiceCall } from './access.ts';
import { ConnectedClients } from './connected-clients.ts';

function member() {
  const clock = new ManualClock();
  const users = new Set<string>();
  const access = {
    isEnabled: false,
    get revision() {
      return users.size;
    },
    hasUser: (name: string) => users.has(name),
    userOf: (call: ServiceCall) => call.metadata('token'),
  };
  const clients = new ConnectedClients(access, clock);
  let port = 0;
  const connect = (host: string, certificate?: ClientCertificate) => {
    const remoteAddress = `${host}:${port++}`;
    const callWith = (headers: Record<string, string> = {}): ServiceCall => ({
      remoteAddress,
      viaGateway: false,
      metadata: (name) => headers[name],
    });
    return {
      close: clients.connected(remoteAddress, certificate !== undefined, certificate),
      call: (headers?: Record<string, string>) => clients.called(callWith(headers)),
      logIn: (user: string) => clients.triedLogin(callWith(), user),
    };
  };
  const listed = () =>
    clients.summary().groups.map(({ user, addresses }) => `${user}@${addresses.join()}`);
  return { clock, access, users, clients, connect, listed };
}

test('a connection is a client from its first call, unless it is the operator’s', () => {
  const { connect, listed } = member();
  connect('10.0.0.1');
  connect('10.0.0.2').call({ 'user-agent': `${ownUserAgent} grpc-node-js/1` });
  connect('10.0.0.3').call();
  assert.deepEqual(listed(), ['@10.0.0.3']);
});

test('a login counts before authentication is enabled, and a token after', () => {
  const { connect, listed, access } = member();
  const [early, late] = [connect('10.0.0.1'), connect('10.0.0.2')];
  for (const one of [early, late]) one.call();
  early.logIn('ann');
  assert.deepEqual(listed(), ['@10.0.0.2', 'ann@10.0.0.1']);
  access.isEnabled = true;
  for (const one of [early, late]) one.call();
  late.call({ token: 'bob' });
  assert.deepEqual(listed(), ['ann@10.0.0.1', 'bob@10.0.0.2']);
});

test('a certificate lacks its user until that is added, or until its client sends a token', () => {
  const { connect, clients, access, users } = member();
  const named = (commonName: string) =>
    connect(commonName, { commonName, authority: 'ca', notBeforeSeconds: 0, notAfterSeconds: 1 });
  const lacking = () =>
    clients.summary().groups.flatMap(({ lacksUser, addresses }) => (lacksUser ? addresses : []));
  const [shop, billing] = [named('shop'), named('billing')];
  for (const one of [shop, billing, named('')]) one.call();
  assert.deepEqual(lacking(), ['shop', 'billing']);
  users.add('shop');
  assert.deepEqual(lacking(), ['billing']);
  access.isEnabled = true;
  billing.call({ token: 'bob' });
  assert.deepEqual(lacking(), []);
});

test('a client that connects for each call changes nothing, and goes 30 s after its last', () => {
  const { connect, listed, clients, clock } = member();
  const summaries = new Set();
  for (let round = 0; round < 5; round += 1) {
    const one = connect('10.0.0.1');
    one.call();
    one.close();
    clock.advance(29_000);
    summaries.add(clients.summary());
  }
  assert.deepEqual([summaries.size, listed()], [1, ['@10.0.0.1']]);
  clock.advance(1_000);
  assert.deepEqual(listed(), []);
});

test('many closed connections are forgotten early, and an open one never is', () => {
  const { connect, clients } = member();
  connect('open').call();
  for (let at = 0; at < 2_024; at += 1) {
    const one = connect(`host-${at}`);
    one.call();
    one.close();
  }
  assert.deepEqual(clients.summary().groups[0]?.addresses.slice(0, 2), ['open', 'host-1000']);
});

test('a crowd with long names fits one report, and hides no other kind of client', () => {
  const { connect, clients } = member();
  const long = '€'.repeat(1_000);
  const certificate = (authority: string, notAfterSeconds: number) => ({
    commonName: long,
    authority,
    notBeforeSeconds: 0,
    notAfterSeconds,
  });
  for (let at = 0; at < 1_000; at += 1) {
    const host = `[${'ffff:'.repeat(7)}${at}]`;
    connect(host, certificate('new', 1_000 + (at % 100))).logIn(long);
  }
  connect('plain').call();
  connect('old-ca', certificate('old', 9_000)).call();
  connect('expired', certificate('new', 1)).call();
  const summary = clients.summary();
  const hosts = summary.groups.flatMap(({ addresses }) => addresses);
  assert.deepEqual(hosts.slice(0, 3), ['plain', 'expired', 'old-ca']);
  assert.ok(encodeObserveResponse({ clients: summary }).length < 48 * 1_024);
});
