import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { byteSourceOf } from '../../../../test/support/storage/byte-source.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { IterableCursor } from '../../../base/cursor.ts';
import { silentLog as log } from '../../../base/log.ts';
import { seededRandom } from '../../../base/random.ts';
import type { Entry } from '../../storage/backend/backend.ts';
import { LmdbBackend } from '../../storage/backend/lmdb/lmdb-backend.ts';
import { WriteBehindBackend } from '../../storage/backend/write-behind/write-behind.ts';
import { nodeDisk as disk } from '../../storage/file-system/node-disk.ts';
import { BboltFile } from '../../storage/snap/bbolt-reader.ts';
import { planBbolt, streamBbolt } from '../../storage/snap/bbolt-writer.ts';
import { historyKey } from '../mvcc/revision.ts';
import { exportWithCursors } from './state-transfer.ts';

const joined = (entries: Iterable<Entry>): Buffer => Buffer.concat([...entries].flat());

test('a plan reads no large record, and fits puts and tombstones around every limit', async (t) => {
  const machine = new StateMachine(new MemoryBackend());
  for (const first of [1_980, 4_000, 8_100]) {
    for (let bytes = first; bytes < first + 70; bytes++) {
      const key = Buffer.alloc(bytes, bytes);
      machine.apply({ put: { key } });
      machine.apply({ deleteRange: { key } });
    }
  }
  const source = await exportWithCursors(machine.state.backend.pin());
  const copy = t.mock.method(IterableCursor.prototype, 'copyValue');
  const plan = planBbolt(source);
  assert.ok(copy.mock.callCount() < 70, `${copy.mock.callCount()} of 420 records were read`);
  const bytes = Buffer.concat([...streamBbolt(source, plan)]);
  assert.equal(bytes.length, plan.sizeBytes);
  const file = new BboltFile(byteSourceOf(bytes));
  for (const { name, entries } of source.buckets) {
    assert.ok(joined(file.entries(name)).equals(joined(entries())), name);
  }
});

test("a snapshot of lmdb's pages has the pending writes and deletions amid them", async (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const dir = mkdtempSync(`${tmpdir()}/etcdts-transfer-`);
  const below = await LmdbBackend.open({ dir, disk, log, isSynced: false });
  const backend = new WriteBehindBackend(below, new ManualClock());
  t.after(() => backend.close().then(() => rmSync(dir, { recursive: true })));
  const machine = new StateMachine(backend);
  for (let i = 0; i < 2_000; i++) {
    const key = Buffer.from(`${random.below(50)}`);
    const value = Buffer.alloc(random.below(random.below(20) === 0 ? 6_000 : 400), i);
    machine.apply(random.below(5) === 0 ? { deleteRange: { key } } : { put: { key, value } });
    if (i === 1_900) await backend.drain();
  }
  backend.write((txn) => {
    for (let i = 0; i < 80; i++) txn.delete('history', historyKey(random.below(2_000), 0));
  });
  const pin = backend.pin();
  const source = await exportWithCursors(pin);
  const file = new BboltFile(
    byteSourceOf(Buffer.concat([...streamBbolt(source, planBbolt(source))])),
  );
  for (const { name, entries } of source.buckets) {
    assert.ok(joined(file.entries(name)).equals(joined(entries())), name);
  }
  pin.close();
});
