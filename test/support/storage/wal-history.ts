import assert from 'node:assert/strict';
import { equalBytes } from '../../../src/base/bytes.ts';
import { silentLog } from '../../../src/base/log.ts';
import type { Disk } from '../../../src/etcd/storage/file-system/disk.ts';
import { Wal, type WalOptions } from '../../../src/etcd/storage/wal/wal.ts';
import type { Entry, HardState } from '../../../src/proto/generated/raftpb.ts';
import { MemoryDisk } from './memory-disk.ts';

const DIR = '/member/wal';
const metadata = new Uint8Array([8, 1]);
/** Small, so that a run spans several segments. */
const SEGMENT_BYTES = 2048;

/** The writes requested from a log and those it acknowledged, in call order. */
export type History = {
  asked: Entry[];
  promised: number;
  released: number;
  created: boolean;
  readonly releases: boolean;
  readonly options: WalOptions;
};

function entry(index: number): Entry {
  return { type: 0, term: 1, index, data: Buffer.alloc((index * 137) % 700, index) };
}

function hardState(index: number): HardState {
  return { term: 1, vote: 3n, commit: index - 1 };
}

/** Opens or creates a log, then appends, cuts and releases segments until done or a power cut. */
export async function writeHistory(disk: Disk, history: History): Promise<void> {
  const { options } = history;
  let wal: Wal;
  if (await Wal.exists(DIR, disk)) {
    const from = { index: history.released, term: history.released === 0 ? 0 : 1 };
    const opened = await Wal.open(DIR, from, disk, silentLog, options);
    wal = opened.wal;
    history.asked = [...history.asked.slice(0, history.released), ...opened.entries];
  } else {
    wal = await Wal.create(DIR, metadata, disk, options);
  }
  history.created = true;
  for (let round = 0; round < 5; round += 1) {
    const first = history.asked.length + 1;
    const batch = [entry(first), entry(first + 1), entry(first + 2)];
    history.asked.push(...batch);
    await wal.append(batch, hardState(first), true);
    history.promised = first + 2;
    // An unsynced write: the next append must not become durable without it.
    if (round % 2 === 1) await wal.append([], hardState(first + 3), false);
    if (round !== 3 || !history.releases) continue;
    history.released = first;
    await wal.releaseBefore(first);
  }
  await wal.close();
}

export async function assertKept(disk: MemoryDisk, history: History, note: string): Promise<void> {
  if (!(await Wal.exists(DIR, disk))) {
    assert.equal(history.created, false, `${note}: the log is gone`);
    return;
  }
  const from = { index: history.released, term: history.released === 0 ? 0 : 1 };
  const opened = await Wal.open(DIR, from, disk, silentLog, history.options);
  await opened.wal.close();
  assert.deepEqual(Buffer.from(opened.metadata), Buffer.from(metadata), note);
  const last = history.released + opened.entries.length;
  assert.ok(last >= history.promised, `${note}: ${history.promised} promised, ${last} found`);
  opened.entries.forEach((found, i) => {
    const asked = history.asked[history.released + i];
    assert.ok(asked !== undefined && found.index === asked.index, note);
    assert.ok(equalBytes(found.data, asked.data), note);
  });
  if (history.promised > 0) assert.equal(opened.hardState.term, 1, note);
}

/** The history's writes average about this size, so some segments grow and some get zeros. */
export const growing: WalOptions = { largeWriteBytes: 450, fillStepBytes: 512 };

export function newHistory(releases = true, more: WalOptions = {}): History {
  const options = { segmentBytes: SEGMENT_BYTES, segmentsKept: 1, ...more };
  return { asked: [], promised: 0, released: 0, created: false, releases, options };
}

export async function newDisk(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDir('/member');
  await disk.syncDir('/');
  return disk;
}
