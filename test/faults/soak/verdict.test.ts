/** The soak notices what it is there for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import { decodeEvent, type Event, encodeEvent } from '../../../src/proto/generated/mvccpb.ts';
import { Informer } from './informer.ts';
import { judgeLevels, type Sample } from './levels.ts';
import { counterKey, withEvent } from './writer.ts';

function risingIn(change: (minute: number) => Partial<Sample>): readonly string[] {
  const steady = { changes: 1, cpuMs: 1, latenciesMs: [4], probesMs: [1] };
  const sizes = { memoryMib: 100, descriptors: 50, storeMib: 100, directoryMib: 500 };
  const sample = (_: unknown, minute: number) => ({
    minute,
    ...steady,
    ...sizes,
    ...change(minute),
  });
  return judgeLevels(Array.from({ length: 60 }, sample)).rising;
}

test('a figure that keeps rising fails, and one that rises only at first does not', () => {
  assert.deepEqual(
    risingIn((m) => ({ memoryMib: 50 + 10 * Math.min(m, 20) })),
    [],
  );
  assert.deepEqual(
    risingIn((m) => ({ memoryMib: 100 + 1.5 * m })),
    ['memory MiB'],
  );
  assert.deepEqual(
    risingIn((m) => ({ descriptors: 50 + m / 2 })),
    ['descriptors'],
  );
  assert.deepEqual(
    risingIn((m) => ({ storeMib: 100 + 2 * m })),
    ['store MiB'],
  );
  assert.deepEqual(
    risingIn((m) => ({ directoryMib: 20 * m })),
    ['directory MiB'],
  );
});

test('slower writes fail, unless the machine became as much slower', () => {
  assert.deepEqual(
    risingIn((m) => (m < 40 ? {} : { latenciesMs: [20] })),
    ['p10 ms'],
  );
  assert.deepEqual(
    risingIn((m) => (m < 40 ? {} : { latenciesMs: [20], probesMs: [5] })),
    [],
  );
});

/** Puts one key at revision `number`. */
function transaction(number: number, lease = 0n): [Event, Event] {
  const [key, value] = [Buffer.from('key'), Buffer.from(`value ${number}`)];
  const checksum = Buffer.from(String(withEvent(0, key, crc32(value))));
  const put = (kv: object) => decodeEvent(encodeEvent({ kv: { ...kv, modRevision: number } }));
  return [put({ key, value, lease }), put({ key: counterKey, value: checksum, version: number })];
}

test('a watcher notices a missing, repeated or early event', () => {
  const afterFirst = (events: readonly Event[]) => (): void => {
    const informer = new Informer(new Map([[7n, performance.now() + 60_000]]));
    informer.check(transaction(1, 7n));
    informer.check(events);
  };
  const expiry = decodeEvent(
    encodeEvent({ type: 1, kv: { key: Buffer.from('key'), modRevision: 2 } }),
  );
  afterFirst(transaction(2))();
  assert.throws(afterFirst(transaction(3)), /missed a transaction/);
  assert.throws(afterFirst(transaction(2).slice(1)), /wrong events/);
  assert.throws(afterFirst(transaction(1)), /came twice/);
  assert.throws(afterFirst([expiry]), /ended early/);
});
