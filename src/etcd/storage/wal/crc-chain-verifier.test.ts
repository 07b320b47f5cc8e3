import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32c } from '@node-rs/crc32';
import { CrcChainVerifier } from './crc-chain-verifier.ts';

test('thousands of records are verified, on both sides of each growth of their list', () => {
  const [count, recordBytes, dataBytes, crcBefore] = [2_100, 16, 9, 5];
  const holds = (damaged?: number): boolean => {
    const bytes = Buffer.alloc(count * recordBytes, 'some data of a record');
    const verifier = new CrcChainVerifier();
    for (let i = 0, crc = crcBefore; i < count; i++) {
      const start = i * recordBytes;
      crc = crc32c(bytes.subarray(start, start + dataBytes), crc);
      verifier.add(start, start + dataBytes, crc);
      if (i === damaged) bytes[start] = 0;
    }
    return verifier.holds(bytes, crcBefore);
  };
  assert.equal(holds(), true);
  assert.deepEqual([0, 1_023, 1_024, 2_047, 2_048, count - 1].filter(holds), []);
});
