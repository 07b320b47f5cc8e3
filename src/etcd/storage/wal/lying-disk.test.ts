import assert from 'node:assert/strict';
import test from 'node:test';
import { rounds } from '../../../../test/support/rounds.ts';
import type { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import {
  assertKept,
  growing,
  type History,
  newDisk,
  newHistory,
  writeHistory,
} from '../../../../test/support/storage/wal-history.ts';
import { type Random, seededRandom } from '../../../base/random.ts';
import type { WalOptions } from './wal.ts';

/** Two runs over one disk; the second one reads what the first one left. */
const RUNS = 2;

async function countSyncs(options: WalOptions): Promise<number> {
  const disk = await newDisk();
  const history = newHistory(false, options);
  for (let i = 0; i < RUNS; i += 1) await writeHistory(disk, history);
  return disk.syncs;
}

/** Runs until the disk fails, then kills the process. The machine keeps running. */
async function runUntilFailure(disk: MemoryDisk, history: History): Promise<boolean> {
  try {
    for (let i = 0; i < RUNS; i += 1) await writeHistory(disk, history);
    return false;
  } catch (error) {
    const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
    assert.equal((cause as { code?: unknown }).code, 'EIO', String(error));
    return true;
  } finally {
    disk.kill();
  }
}

function loseCache(disk: MemoryDisk, random: Random | undefined): void {
  if (random === undefined || random.below(2) === 0) disk.remount();
  else disk.crash(random);
}

for (const { name, liesBefore, options } of [
  { name: 'in a log of many files', liesBefore: false, options: { segmentBytes: 2_048 } },
  { name: 'in a log of growing files', liesBefore: false, options: growing },
  { name: 'in a log of one file', liesBefore: false, options: { segmentBytes: 65_536 } },
  {
    name: 'after one that was confirmed and not done',
    liesBefore: true,
    options: { segmentBytes: 65_536 },
  },
]) {
  test(`whichever sync fails once, ${name}: what was promised before and after a restart outlives the cache`, async () => {
    const syncs = await countSyncs(options);
    assert.ok(syncs > 10, `only ${syncs} syncs to fail`);
    let ended = 0;
    for (let seed = 1; seed <= rounds(3); seed += 1) {
      for (let failing = 1; failing <= syncs; failing += 1) {
        const note = `seed ${seed}, sync ${failing} failed`;
        const random = seed === 1 ? undefined : seededRandom(seed * 1000 + failing);
        const disk = await newDisk();
        const history = newHistory(seed % 2 === 0, options);
        if (liesBefore) disk.lieAtSync(failing - 1);
        disk.failSync(failing, random);
        if (await runUntilFailure(disk, history)) ended += 1;
        assert.equal(await runUntilFailure(disk, history), false, `${note}: and again`);
        loseCache(disk, random);
        await assertKept(disk, history, note);
      }
    }
    // A failure while preallocating a segment that is not needed yet does not end the run.
    assert.ok(ended > syncs / 2, `only ${ended} failures ended a run`);
  });
}

test('a disk that fails again and again during the starts loses nothing either', async () => {
  for (let seed = 1; seed <= rounds(20); seed += 1) {
    const random = seededRandom(seed);
    const disk = await newDisk();
    const history = newHistory();
    for (let failure = 0; failure < 6; failure += 1) {
      disk.failSync(1 + random.below(12), random.below(2) === 0 ? undefined : random);
      await runUntilFailure(disk, history);
      if (random.below(3) === 0) loseCache(disk, random);
    }
    disk.failSync(0);
    loseCache(disk, random);
    await assertKept(disk, history, `seed ${seed}`);
  }
});

test('entries whose sync failed are durable after a start whose first sync fails too', async () => {
  const disk = await newDisk();
  const history = newHistory(false, { segmentBytes: 65_536 });
  await writeHistory(disk, history);
  // The first sync belongs to the start, the second to an append.
  disk.failSync(2);
  assert.equal(await runUntilFailure(disk, history), true);
  disk.failSync(1);
  // Only one run, because another start would rewrite the entries and hide their loss.
  await writeHistory(disk, history);
  disk.remount();
  await assertKept(disk, history, 'after two failed syncs');
});
