import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Client, credentials, Server, ServerCredentials } from '@grpc/grpc-js';
import {
  keyPemOf,
  make,
  pemOf,
  extensions as x,
} from '../../../test/support/network/certificate-maker.ts';
import { behindProxy, notLoopback, proxyIn } from '../../../test/support/network/http-proxy.ts';
import { patienceMs } from '../../../test/support/until.ts';
import { bypassProxyForLoopback, grpcClient, grpcTlsContext } from './grpc-client.ts';
import { TlsContext } from './tls-context.ts';

const own = make({ subject: 'member', extensions: [x.names(`DNS:${behindProxy}`)] });
const certificate = Buffer.from(pemOf([own]));
const tls = { context: new TlsContext({ authorities: certificate }) };
const reached = /UNIMPLEMENTED/;

function serve(t: TestContext, isSecured: boolean, shown = own): Promise<number> {
  const pair = {
    cert_chain: Buffer.from(pemOf([shown])),
    private_key: Buffer.from(keyPemOf(shown)),
  };
  const security = isSecured
    ? ServerCredentials.createSsl(null, [pair])
    : ServerCredentials.createInsecure();
  const server = new Server();
  t.after(() => server.forceShutdown());
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', security, (error, port) =>
      error ? reject(error) : resolve(port),
    );
  });
}

function call(client: Client): Promise<string> {
  const same = (bytes: Buffer): Buffer => bytes;
  return new Promise<string>((resolve) => {
    const options = { deadline: Date.now() + patienceMs };
    client.makeUnaryRequest('/a/b', same, same, Buffer.of(), options, (error) =>
      resolve(String(error)),
    );
  }).finally(() => client.close());
}

test('HTTPS_PROXY carries calls with and without TLS, and resolves the name', async (t) => {
  const seen = await proxyIn(t, 'HTTPS_PROXY');
  for (const isSecured of [false, true]) {
    const target = `${behindProxy}:${await serve(t, isSecured)}`;
    assert.match(await call(grpcClient({ target, tls: isSecured ? tls : undefined }, {})), reached);
    assert.deepEqual(seen.splice(0), [`CONNECT ${target}`]);
  }
});

test('behind a proxy the certificate must still be the member’s', async (t) => {
  await proxyIn(t, 'https_proxy');
  const target = `y${behindProxy}:${await serve(t, true)}`;
  assert.match(await call(grpcClient({ target, tls }, {})), /certificate is valid for x+, not yx+/);
});

test('a proxy’s refusal is named, and not bypassed', async (t) => {
  await proxyIn(t, 'https_proxy', 'me:wrong');
  const target = `${notLoopback}:${await serve(t, false)}`;
  const client = grpcClient({ target, tls: undefined }, {});
  assert.match(await call(client), /proxyconnect 127\.0\.0\.1:\d+: 407 Who/);
});

for (const variable of ['http_proxy', 'https_proxy', 'grpc_proxy']) {
  test(`${variable} catches neither loopback nor a direct channel`, async (t) => {
    const seen = await proxyIn(t, variable);
    const target = `127.0.0.1:${await serve(t, false)}`;
    assert.match(await call(grpcClient({ target, tls: undefined }, {})), reached);
    const direct = grpcClient({ target: `${behindProxy}:1`, tls, isDirect: true }, {});
    assert.match(await call(direct), /lookup x+: no such host/);
    bypassProxyForLoopback(target);
    assert.match(await call(new Client(target, credentials.createInsecure())), reached);
    assert.deepEqual(seen, []);
  });
}

test('a library’s own channel follows grpc_proxy', async (t) => {
  await proxyIn(t, 'grpc_proxy');
  const target = `${behindProxy}:${await serve(t, false)}`;
  bypassProxyForLoopback(target);
  assert.match(await call(new Client(target, credentials.createInsecure())), reached);
});

for (const variable of ['grpc_proxy', 'http_proxy']) {
  test(`${variable} is ignored, as by etcd’s client`, async (t) => {
    const seen = await proxyIn(t, variable);
    const target = `${notLoopback}:${await serve(t, false)}`;
    assert.match(await call(grpcClient({ target, tls: undefined }, {})), reached);
    assert.deepEqual(seen, []);
  });
}

test('gRPC’s variable for authorities counts, but never beside a CA file', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'grpc-roots-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const env = { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: join(folder, 'ca') };
  writeFileSync(join(folder, 'ca'), certificate);
  const target = `127.0.0.1:${await serve(t, true)}`;
  const answerWith = (authorities?: Buffer): Promise<string> => {
    const context = grpcTlsContext({ authorities }, env);
    return call(grpcClient({ target, tls: { context, serverName: behindProxy } }, {}));
  };
  assert.match(await answerWith(), reached);
  assert.match(await answerWith(Buffer.of()), /unknown authority/);
});

test('a common name counts only for a client that asks for that', async (t) => {
  const legacy = make({ subject: 'localhost', extensions: [] });
  const context = new TlsContext({ authorities: Buffer.from(pemOf([legacy])) });
  const target = `127.0.0.1:${await serve(t, true, legacy)}`;
  const answerIf = (takesCommonName: boolean): Promise<string> =>
    call(grpcClient({ target, tls: { context, serverName: 'localhost', takesCommonName } }, {}));
  assert.match(await answerIf(true), reached);
  assert.match(await answerIf(false), /legacy Common Name/);
});
