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
import { configOf } from '../../../test/support/member/parsed-command.ts';
import {
  keyPemOf,
  make,
  pemOf,
  extensions as x,
} from '../../../test/support/network/certificate-maker.ts';
import { behindProxy, proxyIn } from '../../../test/support/network/http-proxy.ts';
import { type LogFields, silentLog } from '../../base/log.ts';
import { PeerDialer } from './peer-dialer.ts';

const own = make({
  subject: 'member',
  extensions: [x.names(`DNS:${behindProxy}`, 'IP:127.0.0.1')],
});

function dialerFor(t: TestContext, ...flags: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'dialer-'));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'ca'), pemOf([own]));
  const tls = configOf([`--peer-trusted-ca-file=${join(folder, 'ca')}`, ...flags]).security.peers;
  const logged: (readonly [string, LogFields | undefined])[] = [];
  const log = {
    ...silentLog,
    warn: (line: string, fields?: LogFields) => logged.push([line, fields]),
  };
  const dialer = new PeerDialer({ tls, log });
  t.after(() => dialer.close());
  const get = async (url: string, how: 'pooled' | 'single' = 'pooled'): Promise<string> => {
    const [response] = await once(dialer[how](url, '/version', {}).end(), 'response');
    return await text(response as IncomingMessage);
  };
  return { get, logged };
}

/** Answers with the request's host and path. */
async function serve(t: TestContext, scheme: string) {
  const asked: unknown[] = [];
  const answer: RequestListener = ({ headers, url }, response) => {
    asked.push(url);
    response.end(`${headers.host}${url}`);
  };
  const pair = { cert: pemOf([own]), key: keyPemOf(own) };
  const server = scheme === 'http' ? createServer(answer) : createSecured(pair, answer);
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, asked };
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

  test(`${scheme}: members are dialed through its proxy, but not on loopback`, async (t) => {
    const seen = await proxyIn(t, `${scheme}_proxy`);
    const { get } = dialerFor(t);
    const { port } = await serve(t, scheme);
    assert.equal(await get(`${scheme}://127.0.0.1:${port}`), `127.0.0.1:${port}/version`);
    assert.deepEqual(seen, []);
    const host = `${behindProxy}:${port}`;
    for (const how of ['pooled', 'single'] as const) {
      assert.equal(await get(`${scheme}://${host}`, how), `${host}/version`);
      const expected = scheme === 'http' ? `GET http://${host}/version` : `CONNECT ${host}`;
      assert.deepEqual(seen.splice(0), [expected]);
    }
  });
}

test('a dialed member without an allowed name gets no request', async (t) => {
  const { port, asked } = await serve(t, 'https');
  const url = `https://127.0.0.1:${port}`;
  const { get, logged } = dialerFor(t, '--peer-cert-allowed-cn=other');
  await assert.rejects(get(url), { message: 'client certificate authentication failed' });
  assert.equal(logged[0]?.[0], 'failed to connect to a member over TLS');
  await dialerFor(t, '--peer-cert-allowed-cn=member').get(url);
  assert.deepEqual(asked, ['/version']);
});
