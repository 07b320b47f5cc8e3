/** A buffer that is returned too early would show one client the data of another. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { FreeBuffers } from '../../src/base/buffers/free-buffers.ts';
import { lentBufferBytes } from '../../src/base/buffers/lent-buffers.ts';
import { base64, equalBytes, utf8Bytes } from '../../src/base/bytes.ts';
import { silentLog } from '../../src/base/log.ts';
import { RunningMember } from '../../src/etcd/member/running-member.ts';
import {
  decodeRangeResponse,
  decodeRangeStreamResponse,
  decodeTxnResponse,
  encodeRangeRequest,
  encodeTxnRequest,
} from '../../src/proto/generated/etcdserverpb.ts';
import { configOf } from '../support/member/parsed-command.ts';
import { freePort } from '../support/network/ports.ts';

/** Twice the cache. A list is more than the kernel buffers for a socket. */
const [keyCount, listed] = [4_000, 600];
const keyAt = (i: number): Uint8Array => utf8Bytes(`${10_000 + i}`);
const valueAt = (i: number): Buffer => Buffer.alloc(1 + ((i * 7_919) % 34_000), `${i} `);
const rangeAt = (i: number, count = listed) => ({ key: keyAt(i), rangeEnd: keyAt(i + count) });

type Manner = { port: number; isTls?: true; isSlow?: true; isGzip?: true; leaves?: true };

/** Reads one chunk in a millisecond. */
function slowed(socket: Duplex): Duplex {
  const slow = new Duplex({
    read: () => {},
    write: (chunk: Buffer, _, done) => void socket.write(chunk, done),
  });
  socket.on('data', (chunk) => {
    slow.push(chunk);
    socket.pause();
    setTimeout(() => socket.resume(), 1);
  });
  socket.on('error', (error) => slow.destroy(error));
  return slow.on('close', () => socket.destroy());
}

/** Returns the messages of one call. Its windows are wide, so that the socket holds it back. */
async function call(how: Manner, method: string, request: Uint8Array): Promise<Buffer[]> {
  const at = { host: '127.0.0.1', port: how.port };
  const tls = { ...at, rejectUnauthorized: false, ALPNProtocols: ['h2'] };
  const socket = how.isTls ? connectTls(tls) : connect(at);
  const session = connectHttp2('http://127.0.0.1', {
    createConnection: () => (how.isSlow ? slowed(socket) : socket),
    settings: { initialWindowSize: 2 ** 30 },
    maxSessionMemory: 100,
  });
  try {
    await once(session, 'connect');
    session.setLocalWindowSize(2 ** 30);
    const stream = session.request({
      ':method': 'POST',
      ':path': `/etcdserverpb.KV/${method}`,
      'content-type': 'application/grpc',
      'grpc-encoding': how.isGzip ? 'gzip' : 'identity',
    });
    const body = Buffer.concat([Buffer.alloc(5), how.isGzip ? gzipSync(request) : request]);
    body[0] = how.isGzip ? 1 : 0;
    body.writeUInt32BE(body.length - 5, 1);
    stream.end(body);
    if (!how.leaves) return messagesIn(await buffer(stream));
    await once(stream, 'data');
    stream.close(8);
    await once(stream, 'close');
    return [];
  } finally {
    session.destroy();
  }
}

function messagesIn(bytes: Buffer): Buffer[] {
  if (bytes.length === 0) return [];
  const end = 5 + bytes.readUInt32BE(1);
  return [bytes.subarray(5, end), ...messagesIn(bytes.subarray(end))];
}

function check(kvs: readonly { value: Uint8Array }[], first: number, count = listed): void {
  assert.equal(kvs.length, count);
  for (const [i, { value }] of kvs.entries()) assert.ok(equalBytes(value, valueAt(first + i)));
}

/** The member runs in this process, so that the test can reach its buffers. */
async function startFilled(t: TestContext): Promise<{ plain: Manner; tls: Manner }> {
  const [port, tlsPort, peerPort] = [await freePort(), await freePort(), await freePort()];
  const dir = mkdtempSync(`${tmpdir()}/etcdts-lent-`);
  const clients = `http://127.0.0.1:${port},https://127.0.0.1:${tlsPort}`;
  const peers = `http://127.0.0.1:${peerPort}`;
  const config = configOf([
    '--data-dir',
    dir,
    '--auto-tls',
    '--unsafe-no-fsync',
    '--listen-client-urls',
    clients,
    '--advertise-client-urls',
    clients,
    '--listen-peer-urls',
    peers,
    '--initial-advertise-peer-urls',
    peers,
    '--initial-cluster',
    `default=${peers}`,
  ]);
  const member = await RunningMember.start(config, silentLog);
  t.after(() => member.stop('at-once').then(() => rmSync(dir, { recursive: true })));
  await member.serving;
  for (let first = 0; first < keyCount; first += 40) {
    const success = Array.from({ length: 40 }, (_, i) => ({
      requestPut: { key: keyAt(first + i), value: valueAt(first + i) },
    }));
    await call({ port }, 'Txn', encodeTxnRequest({ success }));
  }
  return { plain: { port }, tls: { port: tlsPort, isTls: true } };
}

test('no client gets bytes of a buffer that has been returned', async (t) => {
  const { plain, tls } = await startFilled(t);
  let returned = 0;
  // oxlint-disable-next-line typescript/unbound-method -- It is called with its `this` below.
  const { give } = FreeBuffers.prototype;
  FreeBuffers.prototype.give = function (given) {
    if (given.length === lentBufferBytes) returned++;
    give.call(this, given.fill(0xee));
  };
  const list = async (how: Manner, range: Parameters<typeof encodeRangeRequest>[0]) =>
    (await call(how, 'Range', encodeRangeRequest(range))).flatMap(
      (m) => decodeRangeResponse(m).kvs,
    );
  const json = async (first: number, count: number): Promise<void> => {
    const body = JSON.stringify({ key: base64(keyAt(first)), range_end: 'AA==', limit: count });
    const url = `http://127.0.0.1:${plain.port}/v3/kv/range`;
    const response = await fetch(url, { method: 'POST', body });
    const { kvs } = (await response.json()) as { kvs: { value: string }[] };
    check(
      kvs.map(({ value }) => ({ value: Buffer.from(value, 'base64') })),
      first,
      count,
    );
  };
  // Some cached blocks lie amid the ranges below; then the cache is filled.
  for (const first of [2_200, 2_800, 3_400]) await list(plain, rangeAt(first, 40));
  await list(plain, rangeAt(0, 1_700));
  for (const fast of [plain, tls]) {
    const slow = { ...fast, isSlow: true } as const;
    const before = returned;
    check(await list(slow, rangeAt(2_000)), 2_000);
    assert.ok(returned > before + 10, 'the list has borrowed its buffers');
    const success = [{ requestRange: rangeAt(2_600, 300) }, { requestRange: rangeAt(2_900, 300) }];
    const [txn, pages, sorted, filtered, zipped] = await Promise.all([
      call(slow, 'Txn', encodeTxnRequest({ success })),
      call(slow, 'RangeStream', encodeRangeRequest(rangeAt(3_200))),
      list(slow, { ...rangeAt(3_300), sortOrder: 2 }),
      list(slow, { ...rangeAt(2_700), minModRevision: 1 }),
      list({ ...fast, isGzip: true }, rangeAt(3_400)),
      list({ ...slow, leaves: true }, rangeAt(3_000)),
      json(3_100, 100),
      json(3_900, 20),
    ]);
    const responses = txn.flatMap((message) => decodeTxnResponse(message).responses);
    check(
      responses.flatMap(({ responseRange }) => responseRange?.kvs ?? []),
      2_600,
    );
    check(
      pages.flatMap((page) => decodeRangeStreamResponse(page).rangeResponse?.kvs ?? []),
      3_200,
    );
    check(sorted.reverse(), 3_300);
    check(filtered, 2_700);
    check(zipped, 3_400);
  }
});
