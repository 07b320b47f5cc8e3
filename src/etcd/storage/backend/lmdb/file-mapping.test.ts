import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mappedRead } from './file-mapping.ts';

test('a read that would overrun its buffer is refused before any memory is touched', (t) => {
  const read = mappedRead({ address: 0n, bytes: 100 });
  if (read === undefined) return t.skip('needs the C library');
  for (const at of [-1, 5]) assert.throws(() => read(Buffer.alloc(8), at, 4, 0), /fits its buffer/);
  assert.equal(read(Buffer.alloc(8), 0, 4, 100), 0);
});
