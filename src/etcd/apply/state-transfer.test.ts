import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateMachine } from '../../../test/support/member/state-machine.ts';
import { byteSourceOf } from '../../../test/support/storage/byte-source.ts';
import { MemoryBackend } from '../../../test/support/storage/memory-backend.ts';
import { IterableCursor } from '../../base/cursor.ts';
import type { Entry } from '../backend/backend.ts';
import { BboltFile } from '../snap/bbolt-reader.ts';
import { planBbolt, streamBbolt } from '../snap/bbolt-writer.ts';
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
