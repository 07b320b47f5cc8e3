import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { Writable } from 'node:stream';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { message } from '../../../../test/support/network/peer-member.ts';
import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { MessageStreamDecoder, MessageStreamEncoder } from './message-stream.ts';
import { StreamWriter } from './stream-writer.ts';
import { linkTickMs } from './transport.ts';

/** A writer on a socket that, like a real one, reports only a write that has left whole. */
function setUp() {
  const arrived: Message[] = [];
  const broken: string[] = [];
  const decoder = new MessageStreamDecoder();
  let pending: { bytes: Buffer; leftBytes: number; done: () => void } | undefined;
  const socket = new Writable({
    writev: (chunks, done) => {
      const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer));
      pending = { bytes, leftBytes: bytes.length, done };
    },
  });
  const writer = new StreamWriter(() => new MessageStreamEncoder(), {
    broken: (error) => broken.push(String(error)),
    sentBytes: () => {},
  });
  writer.attach(socket as ServerResponse);
  const carry = async (bytes: number): Promise<void> => {
    for (let left = bytes; pending !== undefined; await turns(1)) {
      const write = pending;
      write.leftBytes -= left;
      if (write.leftBytes > 0) return;
      left = -write.leftBytes;
      pending = undefined;
      decoder.push(write.bytes, (one) => arrived.push(one));
      write.done();
    }
  };
  const pass = async (seconds: number, mbit: number, peer: 'heard' | 'silent'): Promise<void> => {
    for (let ms = 0; ms < seconds * 1_000; ms += linkTickMs) {
      await carry(mbit * 125 * linkTickMs);
      writer.tick(peer === 'heard');
    }
    await turns(1);
  };
  const send = (...messages: readonly Message[]): boolean[] => {
    const taken = messages.map((one) => writer.send(one));
    writer.flush();
    return taken;
  };
  return { writer, arrived, broken, pass, send };
}

function append(index: number, bytes: number, term = 1): Message {
  const entries = bytes === 0 ? [] : [{ data: new Uint8Array(bytes) }];
  return message({ type: MessageType.MsgApp, from: 1n, to: 2n, term, index, entries });
}

test('a stream with a backlog of a minute stays open while its bytes move', async () => {
  const { arrived, broken, pass, send } = setUp();
  send(append(0, 1e6), append(1, 12e6), append(2, 1e6));
  await pass(60, 2, 'silent');
  assert.deepEqual(broken, []);
  assert.deepEqual(
    arrived.map(({ entries }) => entries[0]?.data.length),
    [1e6, 12e6, 1e6],
  );
});

test('a stream that takes no bytes is ended after 5 s, and does not blame the peer', async () => {
  const { broken, pass, send } = setUp();
  send(append(0, 1e6));
  await pass(4.9, 0, 'silent');
  assert.deepEqual(broken, []);
  await pass(1, 0, 'silent');
  assert.deepEqual(broken, ['LocalCloseError: no bytes could be sent for 5s']);
});

test('a peer that is heard gets the time to empty a full socket buffer, and no more', async () => {
  const { broken, pass, send } = setUp();
  send(append(0, 1e6));
  await pass(35, 0, 'heard');
  assert.deepEqual(broken, []);
  await pass(5, 0, 'heard');
  assert.deepEqual(broken, ['LocalCloseError: no bytes could be sent for 38s']);
});

test('the empty appends of many heartbeats do not fill the queue behind a backlog', async () => {
  const { arrived, pass, send } = setUp();
  send(append(0, 1e6));
  for (let commit = 1; commit <= 5_000; commit += 1) {
    assert.deepEqual(send({ ...append(1, 0), commit }), [true]);
  }
  await pass(1, 100, 'heard');
  assert.deepEqual(
    arrived.map(({ commit }) => commit),
    [0, 5_000],
  );
});

test('waiting appends of an ended term are dropped, and a waiting proposal is not', async () => {
  const { writer, arrived, pass, send } = setUp();
  send(append(0, 1e6));
  send(append(1, 1e6), { ...append(2, 10, 0), type: MessageType.MsgProp }, append(3, 10, 2));
  writer.dropAppendsBefore(2);
  await pass(1, 100, 'heard');
  assert.deepEqual(
    arrived.map(({ index }) => index),
    [0, 2, 3],
  );
});
