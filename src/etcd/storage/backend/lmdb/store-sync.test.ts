/** Checkpoints of the real lmdb beside a log that never rests, on a disk that counts as slow. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { slowShare } from '../../../../../test/support/storage/slow-share.ts';
import { emptyBytes, utf8Bytes } from '../../../../base/bytes.ts';
import type { Clock } from '../../../../base/clock.ts';
import { yieldToLoop } from '../../../../base/end-of-turn.ts';
import { silentLog } from '../../../../base/log.ts';
import { findNativeCalls } from '../../../../base/system/c-library.ts';
import { DiskShare } from '../../file-system/disk-share.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { canWriteBack } from '../../file-system/range-writeback.ts';
import { ReplaceableBackend } from '../replaceable-backend.ts';
import { WriteBehindBackend } from '../write-behind/write-behind.ts';
import { LmdbBackend } from './lmdb-backend.ts';

const skip = process.platform !== 'linux' && 'needs sync_file_range';

async function opened(t: TestContext, shareOn: (clock: Clock) => DiskShare = slowShare) {
  await findNativeCalls();
  assert.ok(canWriteBack());
  const dir = mkdtempSync(`${tmpdir()}/etcdts-store-sync-`);
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const clock = new ManualClock();
  const share = shareOn(clock);
  const file = await LmdbBackend.open({ dir, disk: { ...nodeDisk, share }, log: silentLog });
  const backend = new WriteBehindBackend(file, clock);
  let count = 0;
  const put = (bytes = 3_000) =>
    backend.write((txn) => txn.put('index', utf8Bytes(`key-${count++}`), new Uint8Array(bytes)));
  for (let i = 0; i < 1_000; i += 1) put();
  /** The log writes in every turn of the event loop, until `work` has ended. */
  const beside = async (work: Promise<unknown>, eachTurn: () => void): Promise<void> => {
    let isOver = false;
    void work.finally(() => (isOver = true));
    while (!isOver) {
      eachTurn();
      share.logWriteEnded(1);
      await yieldToLoop();
    }
  };
  return { clock, share, file, backend, put, beside };
}

test('a routine checkpoint ends although readers force one commit after another', {
  skip,
}, async (t) => {
  const { clock, file, backend, put, beside } = await opened(t);
  let wasPacing = false;
  await beside(backend.checkpoint('routine'), () => {
    put(10);
    backend.read((txn) => [...txn.range('index', emptyBytes, undefined, { limit: 2_000 })]);
    clock.advance(100);
    wasPacing ||= file.isPacing;
  });
  assert.ok(wasPacing);
  await beside(backend.close(), () => {});
});

for (const [disk, waitMs] of [
  ['slow', 200],
  ['fast', 0],
] as const) {
  test(`the first large checkpoint finds a disk ${disk} without a write of the log`, {
    skip,
  }, async (t) => {
    let idleMs = 0;
    const shareOn = (clock: Clock) => new DiskShare(clock, () => (idleMs += waitMs));
    const { share, file, backend, put } = await opened(t, shareOn);
    for (let i = 0; i < 150; i += 1) put(256 * 1024);
    let [wasPacing, isOver] = [false, false];
    const checkpoint = backend.checkpoint('routine').finally(() => (isOver = true));
    for (; !isOver; await yieldToLoop()) wasPacing ||= file.isPacing;
    await checkpoint;
    assert.deepEqual([wasPacing, share.needsProbe], [disk === 'slow', false]);
    await backend.close();
  });
}

test('a checkpoint that somebody waits for hurries a routine one', { skip }, async (t) => {
  const { file, backend, beside } = await opened(t);
  // The clock stands still, so the routine checkpoint would never end by itself.
  const routine = backend.checkpoint('routine');
  while (!file.isPacing) await yieldToLoop();
  await beside(Promise.all([routine, backend.checkpoint()]), () => {});
  assert.equal(file.isPacing, false);
  await beside(backend.close(), () => {});
});

test('a routine checkpoint does not hold up a defragmentation', { skip }, async (t) => {
  const root = mkdtempSync(`${tmpdir()}/etcdts-store-sync-`);
  t.after(() => rmSync(root, { recursive: true, force: true }));
  await findNativeCalls();
  // The clock stands still, so a routine checkpoint that is paced would never end.
  const clock = new ManualClock();
  const disk = { ...nodeDisk, share: slowShare(clock) };
  const backend = await ReplaceableBackend.open(`${root}/0000`, {
    disk,
    log: silentLog,
    open: async (dir) =>
      new WriteBehindBackend(await LmdbBackend.open({ dir, disk, log: silentLog }), clock),
    yieldToLoop,
  });
  const checkpoints: Promise<void>[] = [];
  let isOver = false;
  const defragmenting = backend.defragment().finally(() => (isOver = true));
  // One comes before the defragmentation has begun its copy, and the others during that copy.
  while (!isOver) {
    const key = utf8Bytes(`key-${checkpoints.length}`);
    backend.write((txn) => txn.put('index', key, new Uint8Array(3_000)));
    checkpoints.push(backend.checkpoint('routine'));
    await Promise.race([checkpoints.at(-1), defragmenting]);
  }
  await defragmenting;
  assert.ok(checkpoints.length > 2, `${checkpoints.length} checkpoints`);
  clock.advance(1_000);
  await Promise.all([...checkpoints, backend.close()]);
});
