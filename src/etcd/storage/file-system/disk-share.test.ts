import assert from 'node:assert/strict';
import test from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { loggingDisk } from '../../../../test/support/storage/logging-disk.ts';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { slowShare } from '../../../../test/support/storage/slow-share.ts';
import { newDisk } from '../../../../test/support/storage/wal-history.ts';
import { Wal } from '../wal/wal.ts';
import { DiskShare } from './disk-share.ts';
import { SyncBehind } from './sync-behind.ts';

const mib = 1024 * 1024;

test('a disk is slow for ten minutes after three slow writes, and not after fewer', () => {
  const clock = new ManualClock();
  const share = new DiskShare(clock, () => clock.monotonicMs());
  const afterWriteOf = (ms: number): boolean => {
    share.logWriteBegan();
    clock.advance(ms);
    share.logWriteEnded(100);
    return share.isContended;
  };
  assert.deepEqual([49, 49, 49, 50, 50].map(afterWriteOf), Array(5).fill(false));
  assert.equal(afterWriteOf(50), true);
  clock.advance(590_000);
  assert.equal(afterWriteOf(1), true);
  clock.advance(10_000);
  assert.deepEqual([1, 50, 50, 50].map(afterWriteOf), [false, false, false, true]);
});

test('a busy event loop does not make a disk slow', () => {
  const clock = new ManualClock();
  const share = new DiskShare(clock, () => 0);
  for (let write = 0; write < 10; write += 1) {
    share.logWriteBegan();
    clock.advance(100);
    share.logWriteEnded(100);
  }
  assert.equal(share.isContended, false);
});

test('nothing is held back while the log is quiet, or the volume is nearly full', () => {
  const clock = new ManualClock();
  const share = slowShare(clock);
  const after = (ms: number): boolean => {
    clock.advance(ms);
    return share.isContended;
  };
  assert.deepEqual([after(499), after(1)], [true, false]);
  share.logWriteBegan();
  share.hurry();
  assert.deepEqual([after(1_999), after(1)], [false, true]);
});

test('a write of the log that hangs does not take all turns from other work', async () => {
  const clock = new ManualClock();
  const share = slowShare(clock);
  share.logWriteBegan();
  let hasTurn = false;
  void share.gap().then(() => (hasTurn = true));
  for (const [ms, expected] of [
    [249, false],
    [1, true],
  ] as const) {
    clock.advance(ms);
    await turns();
    assert.equal(hasTurn, expected);
  }
});

test('a large file goes to a slow disk in portions, each after a write of the log', async () => {
  const [share, memory, lines] = [slowShare(new ManualClock()), new MemoryDisk(), []];
  const writes = new SyncBehind(await loggingDisk(memory, lines).open('/copy', 'create'), share);
  const bytes = Buffer.alloc(2.5 * mib, 'abc');
  share.logWriteBegan();
  writes.start(bytes, 0, true);
  for (let portions = 0; portions < 3; portions += 1) {
    await turns();
    assert.equal(lines.length, 1 + portions);
    share.logWriteEnded(100);
    share.logWriteBegan();
  }
  await writes.end();
  assert.ok(bytes.equals(memory.contents('/copy')));
  assert.match(lines.at(-1) ?? '', /^write durably \/copy 524288 bytes at 2097152$/);
});

test('a write of the log that fails does not hold other work back for good', async () => {
  const clock = new ManualClock();
  const [share, memory] = [slowShare(clock), await newDisk()];
  const disk = Object.assign(loggingDisk(memory, []), { share });
  const wal = await Wal.create('/member/wal', Uint8Array.of(8, 1), disk, { segmentBytes: 65_536 });
  memory.failSync(1);
  const entry = { type: 0, term: 1, index: 1, data: new Uint8Array(10) };
  await assert.rejects(wal.append([entry], undefined, true));
  assert.equal(share.isContended, true);
  clock.advance(500);
  assert.equal(share.isContended, false);
  await wal.close();
});
