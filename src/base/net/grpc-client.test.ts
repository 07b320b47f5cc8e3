import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Client, credentials, Server, ServerCredentials } from '@grpc/grpc-js';
import {
  keyPemOf,
  make,
  pemOf,
  extensions as x,
} from '../../../test/support/network/certificate-maker.ts';
import { behindProxy, proxyIn } from '../../../test/support/network/http-proxy.ts';
import { patienceMs } from '../../../test/support/until.ts';
import { grpcClient, steerLibraryChannel } from './grpc-client.ts';
import { TlsContext } from './tls-context.ts';

const own = make({ subject: 'member', extensions: [x.names(`DNS:${behindProxy}`)] });
const certificate = Buffer.from(pemOf([own]));
const tls = { context: new TlsContext({ authorities: certificate }) };
const reached = /UNIMPLEMENTED/;

function serve(t: TestContext, isSecured: boolean): Promise<number> {
  const pair = { cert_chain: certificate, private_key: Buffer.from(keyPemOf(own)) };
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

test('a proxy’s refusal is named', async (t) => {
  await proxyIn(t, 'https_proxy', 'me:wrong');
  const client = grpcClient({ target: `${behindProxy}:1`, tls }, {});
  assert.match(await call(client), /proxyconnect 127\.0\.0\.1:\d+: 407 Who/);
});

for (const variable of ['http_proxy', 'https_proxy', 'grpc_proxy']) {
  test(`${variable} catches neither loopback nor a direct channel`, async (t) => {
    const seen = await proxyIn(t, variable);
    const target = `127.0.0.1:${await serve(t, false)}`;
    assert.match(await call(grpcClient({ target, tls: undefined }, {})), reached);
    const direct = grpcClient({ target: `${behindProxy}:1`, tls, isDirect: true }, {});
    assert.match(await call(direct), /lookup x+: no such host/);
    steerLibraryChannel(target);
    assert.match(await call(new Client(target, credentials.createInsecure())), reached);
    assert.deepEqual(seen, []);
  });
}

test('a library’s own channel follows HTTPS_PROXY', async (t) => {
  await proxyIn(t, 'HTTPS_PROXY');
  const target = `${behindProxy}:${await serve(t, false)}`;
  steerLibraryChannel(target);
  assert.match(await call(new Client(target, credentials.createInsecure())), reached);
});
