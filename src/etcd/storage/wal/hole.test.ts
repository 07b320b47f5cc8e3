import assert from 'node:assert/strict';
import test from 'node:test';
import { rounds } from '../../../../test/support/rounds.ts';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { silentLog } from '../../../base/log.ts';
import { seededRandom } from '../../../base/random.ts';
import type { Entry } from '../../../proto/generated/raftpb.ts';
import { WalLossError } from './replay.ts';
import { type OpenedWal, Wal, type WalOptions } from './wal.ts';

const DIR = '/m/wal';
const FILE = `${DIR}/0000000000000000-0000000000000000.wal`;
const SECTOR = 512;
const start = { index: 0, term: 0 };

type Written = {
  readonly bytes: Uint8Array;
  /** Where each save begins in the file, and where the last one ends. */
  readonly offsets: readonly number[];
};

function entry(index: number): Entry {
  return { type: 0, term: 1, index, data: Buffer.alloc(300 + ((index * 137) % 900), 65 + index) };
}

/** Ten saves of two entries and a hard state. Without marks it is what Go etcd writes. */
async function writeLog(options: WalOptions): Promise<Written> {
  const disk = new MemoryDisk();
  await disk.makeDir('/m');
  const wal = await Wal.create(DIR, new Uint8Array([8, 1]), disk, options);
  const offsets = [64];
  for (let index = 1; index <= 20; index += 2) {
    const state = { term: 1, vote: 1n, commit: index - 1 };
    await wal.append([entry(index), entry(index + 1)], state, true);
    offsets.push(Buffer.from(disk.contents(FILE)).findLastIndex((byte) => byte !== 0) + 1);
  }
  await wal.close();
  const bytes = disk.contents(FILE).slice();
  return { bytes, offsets: offsets.map((offset) => Math.ceil(offset / 8) * 8) };
}

/** A disk whose log has these ranges zeroed. */
async function diskWithHoles(
  bytes: Uint8Array,
  holes: readonly (readonly [from: number, to: number])[],
): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDir(DIR);
  disk.place(FILE, bytes);
  for (const [from, to] of holes) disk.contents(FILE).fill(0, from, to);
  return disk;
}

function open(disk: MemoryDisk, options: WalOptions): Promise<OpenedWal> {
  return Wal.open(DIR, start, disk, silentLog, options);
}

const marked: WalOptions = { segmentBytes: 64 * 1024 };
const unmarked: WalOptions = { ...marked, isSynced: false };

for (const { name, options, savesBehind } of [
  { name: 'with marks', options: marked, savesBehind: 1 },
  { name: "as Go etcd's, without marks", options: unmarked, savesBehind: 2 },
]) {
  test(`a log ${name}: a hole before records that were written later is refused and left as it is`, async () => {
    const { bytes, offsets } = await writeLog(options);
    const behind = Math.floor((offsets.at(-1 - savesBehind) ?? 0) / SECTOR);
    for (let sector = 1; sector < behind; sector += 1) {
      const holeEnd = Math.min(behind, sector + 1 + (sector % 3));
      const disk = await diskWithHoles(bytes, [[sector * SECTOR, holeEnd * SECTOR]]);
      const before = Buffer.from(disk.contents(FILE));
      await assert.rejects(open(disk, marked), (error: Error) => {
        assert.ok(error instanceof WalLossError, `sector ${sector}: ${error}`);
        assert.equal(error.path, FILE);
        assert.ok(error.offset < (sector + 1) * SECTOR, `sector ${sector}: ${error.offset}`);
        return true;
      });
      await assert.rejects(Wal.read(DIR, start, disk), WalLossError);
      assert.deepEqual(Buffer.from(disk.contents(FILE)), before);
      assert.deepEqual(await disk.list(DIR), [FILE.slice(DIR.length + 1)]);
    }
  });

  test(`a log ${name}: any sectors that the last write did not bring to the disk are repaired`, async () => {
    const { bytes, offsets } = await writeLog(options);
    const [last = 0, end = 0] = offsets.slice(-2);
    for (let seed = 1; seed <= rounds(30); seed += 1) {
      const random = seededRandom(seed);
      const holes: [number, number][] = [];
      for (let at = last; at < end; at = (Math.floor(at / SECTOR) + 1) * SECTOR) {
        const sectorEnd = Math.min(end, (Math.floor(at / SECTOR) + 1) * SECTOR);
        if (random.below(2) === 0) holes.push([at, sectorEnd]);
      }
      const disk = await diskWithHoles(bytes, holes);
      const { entries, wal } = await open(disk, marked);
      assert.ok(entries.length >= 18, `seed ${seed}: ${entries.length}`);
      await wal.append([entry(entries.length + 1)], undefined, true);
      await wal.close();
      const again = await open(disk, marked);
      assert.equal(again.entries.length, entries.length + 1, `seed ${seed}`);
    }
  });
}

test('a log that is never synced is accepted even with holes', async () => {
  const { bytes, offsets } = await writeLog(unmarked);
  const disk = await diskWithHoles(bytes, [[1_024, 2_048]]);
  const { entries } = await open(disk, unmarked);
  assert.ok(entries.length > 0 && entries.length < offsets.length);
});
