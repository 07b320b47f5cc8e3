import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { limits } from '../config/limits.ts';
import { PageWaits } from './page-waits.ts';

const { sampleMs, faultsMin, keptMs, keptMsPerFault } = limits.pageWaits;
const gib = 2 ** 30;

/** Returns a function that lets time and faults pass on a machine with 1 GiB of free memory. */
function storeOf(bytes: number): (ms: number, faults: number) => boolean {
  const clock = new ManualClock();
  let faults = 1_000;
  const facts = { faultCount: () => faults, storeBytes: () => bytes, freeMemoryBytes: () => gib };
  const waits = new PageWaits(clock, facts);
  return (ms, more) => {
    faults += more;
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
  assert.equal(after(sampleMs, 10_000), true);
  assert.equal(after(keptMs - 1, 0), true);
  assert.equal(after(1, 0), false);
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
