import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { byteSourceOf } from '../../../../test/support/storage/byte-source.ts';
import { type ProgressState, shownProgress } from '../../../base/progress.ts';
import { placedEntries } from '../../state/apply/state-import.ts';
import { BboltFile } from '../../storage/snap/bbolt-reader.ts';
import { planBbolt, streamBbolt } from '../../storage/snap/bbolt-writer.ts';
import { withProgress } from './import-progress.ts';

function databaseOf(buckets: Readonly<Record<string, number>>): BboltFile {
  const source = {
    buckets: Object.entries(buckets).map(([name, count]) => ({
      name,
      *entries(): Iterable<readonly [Uint8Array, Uint8Array]> {
        for (let i = 0; i < count; i++) {
          yield [Buffer.from(String(i).padStart(9, '0')), Buffer.alloc(i % 100 === 0 ? 9_000 : 50)];
        }
      },
    })),
  };
  return new BboltFile(byteSourceOf(Buffer.concat([...streamBbolt(source, planBbolt(source))])));
}

test('progress ends at the announced total, for trees of every height', () => {
  for (const buckets of [
    {},
    { key: 0 },
    { key: 3 },
    { key: 300, meta: 2 },
    { a: 70, key: 40_000 },
  ]) {
    const file = databaseOf(buckets);
    const states: ProgressState[] = [];
    const clock = new ManualClock();
    const view = { firstMs: 0, everyMs: 0, show: (state: ProgressState) => states.push(state) };
    const progress = shownProgress(clock, { ...view, hide: () => {} });
    const source = withProgress(file, file, progress);
    let entries = 0;
    for (const name of source.buckets()) {
      for (const cursor = placedEntries(source, name); cursor.next(); ) entries += 1;
    }
    assert.equal(
      entries,
      Object.values(buckets).reduce((sum, one) => sum + one, 0),
    );
    const last = states.at(-1);
    assert.equal(last?.done, last?.total);
    if (entries > 1_000) assert.ok((last?.total ?? 0) > 100);
  }
});
