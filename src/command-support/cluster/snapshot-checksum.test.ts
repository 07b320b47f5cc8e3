import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { Checksum } from './snapshot-checksum.ts';

const database = Buffer.alloc(1_024, 'database');
const file = Buffer.concat([database, hash('sha256', database, 'buffer')]);

function checksumOf(bytes: Buffer, chunkBytes: number): Checksum {
  const checksum = new Checksum();
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    checksum.add(bytes.subarray(at, at + chunkBytes));
  }
  return checksum;
}

test('a snapshot has one hash and shows any damage, however it is cut into chunks', () => {
  for (const chunkBytes of [1, 31, 32, 33, 520, 1_024, 2_000]) {
    const checksum = checksumOf(file, chunkBytes);
    checksum.check();
    assert.equal(checksum.sha256(), hash('sha256', file));
    for (const at of [0, 1_023, 1_024, 1_055]) {
      const damaged = Buffer.from(file).fill((file[at] as number) ^ 1, at, at + 1);
      assert.throws(() => checksumOf(damaged, chunkBytes).check(), /does not match/);
    }
  }
});
