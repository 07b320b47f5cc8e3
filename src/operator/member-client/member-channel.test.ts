import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { CertificateAuthority } from '../../../test/support/network/certificates.ts';
import { MemberChannel } from './member-channel.ts';

/** The port of a server on both loopback addresses, and how a client dials it. */
async function serve(t: TestContext, certifiedFor: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'channel-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const { cert, key } = authority.issue('server', 'localhost', certifiedFor);
  const pair = { cert_chain: readFileSync(cert), private_key: readFileSync(key) };
  const server = new Server();
  t.after(() => server.forceShutdown());
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('[::]:0', ServerCredentials.createSsl(null, [pair]), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  const authorities = readFileSync(authority.file, 'utf8');
  return async (host: string, serverName?: string): Promise<string> => {
    const tls = { authorities, ...(serverName !== undefined && { serverName }) };
    const channel = new MemberChannel(`https://${host}:${port}`, () => tls);
    const { client, done } = channel.forCall();
    const same = (bytes: Buffer): Buffer => bytes;
    const deadline = { deadline: Date.now() + 20_000 };
    const answer = await new Promise<string>((resolve) => {
      client.makeUnaryRequest('/a/b', same, same, Buffer.alloc(0), deadline, (error) =>
        resolve(error?.message ?? ''),
      );
    });
    done();
    channel.close();
    return answer;
  };
}

const met = /UNIMPLEMENTED/;

test('a certificate must cover the dialed host; its common name does not count', async (t) => {
  const dialNamed = await serve(t, ['localhost']);
  assert.match(await dialNamed('localhost'), met);
  assert.match(await dialNamed('127.0.0.1'), /cannot validate certificate for 127\.0\.0\.1/);
  assert.match(await dialNamed('[::1]'), /cannot validate certificate for ::1/);

  const dialAddressed = await serve(t, ['127.0.0.1', '::1']);
  assert.match(await dialAddressed('127.0.0.1'), met);
  assert.match(await dialAddressed('[::1]'), met);
  assert.match(await dialAddressed('localhost'), /but wanted to match localhost/);
});

test('an expected server name is verified instead of the address', async (t) => {
  const dial = await serve(t, ['main-0.example']);
  assert.match(await dial('127.0.0.1', 'main-0.example'), met);
  assert.match(await dial('127.0.0.1', 'main-1.example'), /, not main-1\.example/);
});
