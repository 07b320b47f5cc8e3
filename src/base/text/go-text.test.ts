import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesOf, parseInteger, quoted, textOf, unquote } from './go-text.ts';

test('no byte is lost between arguments and keys', () => {
  const all = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  const texts = [Buffer.from('plain'), Buffer.from('ä€𝄞'), all, Buffer.from([0xf0, 0x9d, 0x84])];
  for (const bytes of texts) assert.deepEqual(Buffer.from(bytesOf(textOf(bytes))), bytes);
  assert.equal(textOf(Buffer.from('ä€𝄞')), 'ä€𝄞');
});

const rows: readonly (readonly [text: string, shown: string])[] = [
  ['a b', '"a b"'],
  ['"\\', '"\\"\\\\"'],
  ['\x07\b\f\n\r\t\v', '"\\a\\b\\f\\n\\r\\t\\v"'],
  ['\x00\x7f', '"\\x00\\x7f"'],
  ['ä€𝄞', '"ä€𝄞"'],
  ['\u00a0\u200b', '"\\u00a0\\u200b"'],
  ['\udcff', '"\\xff"'],
];

for (const [text, shown] of rows) {
  test(`${shown} is how Go quotes it, and is read back`, () => {
    assert.equal(quoted(bytesOf(text)), shown);
    assert.deepEqual(unquote(`${shown} more`), { value: text, length: shown.length });
  });
}

test('invalid quoted text is rejected', () => {
  for (const text of ['', 'a', '"a', '"\\q"', "'a'"]) assert.equal(unquote(text), undefined, text);
});

test('numbers are 64 bits wide, signed or not', () => {
  assert.deepEqual(parseInteger('7fffffffffffffff', 16, 'Int'), { value: 2n ** 63n - 1n });
  assert.deepEqual(parseInteger('ffffffffffffffff', 16, 'Uint'), { value: 2n ** 64n - 1n });
  assert.deepEqual(parseInteger('-12', 10, 'Int'), { value: -12n });
  const refused = [
    ['8000000000000000', 16, 'Int', 'value out of range'],
    ['x', 10, 'Int', 'invalid syntax'],
    ['-1', 10, 'Uint', 'invalid syntax'],
    ['', 10, 'Int', 'invalid syntax'],
  ] as const;
  for (const [text, base, kind, why] of refused) {
    const error = `strconv.Parse${kind}: parsing "${text}": ${why}`;
    assert.deepEqual(parseInteger(text, base, kind), { error });
  }
});
