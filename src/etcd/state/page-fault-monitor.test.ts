import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { limits } from '../config/limits.ts';
import { PageFaultMonitor } from './page-fault-monitor.ts';

const { sampleMs, faultsMin, blockedMs, keptMs, keptMsPerFault } = limits.pageWaits;
const gib = 2 ** 30;

/** Returns a function that lets time and faults pass on a machine with 1 GiB of free memory. */
function storeOf(bytes: number): (ms: number, faults: number, blockedMs?: number) => boolean {
  const clock = new ManualClock();
  let [faults, blocked] = [1_000, 500];
  const waits = new PageFaultMonitor(clock, {
    faultCount: () => faults,
    blockedMs: () => blocked,
    storeBytes: () => bytes,
    freeMemoryBytes: () => gib,
  });
  return (ms, moreFaults, moreBlocked = 0) => {
    faults += moreFaults;
    blocked += moreBlocked;
    clock.advance(ms);
    return waits.areFrequent;
  };
}

test('a store that the start has read whole is not slow at first', () => {
  assert.equal(storeOf(100_000)(0, 0), false);
});

test('a store that fits into memory is slow in proportion to its faults', () => {
  const after = storeOf(gib / 2);
  assert.equal(after(0, 0), true);
  assert.equal(after(keptMs, faultsMin), true);
  assert.equal(after(faultsMin * keptMsPerFault, 0), false);
  assert.equal(after(sampleMs, 10_000, blockedMs), true);
  assert.equal(after(keptMs - 1, 0), true);
  assert.equal(after(1, 0), false);
});

test('a store that fits into memory turns slow only if faults have held up the event loop', () => {
  const after = storeOf(gib / 2);
  assert.equal(after(keptMs, 0), false);
  assert.equal(after(sampleMs, 100, blockedMs - 1), false);
  assert.equal(after(sampleMs, 100, blockedMs - 1), false);
  assert.equal(after(sampleMs, 0, blockedMs), false);
  assert.equal(after(sampleMs, faultsMin, blockedMs), true);
  assert.equal(after(sampleMs, faultsMin), true, 'prefetching keeps the loop from waiting');
});

test('a store larger than memory is slow after a start and for a while after any faults', () => {
  const after = storeOf(2 * gib);
  assert.equal(after(keptMs - 1, 0), true);
  assert.equal(after(1, 0), false);
  assert.equal(after(sampleMs, faultsMin - 1), false);
  assert.equal(after(sampleMs, faultsMin), true);
  assert.equal(after(keptMs - 1, 0), true);
  assert.equal(after(1, 0), false);
});
