import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { CertificateAuthority } from '../../../test/support/network/certificates.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { MemberChannel } from './member-channel.ts';

/** The port of a server on both loopback addresses, and how a client dials it. */
async function serve(t: TestContext, certifiedFor: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'channel-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const ca = new CertificateAuthority(folder);
  const { cert, key } = ca.issue('server', 'localhost', certifiedFor);
  const pair = { cert_chain: readFileSync(cert), private_key: readFileSync(key) };
  const server = new Server();
  t.after(() => server.forceShutdown());
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('[::]:0', ServerCredentials.createSsl(null, [pair]), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  const caBundle = readFileSync(ca.file, 'utf8');
  return async (host: string, serverName?: string): Promise<string> => {
    const tls = { caBundle, ...(serverName !== undefined && { serverName }) };
    const channel = new MemberChannel(`https://${host}:${port}`, () => tls);
    const { channel: open, done } = channel.forCall();
    const answer = await open
      .call(methods.Maintenance.Status, {}, { deadline: Date.now() + 20_000 })
      .then(() => '', messageOf);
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

test("pings go out only while a call is open, and not within etcd's 5 s", async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  let pings = 0;
  const server = createServer().listen(0, '127.0.0.1');
  server.on('session', (session) => session.on('ping', () => (pings += 1)));
  server.on('stream', (stream: ServerHttp2Stream, { ':path': path }) => {
    stream.on('error', () => {});
    if (path === methods.Failover.Observe.path) return;
    stream.respond({ 'content-type': 'application/grpc', 'grpc-status': 12 }, { endStream: true });
  });
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const member = new MemberChannel(`http://127.0.0.1:${port}`, () => undefined);
  t.after(() => {
    member.close();
    server.close();
  });
  const { channel } = member.forCall();
  // The server sees a ping before a call that follows it.
  const pingsAfter = async (ms: number): Promise<number> => {
    t.mock.timers.tick(ms);
    await assert.rejects(channel.call(methods.Maintenance.Status, {}, {}), met);
    return pings;
  };

  const stream = channel.serverStream(methods.Failover.Observe, {}, {}).on('error', () => {});
  const [{ session }] = (await once(server, 'stream')) as [ServerHttp2Stream];
  assert.equal(await pingsAfter(5_000), 0);
  assert.equal(await pingsAfter(5_000), 1);
  assert.equal(await pingsAfter(5_000), 1);

  stream.cancel();
  await pingsAfter(0);
  t.mock.timers.tick(60_000);
  await new Promise((resolve) => session?.ping(resolve));
  assert.equal(pings, 1);
});
