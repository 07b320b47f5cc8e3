import assert from 'node:assert/strict';
import test from 'node:test';
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts';
import type { LogHole } from '../../base/reports/exit-reason.ts';
import { Wal } from '../storage/wal/wal.ts';
import { withLogHole } from './cut-log.ts';

const wal = '/m/wal';
const segment = `${wal}/0000000000000000-0000000000000000.wal`;

/** Flips a bit in one of nine entries, and reads the markers, as a start does first. */
async function holeOf(damagedIndex: number, appliedIndex: number): Promise<LogHole | undefined> {
  const disk = new MemoryDisk();
  await disk.makeDir('/m');
  const log = await Wal.create(wal, new Uint8Array([8, 1]), disk, { segmentBytes: 64 * 1024 });
  for (let index = 1; index <= 9; index += 1) {
    const entry = { type: 0, term: 2, index, data: Buffer.from(`entry ${index}`) };
    await log.append([entry], { term: 2, vote: 1n, commit: index - 1 }, true);
  }
  await log.close();
  const bytes = disk.contents(segment);
  bytes[Buffer.from(bytes).indexOf(`entry ${damagedIndex}`)] = 'E'.charCodeAt(0);
  const error = await Wal.readSnapshots(wal, appliedIndex, disk).catch((one: unknown) => one);
  const applied = { term: 2, index: appliedIndex };
  const told = await withLogHole(error, { dir: { wal }, disk }, applied, { currentRevision: 40 });
  return (told as { logHole?: LogHole }).logHole;
}

test('a start that meets a wrong checksum names the last entry before it', async () => {
  assert.deepEqual(await holeOf(7, 3), { term: 2, index: 6, appliedIndex: 3, revision: 40 });
});

test('a hole before the applied index leaves what the store has', async () => {
  assert.deepEqual(await holeOf(2, 5), { term: 2, index: 5, appliedIndex: 5, revision: 40 });
});
