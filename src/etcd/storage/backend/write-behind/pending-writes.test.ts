import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../../test/support/seed.ts';
import { seededRandom } from '../../../../base/random.ts';
import { ChunkPool, chunkBytes, hashKey, PendingWrites } from './pending-writes.ts';

const keys = ['a', 'b', 'c', 'd'].map((key) => Buffer.from(key));

test('values of any length are replaced, deleted and rolled back', (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const lengths = [0, 20, 128, 4_095, 4_096, chunkBytes - 1, chunkBytes, chunkBytes + 1];
  const pool = new ChunkPool(4);
  for (let round = 0; round < 10; round++) {
    const writes = new PendingWrites(pool);
    let expected = new Map<Buffer, Buffer | undefined>();
    for (let txn = 0; txn < 20; txn++) {
      writes.begin();
      const changed = new Map(expected);
      for (let i = random.below(6); i > 0; i--) {
        const key = keys[random.below(keys.length)] as Buffer;
        const length = lengths[random.below(lengths.length + 1)];
        const value = length === undefined ? undefined : Buffer.alloc(length, 8 * txn + i);
        writes.set('index', key, value);
        changed.set(key, value);
      }
      if (random.below(3) === 0) writes.rollBack();
      else expected = changed;
      assert.equal(writes.count, expected.size);
      for (const [key, value] of expected) {
        assert.deepEqual(writes.valueOf(writes.find('index', key, hashKey('index', key))), value);
      }
    }
    writes.release();
  }
});

test('a long value that is rewritten again and again is held only a few times', () => {
  const writes = new PendingWrites(new ChunkPool(0));
  const value = Buffer.alloc(10_000);
  for (let i = 0; i < 1_000; i++) {
    if (i % 100 === 0) writes.begin();
    writes.set('index_long', keys[0] as Buffer, value);
    assert.ok(writes.bytes < 4 * value.length, `${writes.bytes} bytes after ${i} writes`);
  }
});

test('a trim drops the chunks that nothing took since the last one', () => {
  const pool = new ChunkPool(4);
  const chunks = [pool.take(), pool.take(), pool.take()];
  pool.give(chunks);
  pool.trim();
  pool.give([pool.take(), pool.take()]);
  pool.trim();
  const reused = [pool.take(), pool.take(), pool.take()].map((chunk) => chunks.includes(chunk));
  assert.deepEqual(reused, [true, true, false]);
});
