import assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { limits } from '../../config/limits.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import { unshared } from '../../scheduling/sharing.ts';
import { JsonWriter } from './json-writer.ts';

/** A client that takes one chunk whenever the test calls `read`. */
function setUp() {
  const got: string[] = [];
  let take = (): void => {};
  const response = new Writable({
    decodeStrings: false,
    write: (text: string, _encoding, done) => {
      got.push(text.trimEnd());
      take = done;
    },
  });
  const sharing = unshared();
  const writer = new JsonWriter(response, sharing, unrefusableJob('test'));
  const made: string[] = [];
  function* chunks(): Iterator<string> {
    for (const text of ['a', 'b', 'c']) {
      made.push(text);
      yield text.padEnd(limits.jsonChunkLength);
    }
  }
  writer.writeChunks(1_000_000, chunks());
  const read = async (): Promise<void> => {
    await turns();
    take();
    await turns();
  };
  return { writer, response, memory: sharing.memory, got, made, read };
}

test('JSON is made only as the client reads it, and later messages keep their order', async () => {
  const { writer, memory, got, made, read } = setUp();
  writer.write(1, () => 'd');
  void writer.end('e');
  await turns();
  assert.deepEqual([made, writer.hasRoom, memory.heldBytes > 1_000_000], [['a'], false, true]);
  for (let i = 0; i < 5; i += 1) await read();
  assert.deepEqual([got.join(''), memory.heldBytes], ['abcde', 0]);
});

test('only an unread response is stalled; a shed one stops and does not look complete', async () => {
  const { writer, response, memory, made, read } = setUp();
  const ended = writer.end();
  writer.stalledBytes();
  await read();
  assert.equal(writer.stalledBytes(), 0);
  assert.equal(writer.stalledBytes(), memory.heldBytes);
  writer.shed();
  await ended;
  assert.deepEqual([made, response.writableEnded, memory.heldBytes], [['a', 'b'], false, 0]);
});
