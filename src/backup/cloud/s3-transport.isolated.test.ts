import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, request } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CertificateAuthority } from '../../../test/support/network/certificates.ts';
import { ScriptedS3, sdkVariables } from '../../../test/support/network/scripted-s3.ts';
import { FlagValues } from '../../command-line/flag-values.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { ObjectStore } from './object-store.ts';
import { S3Service } from './s3-service.ts';
import { readS3Settings, s3Flags } from './s3-settings.ts';

Object.assign(process.env, sdkVariables);

/** This address reaches the test's own server, but does not count as loopback. */
const remote = '0.0.0.0';
const login = `Basic ${btoa('user:p@ss')}`;

/** Starts a bucket, and a proxy that leads only to it and demands a login. */
async function start(t: TestContext, scheme: string) {
  const folder = mkdtempSync(join(tmpdir(), 's3-proxy-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const tls = scheme === 'https' ? authority.issue('s3', 's3', [remote, '127.0.0.1']) : undefined;
  const s3 = await ScriptedS3.start(t, tls);
  const seen: string[] = [];
  const admits = ({ url = '', headers }: IncomingMessage): boolean => {
    seen.push(url);
    return headers['proxy-authorization'] === login;
  };
  const proxy = createServer((asked, answer) => {
    if (!admits(asked)) return void answer.writeHead(407).end();
    const { method, url: path, headers } = asked;
    const onward = request({ host: '127.0.0.1', port: s3.port, method, path, headers }, (got) =>
      got.pipe(answer.writeHead(got.statusCode ?? 500, got.headers)),
    );
    asked.pipe(onward);
  }).on('connect', (asked, socket: Socket) => {
    socket.on('error', () => {});
    if (!admits(asked)) return void socket.end('HTTP/1.1 407 Login\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(connect(s3.port, '127.0.0.1').on('error', () => {})).pipe(socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close().closeAllConnections());
  const storeAt = (host: string, variables: Environment): ObjectStore => {
    const environment = {
      AWS_ENDPOINT_URL: `${scheme}://${host}:${s3.port}`,
      ETCD_TS_S3_CA: readFileSync(authority.file, 'utf8'),
      AWS_MAX_ATTEMPTS: '1',
      ...variables,
    };
    const settings = readS3Settings(new FlagValues(s3Flags), environment);
    const service = new S3Service({ bucket: 'b', prefix: '' }, settings, environment);
    return new ObjectStore('s3://b/', service);
  };
  return { s3, seen, storeAt, address: `127.0.0.1:${(proxy.address() as AddressInfo).port}` };
}

for (const scheme of ['http', 'https']) {
  const variable = `${scheme.toUpperCase()}_PROXY`;

  test(`${variable} is used, except for loopback and what NO_PROXY names`, async (t) => {
    const { s3, seen, storeAt, address } = await start(t, scheme);
    const variables = { [variable]: `http://user:p%40ss@${address}` };
    await storeAt('127.0.0.1', variables).list();
    await storeAt(remote, { ...variables, NO_PROXY: '0.0.0.0/8' }).list();
    assert.equal(seen.length, 0);
    const store = storeAt(remote, variables);
    assert.equal(await store.create('a b', 'text'), true);
    assert.equal(await store.readText('a b'), 'text');
    const place = `${remote}:${s3.port}`;
    assert.equal(seen[0], scheme === 'https' ? place : `http://${place}/b/a%20b`);
  });

  test(`a ${variable} that fails is not bypassed, and the error names NO_PROXY`, async (t) => {
    const { storeAt, address } = await start(t, scheme);
    for (const [proxy, cause] of [
      [address, '407'],
      ['127.0.0.1:1', 'ECONNREFUSED'],
    ]) {
      const advice = `to reach ${remote} without the proxy ${proxy}, add it to NO_PROXY`;
      const message = new RegExp(`${cause}[^(]*\\(${advice}\\)$`);
      await assert.rejects(storeAt(remote, { [variable]: proxy }).list(), { message });
    }
  });
}

test('a server behind a proxy must have a trusted certificate too', async (t) => {
  const { seen, storeAt, address } = await start(t, 'https');
  const variables = { HTTPS_PROXY: `user:p%40ss@${address}`, ETCD_TS_S3_CA: '' };
  await assert.rejects(storeAt(remote, variables).list(), /certificate/);
  assert.equal(seen.length, 1);
});
