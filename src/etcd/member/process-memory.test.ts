import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import {
  collectAfterGrowth,
  collectUnderPressure,
  collectYoungBuffers,
  growYoungUnderLoad,
  NodeMemory,
  type ProcessMemory,
  releaseWhenIdle,
  slowWhenIdle,
  trimAfterGrowth,
} from './process-memory.ts';

const MIB = 1024 * 1024;

function fakeProcess() {
  const now = { anonymous: 200, heap: 20, buffers: 10, allocated: 0, activeMs: 0 };
  const calls: string[] = [];
  const memory: ProcessMemory = {
    anonymousBytes: () => now.anonymous * MIB,
    heapBytes: () => now.heap * MIB,
    oldBytes: () => now.heap * MIB,
    allocatedBytes: () => now.allocated * MIB,
    letYoungGrow: (mayGrow) => void calls.push(mayGrow ? 'grow' : 'hold'),
    bufferBytes: () => now.buffers * MIB,
    activeMs: () => now.activeMs,
    collect: (mode) => void calls.push(mode),
    collectBeside: (done) => {
      calls.push('beside');
      const stop = clock.every(600, () => {
        stop();
        done();
      });
    },
    trim: () => void calls.push('trim'),
  };
  const clock = new ManualClock();
  const callsWithin = (seconds: number): string[] => {
    clock.advance(seconds * 1_000);
    return calls.splice(0);
  };
  return { now, memory, clock, callsWithin };
}

test('memory is released once after a load, and never during it', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  releaseWhenIdle(memory, clock);
  const stopLoad = clock.every(1_000, () => (now.activeMs += 100));
  assert.deepEqual(callsWithin(60), []);
  stopLoad();
  assert.deepEqual(callsWithin(60), ['shrink', 'trim']);
  now.anonymous += 10;
  assert.deepEqual(callsWithin(60), []);
  now.anonymous += 20;
  assert.deepEqual(callsWithin(60), ['shrink', 'trim']);
});

test('the young generation may grow only while a heavy load lasts', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  let mibPerSecond = 10;
  clock.every(10, () => (now.allocated += mibPerSecond / 100));
  growYoungUnderLoad(memory, clock);
  const callsAt = (rate: number, seconds: number): string[] => {
    mibPerSecond = rate;
    return callsWithin(seconds);
  };
  assert.deepEqual(callsAt(10, 60), ['hold', 'shrink']);
  assert.deepEqual([...callsAt(200, 2), ...callsAt(10, 60)], []);
  assert.deepEqual(callsAt(200, 60), ['grow']);
  assert.deepEqual(callsAt(10, 60), ['hold']);
});

test('growing buffers are collected young, and watched closely only while they grow', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  collectYoungBuffers(memory, clock);
  now.buffers += 3;
  assert.deepEqual(callsWithin(1), []);
  now.buffers += 3;
  assert.deepEqual(callsWithin(0.1), ['young']);
  now.buffers += 5;
  assert.deepEqual(callsWithin(0.01), ['young']);
  assert.deepEqual(callsWithin(1), [], 'buffers that stay alive are not collected again');
  now.buffers += 5;
  assert.deepEqual(callsWithin(0.01), []);
  assert.deepEqual(callsWithin(0.1), ['young']);
});

test('buffers that grow along with the heap are left to its own collections', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  collectYoungBuffers(memory, clock);
  now.buffers += 7;
  now.heap += 4;
  assert.deepEqual(callsWithin(1), []);
  now.buffers += 8;
  assert.deepEqual(callsWithin(1), ['young']);
});

test('free memory is returned after growth, and not for as long as the size stays', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  trimAfterGrowth(memory, clock);
  assert.deepEqual(callsWithin(10), []);
  now.anonymous += 10;
  assert.deepEqual(callsWithin(10), ['trim', 'trim']);
  assert.deepEqual(callsWithin(60), []);
});

test('a grown heap is collected, at most once in five seconds, and then left alone', async () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  collectAfterGrowth(memory, clock);
  now.buffers += 5;
  assert.deepEqual(callsWithin(10), []);
  now.heap += 9;
  assert.deepEqual(callsWithin(6), ['beside']);
  await turns(2);
  assert.deepEqual(callsWithin(60), ['trim', 'beside']);
  now.heap = 60;
  assert.deepEqual(callsWithin(60), [], 'a large heap is left to V8');
});

test('growth that stays in use costs two collections, however large it is', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  collectAfterGrowth(memory, clock);
  now.buffers += 100;
  assert.deepEqual(callsWithin(120), ['beside', 'beside']);
  now.buffers += 7;
  assert.deepEqual(callsWithin(120), ['beside']);
});

test('checks run once a second while the member is idle', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  const stop = slowWhenIdle(memory, clock).every(100, () => memory.trim());
  callsWithin(1);
  assert.equal(callsWithin(10).length, 10);
  clock.every(100, () => (now.activeMs += 10));
  callsWithin(1);
  assert.equal(callsWithin(10).length, 100);
  stop();
  assert.deepEqual(callsWithin(10), []);
});

test('a real collection beside the event loop ends, and frees old garbage', async () => {
  const memory = new NodeMemory();
  const garbage = [Array.from({ length: 500_000 }, (_, i) => ({ i }))];
  memory.collect('plain');
  const before = memory.oldBytes();
  garbage.pop();
  // Nothing else keeps a test's event loop alive meanwhile.
  const timer = setInterval(() => {}, 10);
  await new Promise<void>((resolve) => memory.collectBeside(resolve));
  clearInterval(timer);
  assert.ok(memory.oldBytes() < before - 8 * MIB);
});

test('an idle member does not pause to collect a large heap', () => {
  const { now, memory, clock, callsWithin } = fakeProcess();
  now.heap = 150;
  releaseWhenIdle(memory, clock);
  assert.deepEqual(callsWithin(60), ['trim']);
});

test('growing buffers force one collection, only in a small container that is half full', () => {
  for (const [limit, anonymous, expected] of [
    [256, 200, ['plain', 'trim']],
    [256, 100, []],
    [512, 500, []],
    [undefined, 500, []],
  ] as const) {
    const { now, memory, clock, callsWithin } = fakeProcess();
    now.anonymous = anonymous;
    collectUnderPressure(memory, clock, limit && limit * MIB);
    assert.deepEqual(callsWithin(1), []);
    now.buffers += 50;
    assert.deepEqual(callsWithin(1), expected);
  }
});
