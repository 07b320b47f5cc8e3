import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { seededRandom } from '../../../base/random.ts';
import { PrefixTable } from './prefix-table.ts';

const seed = testSeed();

test(`the table finds the prefix that a search through all of them finds (seed ${seed})`, () => {
  const random = seededRandom(seed);
  const word = (length: number) =>
    Array.from({ length }, () => '\0a\xff'[random.below(3)]).join('');
  const bytesOf = (text: string) => Buffer.from(text, 'latin1');
  for (let round = 0; round < 50; round++) {
    const words = new Set(Array.from({ length: round }, () => word(2 + random.below(5))));
    const isOuter = (one: string) =>
      ![...words].some((other) => other < one && one.startsWith(other));
    const prefixes = [...words].filter(isOuter).sort();
    const table = new PrefixTable(prefixes.map(bytesOf));
    for (let i = 0; i < 100; i++) {
      const key = word(random.below(8));
      const expected = prefixes.findIndex((prefix) => key.startsWith(prefix));
      assert.equal(table.indexOf(bytesOf(key)), expected);
    }
  }
});
