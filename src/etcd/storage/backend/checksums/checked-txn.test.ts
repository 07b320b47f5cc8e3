import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBackend } from '../../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../../base/bytes.ts';
import { Code } from '../../../../proto/errors.ts';
import type { Entry, ReadTxn } from '../backend.ts';
import { withChecksums } from './checked-backend.ts';
import { CheckedTxn } from './checked-txn.ts';

const names = ['a', 'b', 'c'];

/** A store whose reads of the key `b` pass through `spoil`. */
function reader(spoil: (value: Uint8Array) => void, hasOtherCopies = false) {
  const memory = Object.assign(new MemoryBackend(), { hasChecksums: true });
  withChecksums(memory).write((txn) => {
    for (const name of names) txn.put('index', utf8Bytes(name), Uint8Array.of(0, 1));
    for (const name of names) txn.put('authUsers', utf8Bytes(name), Uint8Array.of(0, 1));
  });
  const below = memory.latest;
  const passed = (bucket: string, entry: Entry): Entry => {
    if (bucket !== 'checksums' && utf8Text(entry[0]) === 'b') spoil(entry[1]);
    return entry;
  };
  const txn: ReadTxn = {
    get: (bucket, key) => {
      const value = below.get(bucket, key);
      return value && passed(bucket, [key, value])[1];
    },
    find: (bucket, key, place) => place.owned(txn.get(bucket, key)),
    *range(bucket, ...rest) {
      for (const entry of below.range(bucket, ...rest)) yield passed(bucket, entry);
    },
    count: (...range) => below.count(...range),
  };
  const told: string[] = [];
  const checked = new CheckedTxn(txn, {
    found: (finding) => void told.push(finding),
    suspect: () => void told.push('suspect'),
    hasOtherCopies: () => hasOtherCopies,
  });
  return { checked, told };
}

const flip = (value: Uint8Array): void => void (value[1] = 3);

for (const bucket of ['index', 'authUsers'] as const) {
  const reads = {
    lookup: (txn: ReadTxn) => txn.get(bucket, utf8Bytes('b'))?.[1],
    range: (txn: ReadTxn) =>
      Array.from(txn.range(bucket, emptyBytes, undefined), ([key, value]) => [key[0], value[1]]),
  };
  for (const [kind, read] of Object.entries(reads)) {
    test(`a ${kind} in ${bucket} that is wrong only once is right, and makes no finding`, () => {
      let left = 1;
      const { checked, told } = reader((value) => void (left-- > 0 && flip(value)));
      assert.deepEqual(read(checked), read(reader(() => {}).checked));
      assert.deepEqual([told, left < 0], [[], true]);
    });

    test(`a ${kind} in ${bucket} that is wrong twice makes a finding`, () => {
      const { checked, told } = reader(flip);
      assert.throws(() => read(checked), { code: Code.dataLoss });
      assert.deepEqual(told, [
        `the record of "b" in the table ${bucket} does not match its checksum`,
      ]);
    });

    test(`an I/O error in a ${kind} in ${bucket} makes no finding`, () => {
      const { checked, told } = reader(() => {
        throw Object.assign(new Error('I/O error'), { code: 5 });
      });
      assert.throws(() => read(checked), { message: 'I/O error' });
      assert.deepEqual(told, []);
    });
  }
}

test("lmdb's own error fails the read, and leaves the finding to a walk", () => {
  const { checked, told } = reader(() => {
    throw Object.assign(new Error('MDB_CORRUPTED'), { code: -30_796 });
  });
  assert.throws(() => checked.get('index', utf8Bytes('b')), /cannot read the key "b"$/);
  assert.deepEqual(told, ['suspect']);
});

test('an error names neither a user nor the damaged neighbour of a key', () => {
  const { checked } = reader(flip, true);
  const ending = (subject: string) => ({
    code: Code.unavailable,
    message: new RegExp(`${subject}$`),
  });
  assert.throws(() => checked.get('authUsers', utf8Bytes('b')), ending('the table authUsers'));
  assert.throws(() => checked.get('index', utf8Bytes('az')), ending('read the key "az"'));
  const upToIt = () => [...checked.range('index', utf8Bytes('a'), utf8Bytes('az'))];
  assert.throws(upToIt, ending('what follows the key "a"'));
});
