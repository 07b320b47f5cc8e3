import assert from 'node:assert/strict';
import test from 'node:test';
import { rounds } from '../../../../test/support/rounds.ts';
import { CrashError, CrashingDisk } from '../../../../test/support/storage/crashing-disk.ts';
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
import type { Disk } from '../file-system/disk.ts';
import type { WalOptions } from './wal.ts';

const SEEDS = rounds(4);

/** How many operations two runs, one after the other, need when nothing goes wrong. */
async function countOperations(options: WalOptions = {}): Promise<number> {
  const disk = await newDisk();
  const history = newHistory(true, options);
  let operations = 0;
  for (let i = 0; i < 2; i += 1) {
    const counting = new CrashingDisk(disk, Number.POSITIVE_INFINITY, seededRandom(0));
    await writeHistory(counting, history);
    operations += counting.operations;
  }
  return operations;
}

for (const [files, options] of Object.entries({ 'filled files': {}, 'growing files': growing })) {
  test(`${files}: every acknowledged append survives a power loss at any operation`, async () => {
    const operations = await countOperations(options);
    assert.ok(operations > 50, `only ${operations} operations to crash at`);
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      for (let crashAt = 1; crashAt <= operations; crashAt += 1) {
        const note = `seed ${seed}, crash at operation ${crashAt}`;
        const disk = await newDisk();
        const random = seededRandom(seed * 1000 + crashAt);
        const history = newHistory(true, options);
        await runUntilCrash(disk, history, crashAt, random);
        disk.crash(seed === 1 ? undefined : random);
        await assertKept(disk, history, note);
      }
    }
  });

  test(`${files}: a crash during the recovery from a crash loses nothing either`, async () => {
    for (let seed = 1; seed <= rounds(20); seed += 1) {
      const random = seededRandom(seed);
      const disk = await newDisk();
      const history = newHistory(true, options);
      for (let crash = 0; crash < 6; crash += 1) {
        await runUntilCrash(disk, history, 1 + random.below(30), random);
        disk.crash(random);
        await assertKept(disk, history, `seed ${seed}, crash ${crash}`);
        disk.kill();
      }
    }
  });
}

for (const skipped of ['sync', 'sync-dir'] as const) {
  test(`the crash test notices a disk that skips ${skipped}`, async () => {
    const operations = await countOperations();
    let noticed = 0;
    for (let crashAt = 1; crashAt <= operations; crashAt += 1) {
      const disk = await newDisk();
      const history = newHistory();
      const random = seededRandom(crashAt);
      try {
        await runUntilCrash(disk, history, crashAt, random, (d) => skipping(d, skipped));
        disk.crash();
        await assertKept(disk, history, '');
      } catch {
        noticed += 1;
      }
    }
    assert.ok(noticed > 0);
  });
}

/** A disk that lies about one kind of sync. */
function skipping(disk: Disk, skipped: 'sync' | 'sync-dir'): Disk {
  return {
    exists: (path) => disk.exists(path),
    list: (dir) => disk.list(dir),
    lock: (path) => disk.lock(path),
    makeDir: (path) => disk.makeDir(path),
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    removeDir: (path) => disk.removeDir(path),
    syncDir: async (path) => {
      if (skipped !== 'sync-dir') await disk.syncDir(path);
    },
    open: async (path, mode) => {
      const file = await disk.open(path, mode);
      if (skipped === 'sync-dir') return file;
      return {
        ...file,
        sync: async () => {},
        writeDurably: (bytes, position) => file.write(bytes, position),
      };
    },
  };
}

/** Up to two runs over one disk, with the power cut at the given operation of them. */
async function runUntilCrash(
  disk: MemoryDisk,
  history: History,
  crashAt: number,
  random: Random,
  wrap: (disk: Disk) => Disk = (same) => same,
): Promise<void> {
  let left = crashAt;
  try {
    for (let i = 0; i < 2; i += 1) {
      const crashing = new CrashingDisk(disk, left, random);
      await writeHistory(wrap(crashing), history);
      left -= crashing.operations;
    }
  } catch (error) {
    const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
    assert.ok(cause instanceof CrashError, String(error));
  }
}
