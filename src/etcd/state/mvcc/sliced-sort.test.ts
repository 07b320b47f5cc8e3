import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { seededRandom } from '../../../base/random.ts';
import { atOnce, Budget } from '../../../base/steps.ts';
import { SlicedSort } from './sliced-sort.ts';

test('a sort in slices equals a stable sort, up to any limit', () => {
  const random = seededRandom(testSeed());
  for (let round = 0; round < 300; round += 1) {
    const trend = random.below(3) - 1;
    const items = Array.from({ length: random.below(80) }, (_, at) => ({
      at,
      rank: trend * (at >> 1) + random.below(3),
    }));
    const compare = (a: { rank: number }, b: { rank: number }): number => a.rank - b.rank;
    const limit = 1 + random.below(100);
    const expected = items.toSorted(compare).slice(0, limit);
    const sort = new SlicedSort(compare, limit, new Budget(0, 0));
    while (items.length > 0) atOnce(sort.add(items.splice(0, random.below(9))));
    assert.deepEqual(atOnce(sort.result()), expected);
  }
});
