import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { DistantLink } from './distant-link.ts';

/** Returns a link to this server, and a way to connect over it. */
async function linkTo(t: TestContext, serve: (socket: Socket) => void) {
  const server = createServer((socket) => serve(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const link = new DistantLink({ roundTripMs: 10, bitsPerSecond: 16_000_000 });
  t.after(() => {
    link[Symbol.dispose]();
    server.close();
  });
  const port = await link.leadTo((server.address() as AddressInfo).port);
  return { link, dial: () => connect(port, '127.0.0.1') };
}

async function echoed(socket: Socket, words: string): Promise<string> {
  socket.write(words);
  return String(await once(socket, 'data'));
}

test('connections share one bounded queue, and each gets its bytes in order', async (t) => {
  const sent = randomBytes(150_000);
  const { link, dial } = await linkTo(t, (socket) => socket.end(sent));
  for (const received of await Promise.all([dial(), dial(), dial()].map(buffer)))
    assert.ok(received.equals(sent));
  const { deliveredBytes, underWayBytesMost } = link.takeTraffic();
  assert.equal(deliveredBytes, 3 * sent.length);
  // The queue, half a round trip and two turns take 115 ms.
  assert.ok(underWayBytesMost <= 230_000, `${underWayBytesMost}`);
});

test('a silent link delivers afterwards, and a cut one resets old and new connections', async (t) => {
  const { link, dial } = await linkTo(t, (socket) => socket.pipe(socket));
  const socket = dial();
  assert.equal(await echoed(socket, 'first'), 'first');
  link.fault = 'silent';
  const answer = echoed(socket, 'held');
  link.fault = undefined;
  assert.equal(await answer, 'held');
  link.fault = 'cut';
  await once(socket.resume(), 'close');
  await assert.rejects(echoed(dial(), 'refused'), /ECONNRESET|EPIPE/);
});

test('a connection of a forgetful link stays open and dead, while a new one works', async (t) => {
  const { link, dial } = await linkTo(t, (socket) => socket.pipe(socket));
  const old = dial();
  await echoed(old, 'first');
  link.fault = 'forgetful';
  link.fault = undefined;
  old.write('lost');
  assert.equal(await echoed(dial(), 'second'), 'second');
  assert.deepEqual([old.bytesRead, old.closed], ['first'.length, false]);
});
