import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Entry, EntryType } from '../../../../proto/generated/raftpb.ts';
import { RaftLog } from './raft-log.ts';

function entryAt(index: number, sizes: readonly number[]): Entry {
  const type = index % 41 === 0 ? EntryType.EntryConfChange : EntryType.EntryNormal;
  const data = new Uint8Array(sizes[index % sizes.length] ?? 0).fill(index);
  return { type, term: 1 + Math.floor(index / 70), index, data };
}

for (const sizes of [[3], [0, 1, 300, 4_096, 4_097]]) {
  test(`entries of ${sizes.join(', ')} bytes keep their contents while packs are reused`, () => {
    const all = Array.from({ length: 3_000 }, (_, i) => entryAt(i + 1, sizes));
    const start = { snapshotIndex: 0, snapshotTerm: 0, applied: 0 };
    const log = new RaftLog({ ...start, entries: all, committed: all.length });
    const read: Entry[] = [];
    for (const { index, term } of all) {
      log.appliedTo(index);
      log.packApplied();
      assert.equal(log.termAt(index), term);
      if (index <= 700) continue;
      read.push(log.entryAt(index - 700));
      log.compact(index - 700);
    }
    read.push(...log.entriesFrom(log.firstIndex, log.lastIndex, Infinity, Infinity));
    assert.deepEqual(read, all);
    assert.notEqual(read[0]?.data, all[0]?.data, 'the original buffer was let go');
  });
}
