import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { hashBytes, utf8Bytes } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import { LiveSizes } from './live-sizes.ts';
import type { Revision } from './revision.ts';

const seed = testSeed();

/** Keys that compete for one row. */
function rivals(count: number): Uint8Array[] {
  const keys: Uint8Array[] = [];
  const key = Buffer.alloc(4);
  for (let i = 0; keys.length < count; i++) {
    key.writeUInt32LE(i);
    if ((hashBytes(key) & 0xffff) === 0) keys.push(new Uint8Array(key));
  }
  return keys;
}

test('a size is remembered however old its version is, and a deletion frees its place', () => {
  const sizes = new LiveSizes();
  const [old, ...others] = rivals(12) as [Uint8Array, ...Uint8Array[]];
  sizes.replace(old, undefined, 2, 7, 300);
  let main = 1_000_000_000;
  for (const key of others) {
    sizes.replace(key, undefined, ++main, 0, 50);
    assert.equal(sizes.replace(key, { main, sub: 0 }, ++main, 0, 0), 50);
  }
  assert.equal(sizes.replace(old, { main: 2, sub: 7 }, ++main, 0, 1), 300);
});

test('a size is not taken for that of a revision 2^32 later', () => {
  const [sizes, key] = [new LiveSizes(), utf8Bytes('a')];
  sizes.replace(key, undefined, 5, 0, 300);
  assert.equal(sizes.replace(key, { main: 2 ** 32 + 5, sub: 0 }, 2 ** 32 + 6, 0, 40), 0);
  assert.equal(sizes.replace(key, { main: 2 ** 32 + 6, sub: 0 }, 2 ** 32 + 7, 0, 1), 40);
});

test(`a full row forgets sizes, and never gives a wrong one (seed ${seed})`, () => {
  const [sizes, keys, random] = [new LiveSizes(), rivals(12), seededRandom(seed)];
  const live = new Map<Uint8Array, Revision & { readonly bytes: number }>();
  let [main, sub, known, forgotten] = [2, 0, 0, 0];
  for (let i = 0; i < 5_000; i++) {
    const step = random.below(100);
    if (step < 40) [main, sub] = [main + (step === 0 ? 2 ** 31 : 1), 0];
    else sub += step < 45 ? 2 ** 11 : 1;
    const key = keys[random.below(keys.length)] as Uint8Array;
    const bytes = [0, 2 ** 21 + 1, 2 ** 21 - 1][random.below(20)] ?? 1 + random.below(999);
    const previous = live.get(key);
    const found = sizes.replace(key, previous, main, sub, bytes);
    if (found > 0) assert.equal(found, previous?.bytes);
    if (found > 0) known += 1;
    else if (previous !== undefined) forgotten += 1;
    if (bytes === 0) live.delete(key);
    else live.set(key, { main, sub, bytes });
  }
  assert.ok(known > 1_000 && forgotten > 100, `${known} known, ${forgotten} forgotten`);
});
