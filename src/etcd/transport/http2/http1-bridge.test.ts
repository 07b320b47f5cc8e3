import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { createServer } from '../../../base/node-http.ts';
import { limits } from '../../config/limits.ts';
import { bridgeToHttp1 } from './http1-bridge.ts';
import type { Http2Stream } from './stream.ts';

/** A stream whose request is refused before its body has come. */
async function refused() {
  const { promise: answered, resolve } = Promise.withResolvers<void>();
  const sent: string[] = [];
  const stream = {
    queuedBytes: 0,
    sendHeaders: ({ fields }: { fields: readonly string[] }) => sent.push(fields[1] ?? ''),
    sendData: (_prefix: unknown, _bytes: number, chunk: Buffer) => {
      sent.push(chunk.toString());
      resolve();
    },
    sendTrailers: () => sent.push('end'),
    reset: () => sent.push('reset'),
    giveBack: () => {},
  };
  const server = createServer({}, (_request, response) => void response.writeHead(405).end('no'));
  const clock = new ManualClock();
  const request = { method: 'POST', path: '/', authority: 'a', scheme: 'https', fields: [] };
  const reader = bridgeToHttp1(
    stream as unknown as Http2Stream,
    request as unknown as Parameters<typeof bridgeToHttp1>[1],
    (socket) => void server.emit('connection', socket),
    clock,
  );
  await answered;
  while (clock.timerCount === 0) await turns(1);
  assert.deepEqual(sent, ['405', 'no']);
  return { reader, sent, clock };
}

test('the answer of a refused request ends when the request has: no reset breaks it off', async () => {
  const { reader, sent } = await refused();
  reader.data(Buffer.from('abc'), 0, 3, false);
  await turns(1);
  assert.deepEqual(sent, ['405', 'no']);
  reader.data(Buffer.from('abc'), 0, 3, true);
  await turns(1);
  assert.deepEqual(sent, ['405', 'no', 'end']);
});

test('the answer ends by itself when the request does not', async () => {
  const { sent, clock } = await refused();
  clock.advance(limits.lateBodyMs);
  await turns(1);
  assert.deepEqual(sent, ['405', 'no', 'end']);
});
