import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesOf } from '../../base/text/go-text.ts';
import { lastArguments } from './raw-arguments.ts';

test('keys of any bytes come from the command line as they were typed', () => {
  const key = Buffer.of(0x6b, 0xff, 0xfe);
  const words = [Buffer.from('node\0cli.ts\0ctl\0put\0'), key, Buffer.from('\0\0')];
  const found = lastArguments(Buffer.concat(words), 3);
  assert.deepEqual(
    found.map((word) => Buffer.from(bytesOf(word))),
    [Buffer.from('put'), key, Buffer.from('')],
  );
});
