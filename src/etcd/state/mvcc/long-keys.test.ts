import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../../test/support/seed.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import type { PointTxn, ReadTxn } from '../../storage/backend/backend.ts';
import { LongKeys, shortKeyBytesMax } from './long-keys.ts';

/** A name's first letter decides its list. */
function keyOf(name: string): Uint8Array {
  return utf8Bytes(name.charAt(0).repeat(shortKeyBytesMax) + name);
}

function listed(keys: LongKeys, txn: ReadTxn): string[] {
  return [...keys.range(txn, emptyBytes, undefined, undefined)].map(
    ([key, record]) => `${utf8Text(key.subarray(shortKeyBytesMax))}=${utf8Text(record)}`,
  );
}

test('a run of changes to one list stores it once', () => {
  const keys = new LongKeys();
  const calls: string[] = [];
  const txn: PointTxn = {
    get: () => void calls.push('get'),
    put: () => void calls.push('put'),
    delete: () => void calls.push('delete'),
  };
  keys.gathering(txn, () => {
    for (let i = 0; i < 900; i += 1) keys.set(txn, keyOf(`a${i}`), utf8Bytes('record'));
    assert.equal(keys.get(txn, keyOf('a900')), undefined);
  });
  assert.deepEqual(calls, ['get', 'put']);
});

test('gathered changes are seen by every read, and by none after a rollback', (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const [backend, keys] = [new MemoryBackend(), new LongKeys()];
  const linesOf = (records: ReadonlyMap<string, string>): string[] =>
    [...records.keys()].sort().map((name) => `${name}=${records.get(name)}`);
  let committed = new Map<string, string>();
  for (let round = 0; round < 300; round += 1) {
    const records = new Map(committed);
    const step = (txn: ReadTxn & PointTxn): void => {
      const name = `${'aaab'.charAt(random.below(4))}${random.below(12)}`;
      const key = keyOf(name);
      const found = keys.get(random.below(8) === 0 ? { get: txn.get.bind(txn) } : txn, key);
      assert.equal(found && utf8Text(found), records.get(name));
      if (random.below(8) === 0) assert.deepEqual(listed(keys, txn), linesOf(records));
      const record = random.below(3) === 0 ? undefined : utf8Bytes(String(random.below(1_000)));
      if (record === undefined) records.delete(name);
      else records.set(name, utf8Text(record));
      keys.set(txn, key, record);
      // The store reuses this memory.
      for (const bytes of [key, record]) bytes?.fill(0);
    };
    const fails = random.below(5) === 0;
    const write = (): void =>
      backend.write((txn) =>
        keys.gathering(txn, () => {
          for (let left = random.below(10); left > 0; left -= 1) step(txn);
          if (fails) throw new Error('rolled back');
        }),
      );
    if (fails) assert.throws(write, /rolled back/);
    else write();
    if (!fails) committed = records;
    backend.read((txn) => assert.deepEqual(listed(new LongKeys(), txn), linesOf(committed)));
  }
});
