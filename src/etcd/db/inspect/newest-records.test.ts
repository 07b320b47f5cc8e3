import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { seededRandom } from '../../../base/random.ts';
import { NewestRecords } from './newest-records.ts';

test("a record is its key's newest exactly if none follows it, also beyond the first filter", (t) => {
  const seed = testSeed();
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  const numbers = Array.from({ length: 160_000 }, () => random.below(2_000_000));
  const key = Buffer.alloc(4);
  const keyOf = (number: number): Buffer => key.subarray(0, key.writeUInt32BE(number));
  const newest = new NewestRecords();
  for (const [main, number] of numbers.entries()) newest.note(keyOf(number), { main, sub: 0 });
  const last = new Map(numbers.map((number, main) => [number, main]));
  const wrong = numbers.filter(
    (number, main) =>
      newest.isNewest(keyOf(number), { main, sub: 0 }) !== (last.get(number) === main),
  );
  assert.deepEqual(wrong, []);
});
