import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { seededRandom } from '../../../base/random.ts';
import { HistoryMarks } from './history-marks.ts';

const seed = testSeed();

test(`after a compaction the sum is never too low, and a little too high (seed ${seed})`, () => {
  const random = seededRandom(seed);
  const last = 20_000;
  // Changes come in order, and a scan finds versions in any.
  for (const [revisionAt, errorMax] of [
    [(i: number) => i + 1, 1 / 32],
    [() => 1 + random.below(last), 1 / 5],
  ] as const) {
    const marks = new HistoryMarks();
    const added = Array.from(
      { length: last },
      (_, i) => [random.below(999), revisionAt(i)] as const,
    );
    for (const [bytes, revision] of added) marks.add(bytes, revision);
    const total = marks.bytes;
    for (let compacted = 0; compacted <= last; compacted += 500) {
      marks.compacted(compacted);
      const kept = added.reduce((sum, [bytes, at]) => sum + (at > compacted ? bytes : 0), 0);
      const error = (marks.bytes - kept) / total;
      assert.ok(error >= 0 && error <= errorMax, `${error} at ${compacted}`);
    }
    assert.equal(marks.bytes, 0);
  }
});
