import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import {
  decodeRangeRequest,
  encodeRangeRequest,
  type RangeRequest,
  type RangeRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { keyValuesIn } from './entry-run.ts';
import type { RangeResult, ReadSteps } from './store.ts';

const b = utf8Bytes;
const KEYS = 40;
const VALUE_BYTES = 1_000;
const SLICE_BYTES = 4_000;
const keyOf = (i: number): Uint8Array => b(`key-${String(i).padStart(5, '0')}`);

const everything = { key: b('\0'), rangeEnd: b('\0') };

const rangeRequest = (init: RangeRequestInit): RangeRequest =>
  decodeRangeRequest(encodeRangeRequest(init));

const plain = (result: RangeResult): unknown => ({ ...result, chunks: keyValuesIn(result.chunks) });

class Turns {
  count = 0;
  readonly next = (): Promise<void> => {
    this.count += 1;
    return Promise.resolve();
  };
}

/** Stores values so large that only a few fit in one slice. */
function filled(turns: Turns, answerBytesMax = 1_000_000, keysMax = 1_000): StateMachine {
  const machine = new StateMachine(new MemoryBackend(), {
    listCache: { bytesMax: 10 * KEYS * VALUE_BYTES, blockBytes: 500, keysMin: 3, revisionsMax: 2 },
    readBounds: { keysMax, bytesMax: SLICE_BYTES, answerBytesMax },
    yieldToLoop: turns.next,
  });
  writeAll(machine, 'a');
  return machine;
}

function writeAll(machine: StateMachine, letter: string): void {
  const value = b(letter.repeat(VALUE_BYTES));
  for (let i = 0; i < KEYS; i += 1) machine.apply({ put: { key: keyOf(i), value } });
}

const turnsForAll = (KEYS * VALUE_BYTES) / SLICE_BYTES - 2;

test('a list of few keys with long values takes many turns', async () => {
  const turns = new Turns();
  const machine = filled(turns);
  const request = rangeRequest(everything);
  const list = await machine.state.store.rangeInSlices(request);
  assert.ok(turns.count >= turnsForAll, `${turns.count} turns`);
  assert.deepEqual(plain(list), plain(machine.state.store.range(request)));
});

test('a list of large values is sliced even with a small limit', async () => {
  const turns = new Turns();
  const machine = filled(turns);
  const request = rangeRequest({ ...everything, limit: KEYS / 2 });
  const list = await machine.state.store.rangeInSlices(request);
  assert.ok(turns.count >= turnsForAll / 2 - 1, `${turns.count} turns`);
  assert.deepEqual(plain(list), plain(machine.state.store.range(request)));
});

test('a cached list does not yield until its large values change', async () => {
  const turns = new Turns();
  const machine = filled(turns);
  const request = rangeRequest(everything);
  await machine.state.store.rangeInSlices(request);
  turns.count = 0;
  await machine.state.store.rangeInSlices(request);
  assert.equal(turns.count, 0);
  writeAll(machine, 'b');
  const list = await machine.state.store.rangeInSlices(request);
  assert.ok(turns.count >= turnsForAll, `${turns.count} turns`);
  assert.deepEqual(plain(list), plain(machine.state.store.range(request)));
});

function* severalRanges(requests: readonly RangeRequest[]): ReadSteps<RangeResult[]> {
  const results: RangeResult[] = [];
  for (const request of requests) results.push(yield request);
  return results;
}

test('several ranges share slices and see one state despite changes and compaction', async () => {
  const requests = [
    everything,
    { key: keyOf(1) },
    { ...everything, keysOnly: true },
    { ...everything, countOnly: true },
    { ...everything, sortOrder: 2 },
    { key: keyOf(3), revision: 5 },
    { ...everything, revision: 20 },
  ].map(rangeRequest);
  const turns = new Turns();
  const machine = filled(turns);
  const { store } = machine.state;
  const before = requests.map((request) => plain(store.range(request)));
  // Use a new store, whose cache is empty.
  const other = filled(turns);
  const reading = other.state.store.readInSlices(() => severalRanges(requests));
  other.apply({ deleteRange: everything });
  writeAll(other, 'c');
  const revision = other.state.store.currentRevision;
  await other.apply({ compaction: { revision } }).compaction?.done;
  assert.deepEqual((await reading).map(plain), before);
  assert.ok(turns.count >= 2 * turnsForAll, `${turns.count} turns`);
  // The blocks that the read cached must reflect the latest state.
  const now = other.state.store.range(rangeRequest(everything));
  assert.ok(keyValuesIn(now.chunks).every((kv) => Buffer.from(kv).includes('cccc')));
});

test('single-key reads count against the slice budget, in keys and in bytes', async () => {
  const turnsWith = async (keysMax: number): Promise<number> => {
    const turns = new Turns();
    const machine = filled(turns, 1_000_000, keysMax);
    const requests = Array.from({ length: 10 }, (_, i) => rangeRequest({ key: keyOf(i) }));
    const results = await machine.state.store.readInSlices(() => severalRanges(requests));
    assert.equal(results.length, 10);
    return turns.count;
  };
  assert.equal(await turnsWith(2), 4);
  assert.equal(await turnsWith(1_000), 2, 'four values fill a slice');
});

const tooLarge = {
  code: 8,
  message: /^grpc: trying to send message larger than max \(\d+ vs\. 9000\)$/,
};

test('an oversized response is rejected as soon as it exceeds the limit', async () => {
  const turns = new Turns();
  const { store } = filled(turns, 9_000).state;
  const list = store.rangeInSlices(rangeRequest(everything));
  await assert.rejects(Promise.resolve(list), tooLarge);
  assert.ok(turns.count <= 3, `${turns.count} turns`);
  assert.throws(() => store.range(rangeRequest(everything)), tooLarge);
});

test('a rejected list releases its memory', async () => {
  const { store } = filled(new Turns(), 9_000).state;
  const { memory } = store.sharing;
  const list = store.rangeInSlices(rangeRequest(everything));
  assert.notEqual(memory.heldBytes, 0);
  await assert.rejects(async () => await list, tooLarge);
  assert.equal(memory.heldBytes, 0);
  const short = await store.rangeInSlices(rangeRequest({ ...everything, limit: 6 }));
  assert.equal(short.length, 6);
});

test('sorted entries count against the size limit, and filtered-out ones do not', async () => {
  const { store } = filled(new Turns(), 9_000).state;
  const few = await store.rangeInSlices(rangeRequest({ ...everything, maxModRevision: 5 }));
  assert.equal(few.length, 4);
  const sorted = rangeRequest({ ...everything, sortOrder: 2 });
  await assert.rejects(async () => await store.rangeInSlices(sorted), tooLarge);
});
