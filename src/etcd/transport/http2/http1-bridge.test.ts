import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { createServer } from '../../../base/system/node-http.ts';
import { limits } from '../../config/limits.ts';
import { ErrorCode } from './errors.ts';
import { bridgeToHttp1 } from './http1-bridge.ts';
import type { Http2Stream } from './stream.ts';

/** A stream whose response has begun before the body of its request has come. */
async function bridged(respond: (response: ServerResponse) => unknown) {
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
    report: (reason: string) => sent.push(reason),
    giveBack: () => {},
  };
  const server = createServer({}, (_request, response) => void respond(response));
  const served = once(server, 'request');
  const clock = new ManualClock();
  const request = { method: 'POST', path: '/', authority: 'a', scheme: 'https', fields: [] };
  const reader = bridgeToHttp1(
    stream as unknown as Http2Stream,
    request as unknown as Parameters<typeof bridgeToHttp1>[1],
    (socket) => void server.emit('connection', socket),
    clock,
  );
  await answered;
  return { reader, sent, clock, response: (await served)[1] as ServerResponse };
}

async function refused() {
  const { reader, sent, clock } = await bridged((response) => response.writeHead(405).end('no'));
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
  assert.deepEqual(sent, ['405', 'no', 'late-body', 'end']);
});

test('the response closes when the client resets its stream', async () => {
  const { reader, response } = await bridged((begun) => begun.write('event'));
  reader.data(Buffer.alloc(0), 0, 0, true);
  await turns();
  reader.aborted(ErrorCode.cancel);
  await turns();
  assert.ok(response.destroyed);
});

test('the stream is reset when the member cuts its response off', async () => {
  const { sent, response } = await bridged((begun) => begun.write('event'));
  response.destroy();
  await turns();
  assert.deepEqual(sent, ['200', 'event', 'reset']);
});
