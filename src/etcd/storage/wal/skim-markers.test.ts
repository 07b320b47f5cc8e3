import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noConfState } from '../../../../test/support/raft/raft-member.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { silentLog } from '../../../base/log.ts';
import { seededRandom } from '../../../base/random.ts';
import { type Entry, EntryType } from '../../../proto/generated/raftpb.ts';
import { skimMarkers } from './skim-markers.ts';
import { Wal } from './wal.ts';

const options = { segmentBytes: 6 * 1024 * 1024, segmentsKept: 0 };

test('records of any size, across reads and segments: markers are found and entries replayed', async (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const disk = new MemoryDisk();
  const wal = await Wal.create('/wal', Uint8Array.of(1), disk, options);
  const entries: Entry[] = [];
  const markers = [0];
  for (let save = 0; save < 120; save += 1) {
    const batch = Array.from({ length: 1 + random.below(40) }, (_, i): Entry => {
      const bytesMax = random.below(150) === 0 ? 2_500_000 : random.below(9) === 0 ? 40_000 : 300;
      const index = entries.length + 1 + i;
      const data = new Uint8Array(1 + random.below(bytesMax)).fill(index);
      return { type: EntryType.EntryNormal, term: 1, index, data };
    });
    entries.push(...batch);
    await wal.append(batch, { term: 1, vote: 0n, commit: entries.length }, true);
    if (random.below(4) > 0) continue;
    markers.push(entries.length);
    await wal.saveSnapshot({ index: entries.length, term: 1, confState: noConfState });
  }
  await wal.close();
  const skimmed = await skimMarkers('/wal', 0, disk);
  assert.deepEqual(
    skimmed.map(({ index }) => index),
    markers,
  );
  // Each opening also writes the last segment back, which the next one then reads.
  for (const index of [markers.at(-1), markers.at(-3), 0] as number[]) {
    const opened = await Wal.open('/wal', { index, term: index && 1 }, disk, silentLog, options);
    await opened.wal.close();
    assert.deepEqual(opened.entries, entries.slice(index));
  }
});
