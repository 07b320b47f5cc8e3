import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { testSeed } from '../../../../../test/support/seed.ts';
import { utf8Bytes, utf8Text } from '../../../../base/bytes.ts';
import { seededRandom } from '../../../../base/random.ts';
import { ChunkPool, hashKey } from './pending-writes.ts';
import { demandPeriodMs, Layer, ReadCache } from './read-cache.ts';

const bytesMax = 20_000;

/** Returns undefined on a cache miss. */
const options = { bytesMax, lookupsMin: 100, clock: new ManualClock() };

function found(cache: ReadCache, key: Uint8Array): string | undefined {
  const hash = hashKey('index', key);
  for (const { writes } of cache.consult()) {
    const id = writes.find('index', key, hash);
    if (id < 0) continue;
    const value = writes.valueOf(id);
    return value === undefined ? 'deleted' : utf8Text(value);
  }
  return undefined;
}

function bytesOf(cache: ReadCache): number {
  return cache.layers.reduce((sum, { writes }) => sum + writes.bytes, 0);
}

void test('the cache returns only the last committed value and stays within its size', () => {
  const seed = testSeed();
  console.log(`read cache seed ${seed}`);
  const random = seededRandom(seed);
  const pool = new ChunkPool(8);
  const cache = new ReadCache(pool, options);
  const store = new Map<string, string>();
  let hits = 0;
  for (let step = 0; step < 20_000; step++) {
    const name = `k${random.below(400)}`;
    if (random.below(40) === 0) {
      const layer = new Layer(pool);
      for (let i = random.below(random.below(4) === 0 ? 300 : 10); i > 0; i--) {
        const key = `k${random.below(400)}`;
        const value = random.below(5) === 0 ? undefined : `${step}-${i}`;
        layer.writes.set('index', utf8Bytes(key), value === undefined ? value : utf8Bytes(value));
        store.set(key, value ?? 'deleted');
      }
      layer.committed = true;
      cache.committed(layer);
      layer.freeWhenUnused();
      assert.ok(bytesOf(cache) <= 2 * bytesMax, `${bytesOf(cache)} bytes`);
      // A large commit takes at least a quarter of the cache and closes the open layer, however
      // small. The worst case is four large layers with small ones before, between and after them.
      assert.ok(cache.layers.length <= 9, `${cache.layers.length} layers`);
    }
    const value = found(cache, utf8Bytes(name));
    const expected = store.get(name) ?? 'deleted';
    if (value !== undefined) {
      assert.equal(value, expected);
      hits += 1;
    } else if (expected !== 'deleted') {
      cache.fill('index', utf8Bytes(name), utf8Bytes(expected));
    }
  }
  assert.ok(hits > 1_000);
});

void test('a large value is not cached', () => {
  const cache = new ReadCache(new ChunkPool(1), { ...options, bytesMax: 16 * 1024 * 1024 });
  cache.fill('index', utf8Bytes('large'), new Uint8Array(100_000));
  assert.equal(found(cache, utf8Bytes('large')), undefined);
});

void test('a commit far larger than the cache is not kept, and leaves no outdated value', () => {
  const pool = new ChunkPool(1);
  const cache = new ReadCache(pool, options);
  cache.fill('index', utf8Bytes('k'), utf8Bytes('old'));
  const layer = new Layer(pool);
  layer.writes.set('index', utf8Bytes('k'), new Uint8Array(4 * bytesMax));
  cache.committed(layer);
  assert.equal(found(cache, utf8Bytes('k')), undefined);
  cache.fill('index', utf8Bytes('k'), utf8Bytes('new'));
  assert.equal(found(cache, utf8Bytes('k')), 'new');
});

void test('a cache that is not read stays empty, and never returns a replaced value', () => {
  const pool = new ChunkPool(8);
  const cache = new ReadCache(pool, options);
  const key = utf8Bytes('key');
  const commit = (value: string): void => {
    const layer = new Layer(pool);
    layer.writes.set('index', key, utf8Bytes(value));
    layer.writes.set('index', utf8Bytes('filler'), new Uint8Array(bytesMax / 4));
    layer.committed = true;
    cache.committed(layer);
    layer.freeWhenUnused();
  };
  for (let i = 0; i < 10; i++) commit(`unread ${i}`);
  assert.equal(bytesOf(cache), 0);
  assert.equal(found(cache, key), undefined);
  commit('wanted');
  assert.equal(found(cache, key), 'wanted');
});

void test('the cache holds memory only while lookups are frequent', () => {
  const clock = new ManualClock();
  const cache = new ReadCache(new ChunkPool(1), { ...options, clock });
  const bytesAfterPeriod = (lookups: number): number => {
    for (let i = 0; i < lookups; i++) {
      const key = utf8Bytes(`${clock.monotonicMs()}`);
      clock.advance(demandPeriodMs / lookups);
      if (found(cache, key) === undefined) cache.fill('index', key, key);
    }
    return bytesOf(cache);
  };
  const isHeld = [200, 200, 50, 50, 200].map((lookups) => bytesAfterPeriod(lookups) > 0);
  assert.deepEqual(isHeld, [true, true, false, false, true]);
});
