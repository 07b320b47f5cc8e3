import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { limits } from '../config/limits.ts';
import { PageWaits } from './page-waits.ts';

test('reads count as slow after a start, while many pages come from the disk, and a little longer', () => {
  const clock = new ManualClock();
  const { sampleMs, faultsMin, keptMs } = limits.pageWaits;
  let faults = 1_000;
  const waits = new PageWaits(clock, () => faults);
  const after = (ms: number, more: number): boolean => {
    faults += more;
    clock.advance(ms);
    return waits.areFrequent;
  };
  assert.equal(after(keptMs - 1, 0), true);
  assert.equal(after(1, 0), false);
  assert.equal(after(sampleMs, faultsMin - 1), false);
  assert.equal(after(sampleMs, faultsMin), true);
  assert.equal(after(keptMs - 1, 0), true);
  assert.equal(after(1, 0), false);
});
