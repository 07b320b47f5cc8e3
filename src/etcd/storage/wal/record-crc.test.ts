import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32c } from '@node-rs/crc32';
import { recordCrc } from './record-crc.ts';

test('the CRC equals the native one at every length and alignment', () => {
  const memory = Uint8Array.from({ length: 520 }, (_, i) => Math.imul(i, 0x9e3779b1) >>> 24);
  const view = new DataView(memory.buffer, 3);
  let crc = 0;
  for (let start = 0; start < 8; start += 1) {
    for (let end = start; end <= view.byteLength; end += 1) {
      const expected = crc32c(memory.subarray(3 + start, 3 + end), crc);
      assert.equal(recordCrc(view, start, end, crc), expected);
      crc = expected;
    }
  }
});
