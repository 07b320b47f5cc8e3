import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type sendUnaryData,
  status,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { freePort } from '../../test/support/network/ports.ts';
import { until } from '../../test/support/until.ts';
import { methods } from '../proto/generated/descriptors.ts';
import {
  decodeWatchRequest,
  encodeRangeResponse,
  encodeWatchResponse,
  type WatchRequest,
  type WatchResponseInit,
} from '../proto/generated/etcdserverpb.ts';
import { CallError } from './call-error.ts';
import { Connection } from './connection.ts';
import { Watcher, type WatchUpdate } from './watcher.ts';

const refusal = { code: status.UNAVAILABLE, details: 'etcdserver: no leader' };

type Stream = ServerDuplexStream<WatchRequest, WatchResponseInit>;

/** A fake server that counts calls and fails the first with "no leader". */
async function startEtcd(t: TestContext, onWatch: (stream: Stream) => void = () => {}) {
  const server = new Server();
  const same = (bytes: Buffer): Buffer => bytes;
  const calls: string[] = [];
  for (const name of ['Range', 'Put']) {
    const answer = (_call: unknown, done: sendUnaryData<Buffer>): void => {
      calls.push(name);
      if (calls.length === 1) done(refusal);
      else done(null, Buffer.from(encodeRangeResponse({ count: 1 })));
    };
    server.register(`/etcdserverpb.KV/${name}`, answer as UntypedHandleCall, same, same, 'unary');
  }
  server.register(
    '/etcdserverpb.Watch/Watch',
    onWatch as UntypedHandleCall,
    (response: WatchResponseInit) => Buffer.from(encodeWatchResponse(response)),
    decodeWatchRequest,
    'bidi',
  );
  const port = await new Promise<number>((resolve, reject) => {
    const insecure = ServerCredentials.createInsecure();
    server.bindAsync('127.0.0.1:0', insecure, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  t.after(() => server.forceShutdown());
  return { endpoint: `127.0.0.1:${port}`, calls };
}

function connect(t: TestContext, ...endpoints: readonly string[]): Connection {
  const connection = new Connection({
    endpoints,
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
  return connection;
}

const soon = (): number => Date.now() + 60_000;

test('a read is retried after "no leader", but a write is not', async (t) => {
  const reading = await startEtcd(t);
  await connect(t, reading.endpoint).call(methods.KV.Range, {}, soon());
  assert.deepEqual(reading.calls, ['Range', 'Range']);
  const writing = await startEtcd(t);
  const written = connect(t, writing.endpoint).call(methods.KV.Put, {}, soon());
  await assert.rejects(written, /^CallError: etcdserver: no leader$/);
  assert.deepEqual(writing.calls, ['Put']);
});

test('an endpoint that refuses connections is skipped', async (t) => {
  const { endpoint } = await startEtcd(t);
  const nowhere = `127.0.0.1:${await freePort()}`;
  const answer = await connect(t, nowhere, endpoint).call(methods.KV.Range, {}, soon());
  assert.equal(answer.count, 1);
});

test('the error gives the reason when no endpoint is reachable', async (t) => {
  const nowhere = `127.0.0.1:${await freePort()}`;
  const called = connect(t, nowhere).call(methods.KV.Range, {}, Date.now() + 500);
  await assert.rejects(called, (error: unknown) => {
    assert.ok(error instanceof CallError);
    assert.equal(error.message, 'context deadline exceeded');
    assert.equal(error.hint, `${nowhere}: connect ECONNREFUSED ${nowhere}`);
    return true;
  });
});

test('a request that is too large is not sent', async (t) => {
  const { endpoint, calls } = await startEtcd(t);
  const value = Buffer.alloc(200);
  const called = connect(t, endpoint).call(methods.KV.Put, { value }, soon());
  const words =
    /code = ResourceExhausted desc = trying to send message larger than max \(\d+ vs. 100\)/;
  await assert.rejects(called, words);
  assert.deepEqual(calls, []);
});

test('a watch resumes after its last event when the stream breaks', async (t) => {
  const asked: number[] = [];
  const header = { revision: 9 };
  const { endpoint } = await startEtcd(t, (stream) => {
    stream.on('data', ({ createRequest }: WatchRequest) => {
      asked.push(createRequest?.startRevision ?? -1);
      stream.write({ header, watchId: 4n, created: true });
      const modRevision = asked.length === 1 ? 7 : 8;
      stream.write({ header, watchId: 4n, events: [{ kv: { modRevision } }] });
      if (asked.length === 1) stream.emit('error', { code: status.UNAVAILABLE, details: 'gone' });
    });
  });
  const seen: number[] = [];
  const watcher = new Watcher(connect(t, endpoint));
  t.after(() => watcher.close());
  await watcher.watch({ startRevision: 5 }, (news) => {
    if (news.kind !== 'response') throw new Error(news.kind);
    for (const { kv } of news.response.events) seen.push(kv?.modRevision ?? -1);
  });
  await until('both changes are seen', () => seen.length >= 2);
  assert.deepEqual(seen, [7, 8]);
  assert.deepEqual(asked, [5, 8]);
});

test('a running watch that the server cancels ends with the reason', async (t) => {
  const cancelReason = 'etcdserver: permission denied';
  const { endpoint } = await startEtcd(t, (stream) => {
    stream.once('data', () => {
      stream.write({ watchId: 1n, created: true });
      stream.write({ watchId: 1n, canceled: true, cancelReason });
    });
  });
  const watcher = new Watcher(connect(t, endpoint));
  t.after(() => watcher.close());
  const ended = Promise.withResolvers<WatchUpdate>();
  await watcher.watch({}, ended.resolve);
  assert.deepEqual(await ended.promise, { kind: 'lost', reason: new Error(cancelReason) });
});
