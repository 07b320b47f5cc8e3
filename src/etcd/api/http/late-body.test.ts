import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { put, receiveBytesMax, withServer } from '../../../../test/support/member/http-harness.ts';
import { encodePutResponse } from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';

const rpcs = [put(() => encodePutResponse({}))];
const head = (bytes: number): string =>
  `POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n\r\n`;

async function statusLine(socket: Socket): Promise<string> {
  socket.resume();
  const [answer] = (await once(socket, 'data')) as [Buffer];
  return answer.toString().split('\r\n', 1)[0] ?? '';
}

test('a client that sends a whole oversized body gets the response and keeps its connection', async () => {
  await withServer({ rpcs, clock: new ManualClock() }, async ({ port }) => {
    const socket = connect(port, '127.0.0.1');
    const body = Buffer.alloc(400 * receiveBytesMax, '{');
    socket.pause();
    socket.write(head(body.length));
    await new Promise((resolve) => socket.write(body, resolve));
    assert.equal(await statusLine(socket), 'HTTP/1.1 429 Too Many Requests');
    socket.write(`${head(2)}{}`);
    assert.equal(await statusLine(socket), 'HTTP/1.1 200 OK');
    socket.destroy();
  });
});

test('a client that never finishes a refused body is disconnected', async () => {
  const clock = new ManualClock();
  await withServer({ rpcs, clock }, async ({ port }) => {
    const socket = connect(port, '127.0.0.1');
    socket.write(`${head(1_000)}x`);
    assert.equal(await statusLine(socket), 'HTTP/1.1 400 Bad Request');
    while (clock.timerCount === 0) await turns(1);
    clock.advance(limits.lateBodyMs);
    await once(socket, 'close');
  });
});
