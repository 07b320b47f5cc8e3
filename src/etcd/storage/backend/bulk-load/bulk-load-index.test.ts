import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../../test/support/seed.ts';
import { seededRandom } from '../../../../base/random.ts';
import { ValueRef } from '../value-ref.ts';
import { BulkLoadIndex } from './bulk-load-index.ts';

test('a bulk-load index finds the last value of each key, and lists each key once', (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const index = new BulkLoadIndex(2 ** 22);
  const expected = new Map<string, string>();
  const place = new ValueRef();
  // The table grows twice, while values outgrow their room and shrink again.
  for (let i = 0; i < 12_000; i++) {
    const key = random.below(random.below(4) === 0 ? 50 : 50_000).toString(7);
    const padded = Buffer.from(`<<${key}>`);
    const isFound = index.find(padded, 2, 2 + key.length, place);
    assert.equal(isFound ? place.taken().toString() : undefined, expected.get(key));
    const value = `${i}`.repeat(random.below(12));
    index.set(padded, 2, 2 + key.length, Buffer.from(value));
    expected.set(key, value);
  }
  const listed = index.inOrder().map((id) => {
    const { key, keyStart, keyLength } = index.changeOf(id);
    return key.toString('utf8', keyStart, keyStart + keyLength);
  });
  assert.deepEqual(listed, [...expected.keys()].sort());
});
