import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { seededRandom } from '../../../base/random.ts';
import { ChunkPool, PendingWrites } from './write-behind/pending-writes.ts';

test('keys sort bytewise, whatever prefixes, lengths and last zeros they have', (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const prefixes = ['', '\0', '/registry/pods/', '/registry/pods/default/', '\xff\xff\xff\xff\xff'];
  const alphabets = ['\0', '\0\x01', '0123456789', '\0\x7f\x80\xff'];
  for (let round = 0; round < 40; round++) {
    const alphabet = alphabets[round % alphabets.length] as string;
    const writes = new PendingWrites(new ChunkPool(0));
    const keys = new Set<string>();
    // The second batch is merged into the sorted first one.
    for (const count of [random.below(1_200), random.below(40)]) {
      for (let i = 0; i < count; i++) {
        let key = prefixes[random.below(1 + (round % prefixes.length))] as string;
        for (let n = random.below(24); n >= 0; n--) key += alphabet[random.below(alphabet.length)];
        keys.add(key);
        writes.set('index', Buffer.from(key, 'latin1'), undefined);
      }
      const sorted = writes.inOrder('index').map((id) => writes.keyOf(id).toString('latin1'));
      assert.deepEqual(sorted, [...keys].sort());
    }
  }
});
