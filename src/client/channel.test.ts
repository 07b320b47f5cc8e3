import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { type ServerDuplexStream, type sendUnaryData, status } from '@grpc/grpc-js';
import { ManualClock, turns } from '../../test/support/manual-clock.ts';
import { serveGrpc } from '../../test/support/network/fake-grpc.ts';
import { until } from '../../test/support/until.ts';
import { handshakeMs } from '../base/net/channel-sockets.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { encodeSnapshotResponse } from '../proto/generated/etcdserverpb.ts';
import { busyBytesMin, Channel, windowBytes } from './channel.ts';

const keepAlive = { keepAliveMs: 10_000, keepAliveTimeoutMs: 6_000 };
const snapshotBytes = 3 * windowBytes;

/** A channel behind a link that can hold the server's bytes back, and pass them on bit by bit. */
async function start(t: TestContext, { isHeld = false } = {}) {
  const seen = { statuses: 0, sockets: [] as Socket[], held: Buffer.alloc(0), isHeld };
  const port = await serveGrpc(t, {
    [methods.Maintenance.Status.path]: (_: unknown, done: sendUnaryData<Uint8Array>) => {
      seen.statuses += 1;
      done(null, new Uint8Array());
    },
    [methods.Maintenance.HashKV.path]: (_call: unknown, _done: unknown) => {},
    [methods.Maintenance.Snapshot.path]: (stream: ServerDuplexStream<unknown, Uint8Array>) => {
      stream.write(encodeSnapshotResponse({ blob: Buffer.alloc(snapshotBytes) }));
    },
  });
  const link = createServer({ allowHalfOpen: true }, (near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) {
      socket.on('error', () => {});
      t.after(() => socket.destroy());
    }
    seen.sockets.push(near);
    near.pipe(far);
    far.on('data', (bytes: Buffer) => {
      if (seen.isHeld) seen.held = Buffer.concat([seen.held, bytes]);
      else near.write(bytes);
    });
  });
  await once(link.listen(0, '127.0.0.1'), 'listening');
  t.after(() => link.close());
  const clock = new ManualClock();
  const target = `127.0.0.1:${(link.address() as AddressInfo).port}`;
  const options = { 'grpc.initial_reconnect_backoff_ms': 1, 'grpc.max_receive_message_length': -1 };
  const channel = new Channel({ target, tls: undefined }, options, { ...keepAlive, clock });
  t.after(() => channel.close());
  /** Lets `bytes` arrive, and then a second pass. */
  const pass = async (bytes: number): Promise<void> => {
    await until('the server has sent enough', () => seen.held.length >= bytes);
    const total = channel.receivedBytes + bytes;
    seen.sockets[0]?.write(seen.held.subarray(0, bytes));
    seen.held = seen.held.subarray(bytes);
    await until('the bytes have arrived', () => channel.receivedBytes >= total);
    clock.advance(1_000);
    await turns();
  };
  const ask = (deadline = Infinity) => channel.call(methods.Maintenance.Status, {}, { deadline });
  /** Opens a snapshot whose bytes are held. `ended` is its status. */
  const download = async () => {
    await ask();
    seen.isHeld = true;
    const stream = channel.serverStream(methods.Maintenance.Snapshot, {}, {}).on('error', () => {});
    stream.resume();
    await until('the window is nearly full', () => seen.held.length >= windowBytes - 65_536);
    return { ended: new Promise((resolve) => stream.on('status', ({ code }) => resolve(code))) };
  };
  return { seen, clock, channel, pass, ask, download };
}

test('a connection without a first frame is given up, and the next one is used', async (t) => {
  const { seen, clock, channel } = await start(t, { isHeld: true });
  const connected = channel.connected(Infinity);
  await until('the client has spoken', () => (seen.sockets[0]?.bytesRead ?? 0) > 0);
  await until('the server has answered', () => seen.held.length > 0);
  seen.isHeld = false;
  clock.advance(handshakeMs);
  assert.equal(await connected, undefined);
  assert.ok(seen.sockets.length > 1);
});

test('an idle connection outlasts the limits of the handshake and of pings', async (t) => {
  const { seen, clock, ask } = await start(t);
  await ask();
  clock.advance(10 * handshakeMs);
  await turns();
  await ask();
  assert.equal(seen.sockets.length, 1);
});

test('a connection lives while bytes arrive, and is dropped once it is silent', async (t) => {
  const { clock, pass, download } = await start(t);
  const { ended } = await download();
  for (let second = 0; second < 20; second += 1) await pass(1);
  assert.equal(await Promise.race([ended, turns()]), undefined);
  clock.advance(keepAlive.keepAliveMs + keepAlive.keepAliveTimeoutMs);
  assert.equal(await ended, status.UNAVAILABLE);
});

test("an answer behind a stream's data is not late", async (t) => {
  const { seen, clock, pass, ask, download } = await start(t);
  await download();
  const answered = ask(clock.wallMs() + 2_000);
  await until('the server has answered', () => seen.statuses === 2);
  for (let second = 0; second < 10; second += 1) await pass(busyBytesMin);
  seen.isHeld = false;
  seen.sockets[0]?.write(seen.held);
  await answered;
});

for (const [what, bytes, seconds] of [
  ['at its deadline if the stream only trickles', 100, 2],
  ['once a whole window has arrived after its deadline', windowBytes / 4, 8],
] as const) {
  test(`a call without an answer fails ${what}`, async (t) => {
    const { clock, channel, pass, download } = await start(t);
    await download();
    const options = { deadline: clock.wallMs() + 2_000 };
    const failed = channel.call(methods.Maintenance.HashKV, {}, options).catch(({ code }) => code);
    for (let second = 0; second < seconds; second += 1) await pass(bytes);
    assert.equal(await Promise.race([failed, turns()]), status.DEADLINE_EXCEEDED);
  });
}

test('a closed channel ends its streams, although the server does not answer', async (t) => {
  const { clock, channel, download } = await start(t);
  const { ended } = await download();
  channel.close();
  clock.advance(1_000);
  assert.equal(await ended, status.UNAVAILABLE);
});
