import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { CertificateAuthority } from '../../test/support/network/certificates.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { CallError } from './call-error.ts';
import { Connection } from './connection.ts';
import { withAdvice } from './connection-advice.ts';

function securedOne(t: TestContext): ServerCredentials {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-advice-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const { cert, key } = new CertificateAuthority(folder).issue('m1', 'm1', ['127.0.0.1']);
  const pair = { private_key: readFileSync(key), cert_chain: readFileSync(cert) };
  return ServerCredentials.createSsl(null, [pair]);
}

async function hintFrom(t: TestContext, scheme: string, security: ServerCredentials) {
  const server = new Server();
  t.after(() => server.forceShutdown());
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', security, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return await hintFor(t, `${scheme}://127.0.0.1:${port}`);
}

async function hintFor(t: TestContext, endpoint: string) {
  const connection = new Connection({
    endpoints: [endpoint],
    tls: undefined,
    login: undefined,
    token: undefined,
    dialTimeoutMs: 10_000,
    keepAliveMs: 10_000,
    keepAliveTimeoutMs: 10_000,
    sendBytesMax: 100,
    receiveBytesMax: -1,
  });
  t.after(() => connection.close());
  const error: unknown = await connection
    .call(methods.KV.Range, {}, Date.now() + 2_000)
    .catch((e) => e);
  assert.ok(error instanceof CallError);
  return error.hint?.replace(/^[^ ]* /, '');
}

test('a plaintext client of a TLS member is told to use TLS', async (t) => {
  const hint = await hintFrom(t, 'http', securedOne(t));
  assert.equal(hint, 'Failed to connect; if the members have TLS, use https:// and --cacert');
});

test('a TLS client of a plaintext member is told to drop TLS', async (t) => {
  const toDo = '; if the members have no TLS, use http:// and leave out --cacert';
  const hint = await hintFrom(t, 'https', ServerCredentials.createInsecure());
  assert.equal(hint, `wrong version number${toDo}`);
  // Some servers close the connection without a TLS alert.
  const cause = 'Client network socket disconnected before secure TLS connection was established';
  assert.match(withAdvice(cause), /established; behind a proxy, .* down. If they have no TLS, use/);
});

test('a name that does not resolve is named', async (t) => {
  // No name server is asked for a name that is too long.
  const name = 'x'.repeat(64);
  assert.equal(await hintFor(t, `${name}:2379`), `lookup ${name}: no such host`);
});

test('an unknown CA produces a hint about --cacert', async (t) => {
  const hint = await hintFrom(t, 'https', securedOne(t));
  const words = 'tls: failed to verify certificate: x509: certificate signed by unknown authority';
  assert.equal(hint, `${words}; pass the CA file of the members with --cacert`);
});
