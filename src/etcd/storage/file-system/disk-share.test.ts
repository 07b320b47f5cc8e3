import assert from 'node:assert/strict';
import test from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { loggingDisk } from '../../../../test/support/storage/logging-disk.ts';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { DiskShare } from './disk-share.ts';
import { SyncBehind } from './sync-behind.ts';

const mib = 1024 * 1024;

test('a disk is contended only while its log writes, and for ten minutes after a slow write', () => {
  const clock = new ManualClock();
  const share = new DiskShare(clock);
  const after = (ms: number, writeMs?: number): boolean => {
    clock.advance(ms);
    if (writeMs !== undefined) share.logWriteEnded(100, writeMs);
    return share.isContended;
  };
  assert.deepEqual([after(0), after(1, 19), after(1, 20)], [false, false, true]);
  assert.deepEqual([after(499), after(1), after(590_000, 1)], [true, false, true]);
  assert.equal(after(10_000, 1), false);
});

test('a write of the log that hangs does not take all turns from other work', async () => {
  const clock = new ManualClock();
  const share = new DiskShare(clock);
  share.logWriteEnded(100, 50);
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
  const [share, memory, lines] = [new DiskShare(new ManualClock()), new MemoryDisk(), []];
  const writes = new SyncBehind(await loggingDisk(memory, lines).open('/copy', 'create'), share);
  const bytes = Buffer.alloc(2.5 * mib, 'abc');
  share.logWriteEnded(100, 50);
  share.logWriteBegan();
  writes.start(bytes, 0, true);
  for (let portions = 0; portions < 3; portions += 1) {
    await turns();
    assert.equal(lines.length, 1 + portions);
    share.logWriteEnded(100, 1);
    share.logWriteBegan();
  }
  await writes.end();
  assert.ok(bytes.equals(memory.contents('/copy')));
  assert.match(lines.at(-1) ?? '', /^write durably \/copy 524288 bytes at 2097152$/);
});
