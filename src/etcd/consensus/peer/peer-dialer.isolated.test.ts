import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import { createServer as createSecured } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { configOf } from '../../../../test/support/member/parsed-command.ts';
import {
  keyPemOf,
  make,
  pemOf,
  type Recipe,
  extensions as x,
} from '../../../../test/support/network/certificate-maker.ts';
import { behindProxy, notLoopback, proxyIn } from '../../../../test/support/network/http-proxy.ts';
import { until } from '../../../../test/support/until.ts';
import { type LogFields, silentLog } from '../../../base/log.ts';
import { PeerDialer } from './peer-dialer.ts';

const own = make({
  subject: 'member',
  extensions: [x.names(`DNS:${behindProxy}`, 'IP:127.0.0.1', `IP:${notLoopback}`)],
});

const root = make({ subject: 'root', extensions: [x.authority()] });
const limited = make({
  subject: 'limited',
  extensions: [x.authority(), x.constraints(['DNS:other'], [])],
});

function dialerFor(t: TestContext, ...flags: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'dialer-'));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'ca'), pemOf([own, root, limited]));
  const tls = configOf([`--peer-trusted-ca-file=${join(folder, 'ca')}`, ...flags]).security.peers;
  const logged: (readonly [string, LogFields | undefined])[] = [];
  const told: string[] = [];
  const log = {
    ...silentLog,
    info: (line: string) => told.push(line),
    warn: (line: string, fields?: LogFields) => logged.push([line, fields]),
  };
  const clock = new ManualClock();
  const dialer = new PeerDialer({ tls, log, clock });
  t.after(() => dialer.close());
  const get = async (url: string, how: 'pooled' | 'single' = 'pooled'): Promise<string> => {
    await dialer.routeChosen(url);
    const [response] = await once(dialer[how](url, '/raft', {}).end(), 'response');
    return await text(response as IncomingMessage);
  };
  return { get, logged, told, clock };
}

/** Answers with the request's host and path. */
async function serve(t: TestContext, scheme: string, shown = own) {
  const asked: unknown[] = [];
  const state = { isMember: true, dropsDirect: false };
  const answer: RequestListener = ({ headers, url }, response) => {
    asked.push(url);
    if (state.dropsDirect && headers['proxy-authorization'] === undefined) return;
    response.end(
      url === '/version' && state.isMember ? '{"etcdserver":"3.7.0"}' : `${headers.host}${url}`,
    );
  };
  const pair = { cert: pemOf([shown]), key: keyPemOf(shown) };
  const server = scheme === 'http' ? createServer(answer) : createSecured(pair, answer);
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, asked, state };
}

for (const scheme of ['http', 'https']) {
  test(`${scheme}: the log names a name that does not resolve, once`, async (t) => {
    await proxyIn(t, 'other_proxy');
    const { get, logged } = dialerFor(t);
    const error = `lookup ${behindProxy}: no such host`;
    for (const how of ['pooled', 'single'] as const) {
      await assert.rejects(get(`${scheme}://${behindProxy}:1`, how), { message: error });
    }
    assert.deepEqual(logged, [
      ['failed to resolve the name of a member', { host: behindProxy, error }],
    ]);
  });

  test(`${scheme}: a member that only the proxy reaches is dialed through it`, async (t) => {
    const seen = await proxyIn(t, `${scheme}_proxy`);
    const { get, logged, told } = dialerFor(t);
    const host = `${behindProxy}:${(await serve(t, scheme)).port}`;
    for (const how of ['pooled', 'single'] as const) {
      assert.equal(await get(`${scheme}://${host}`, how), `${host}/raft`);
      assert.equal(seen.at(-1), scheme === 'http' ? `GET http://${host}/raft` : `CONNECT ${host}`);
    }
    assert.deepEqual([logged, told], [[], ['a member is dialed through the proxy']]);
  });

  test(`${scheme}: a member in direct reach never meets the proxy`, async (t) => {
    const seen = await proxyIn(t, `${scheme.toUpperCase()}_PROXY`);
    const { get, told, clock } = dialerFor(t);
    const { port } = await serve(t, scheme);
    for (const host of ['127.0.0.1', notLoopback, notLoopback]) {
      assert.equal(await get(`${scheme}://${host}:${port}`), `${host}:${port}/raft`);
      clock.advance(1_000);
    }
    assert.deepEqual([seen, told], [[], ['a member is dialed without the proxy']]);
  });
}

test('a proxy that refuses gets no real request, so its status is never a member’s', async (t) => {
  const seen = await proxyIn(t, 'http_proxy', 'me:wrong');
  const url = `http://${behindProxy}:1`;
  await assert.rejects(dialerFor(t).get(url), /no such host/);
  assert.deepEqual(seen, [`GET ${url}/version`]);
});

test('a firewall that drops direct requests holds up the first one for a quarter second', async (t) => {
  const seen = await proxyIn(t, 'http_proxy');
  const { get, clock } = dialerFor(t);
  const { port, state } = await serve(t, 'http');
  state.dropsDirect = true;
  const answer = get(`http://${notLoopback}:${port}`);
  clock.advance(250);
  assert.equal(await answer, `${notLoopback}:${port}/raft`);
  assert.equal(seen.length, 2);
});

test('a member behind the proxy is found when it starts later', async (t) => {
  await proxyIn(t, 'http_proxy');
  const { get, told, clock } = dialerFor(t);
  const { port, state } = await serve(t, 'http');
  const url = `http://${behindProxy}:${port}`;
  state.isMember = false;
  await assert.rejects(get(url), /no such host/);
  state.isMember = true;
  clock.advance(1_000);
  await assert.rejects(get(url), /no such host/);
  await until('the second trial', () => told.length > 0);
  assert.equal(await get(url), `${behindProxy}:${port}/raft`);
});

test('a common name stands in for missing DNS names, with one warning', async (t) => {
  const dial = async (part: Partial<Recipe>, host = 'localhost') => {
    const shown = make({ subject: host, issuer: root, extensions: [], ...part });
    const url = `https://${host}:${(await serve(t, 'https', shown)).port}`;
    const { get, logged } = dialerFor(t);
    for (const how of ['pooled', 'single'] as const) await get(url, how);
    return logged.map(([line]) => line);
  };
  for (const extensions of [[], [x.names('IP:127.0.0.1')]]) {
    assert.match(
      (await dial({ extensions })).join(),
      /^[^,]*only in the subject, which etcd refuses$/,
    );
  }
  await assert.rejects(dial({ subject: 'other' }), /not valid for any names/);
  await assert.rejects(dial({ extensions: [x.names('DNS:other')] }), /not localhost/);
  await assert.rejects(dial({}, '127.0.0.1'), /legacy Common Name/);
  await assert.rejects(dial({ issuer: limited }), /not permitted by any constraint/);
  await assert.rejects(dial({ issuer: { ...root, key: limited.key } }), /unknown authority/);
});

test('NODE_EXTRA_CA_CERTS counts without a CA file, and never beside one', async (t) => {
  const shown = make({ subject: 'extra', extensions: [x.names('IP:127.0.0.1')] });
  const folder = mkdtempSync(join(tmpdir(), 'dialer-'));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'extra'), pemOf([shown]));
  process.env['NODE_EXTRA_CA_CERTS'] = join(folder, 'extra');
  const url = `https://127.0.0.1:${(await serve(t, 'https', shown)).port}`;
  await dialerFor(t, '--peer-trusted-ca-file=').get(url);
  await assert.rejects(dialerFor(t).get(url), /unknown authority/);
});

test('a dialed member without an allowed name gets no request', async (t) => {
  const { port, asked } = await serve(t, 'https');
  const url = `https://127.0.0.1:${port}`;
  const { get, logged } = dialerFor(t, '--peer-cert-allowed-cn=other');
  await assert.rejects(get(url), { message: 'client certificate authentication failed' });
  assert.equal(logged[0]?.[0], 'failed to connect to a member over TLS');
  await dialerFor(t, '--peer-cert-allowed-cn=member').get(url);
  assert.deepEqual(asked, ['/raft']);
});
