import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../../test/support/manual-clock.ts';
import { ScanAhead, scanStepBytes } from './scan-ahead.ts';

const readBytes = scanStepBytes / 16;

/** Returns the positions that were loaded, in steps. */
async function loadsFor(positions: readonly number[]): Promise<number[]> {
  const loads: number[] = [];
  const ahead = new ScanAhead(async (position) => void loads.push(position / scanStepBytes));
  for (const position of positions) {
    ahead.reading(position, readBytes);
    await turns(1);
  }
  return loads;
}

test('a run of reads has each following step loaded once, and only a few steps ahead', async () => {
  const loads = await loadsFor(Array.from({ length: 16 * 20 }, (_, i) => i * readBytes));
  assert.deepEqual(
    loads,
    Array.from({ length: 27 }, (_, i) => i + 1),
  );
});

test('scattered reads load nothing', async () => {
  const positions = Array.from({ length: 100 }, (_, i) => ((i * 37) % 101) * scanStepBytes);
  assert.deepEqual(await loadsFor(positions), []);
});
