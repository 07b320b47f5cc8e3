/** Clients that come close to a limit are served. One step further, the true reason is reported. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { ended } from '../../../test/support/member/ended.ts';
import { until } from '../../../test/support/until.ts';
import { silentLog } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import { unshared } from '../scheduling/sharing.ts';
import { clientOf } from '../telemetry/calls/client.ts';
import { Endings } from '../telemetry/calls/endings.ts';
import { ConnectionLimit } from './connection-limit.ts';
import { PREFACE } from './http2/frames.ts';
import { PortMux } from './port-mux.ts';

/** A plain HTTP/1 port that answers any request with `served`. */
async function port(t: TestContext, hasRoom = true) {
  const clock = new ManualClock();
  const endings = new Endings();
  const accepted: Socket[] = [];
  const mux = await PortMux.listen(
    { kind: 'tcp', host: '127.0.0.1', port: 0 },
    { http1: (socket) => void socket.on('data', () => socket.write('served')), endings },
    { kind: 'plain' },
    (socket) => accepted.push(socket) > 0 && hasRoom,
    clock,
  );
  t.after(() => mux.close());
  const open = async () => {
    const at = accepted.length;
    const socket = connect(mux.port, '127.0.0.1').on('error', () => {});
    const answer = new Promise((resolve) => {
      socket.once('data', (chunk) => resolve(String(chunk))).once('close', () => resolve('closed'));
    });
    const serverSide = await until('it is accepted', () => accepted[at]);
    return {
      socket,
      serverSide,
      ask: (bytes: string | Uint8Array) => (socket.write(bytes), answer),
    };
  };
  return { clock, endings, open };
}

/** A socket that only has an address. */
function socketFrom(remoteAddress: string, remotePort: number): Socket {
  return Object.defineProperties(new Socket(), {
    remoteAddress: { value: remoteAddress },
    remotePort: { value: remotePort },
  });
}

test('a pooled connection may wait for almost five minutes before its first request', async (t) => {
  const { clock, endings, open } = await port(t);
  const [pooled, silent] = [await open(), await open()];
  clock.advance(limits.firstBytesTimeoutMs - 1);
  assert.equal(await pooled.ask('GET / HTTP/1.1'), 'served');
  clock.advance(1);
  await once(silent.socket, 'close');
  assert.deepEqual(ended(endings), { 'silent-connection': 1 });
});

test('an HTTP/1 port serves a request that begins like the preface of HTTP/2', async (t) => {
  const { endings, open } = await port(t);
  const client = await open();
  client.socket.write('P');
  await until('the first byte is read', () => client.serverSide.bytesRead === 1);
  assert.equal(await client.ask('OST / HTTP/1.1'), 'served');
  assert.deepEqual(ended(endings), {});
  for (const start of [PREFACE, Uint8Array.of(0x16, 3, 1)])
    assert.equal(await (await open()).ask(start), 'closed');
  assert.deepEqual(ended(endings), { 'wrong-protocol': 2 });
});

test('over the limit of connections, a slow probe is still served', async (t) => {
  const { clock, endings, open } = await port(t, false);
  const probe = await open();
  clock.advance(1_999);
  assert.equal(await probe.ask('GET /readyz HTTP/1.1'), 'served');
  assert.deepEqual(ended(endings), {});
  assert.equal(await (await open()).ask(PREFACE), 'closed');
  assert.deepEqual(ended(endings), { 'connection-limit': 1 });
});

test('a client that resets its connection is not taken for a vanished host', async (t) => {
  const { endings, open } = await port(t);
  const [resetting, vanished] = [await open(), await open()];
  resetting.socket.resetAndDestroy();
  await until('the reset has come', () => resetting.serverSide.destroyed);
  assert.deepEqual(ended(endings), {});
  vanished.serverSide.destroy(Object.assign(new Error('read ETIMEDOUT'), { code: 'ETIMEDOUT' }));
  await turns();
  assert.deepEqual(ended(endings), { 'host-vanished': 1 });
});

test('an address with less than four times the connections of a new client keeps them all', () => {
  for (const held of [7, 8]) {
    const sharing = unshared();
    const limit = new ConnectionLimit(held + 1, sharing, silentLog);
    const sockets = Array.from({ length: held }, (_, at) => socketFrom('192.0.2.1', at));
    for (const socket of [...sockets, socketFrom('192.0.2.2', 1)])
      assert.ok(limit.admit(socket, 'client', false));
    const isDisplaced = held === 8;
    assert.equal(limit.admit(socketFrom('192.0.2.2', 2), 'client', false), isDisplaced);
    assert.equal(sockets.filter(({ destroyed }) => destroyed).length, Number(isDisplaced));
    assert.deepEqual(ended(sharing.endings), isDisplaced ? { 'connection-displaced': 1 } : {});
  }
});

test('slow readers may fill the memory for responses to its last byte', async () => {
  const sharing = unshared({ capacityBytes: 1_000_000 });
  const limit = new ConnectionLimit(100, sharing, silentLog);
  const readers = [1, 2, 3, 4].map((host) => {
    const socket = socketFrom(`192.0.2.${host}`, 1);
    limit.admit(socket, 'client', false);
    const backlog = { stalledBytes: () => 0, shed: () => {} };
    const unread = sharing.memory.backlog(clientOf('', `192.0.2.${host}:1`), backlog);
    unread.set(250_000);
    return { socket, unread };
  });
  const closed = async () => (await turns(), readers.map(({ socket }) => socket.destroyed));
  assert.deepEqual(await closed(), [false, false, false, false]);
  readers[2]?.unread.set(250_001);
  assert.deepEqual(await closed(), [false, false, true, false]);
  assert.deepEqual(ended(sharing.endings), { 'memory-exhausted': 1 });
});
