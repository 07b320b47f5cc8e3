import assert from 'node:assert/strict';
import { test } from 'node:test';
import { passwordText } from './password-text.ts';

const source = { name: 'login', key: 'password', isOurs: false };
const read = (bytes: string | Uint8Array) =>
  passwordText(source, { password: Buffer.from(bytes).toString('base64') });

for (const text of ['x', ' two words ', 'пароль', '合言葉', 'a:b"c\'$d', 'x'.repeat(72)]) {
  test(`${JSON.stringify(text)} is a password as it stands`, () => {
    assert.deepEqual(read(text), { kind: 'text', text });
  });
}

const refused: readonly [string, ReturnType<typeof read>, RegExp][] = [
  ['a Secret without the key', passwordText(source, { other: '' }), /has no key password/],
  ['a Secret without data', passwordText(source, undefined), /has no key password/],
  ['an empty password', read(''), /is empty/],
  ['a line end, which echo adds', read('secret\n'), /`echo` adds.*--from-literal=password=/],
  ['a line end of Windows', read('secret\r\n'), /line end/],
  ['more than bcrypt looks at', read('ж'.repeat(37)), /more than 72 bytes/],
  ['invalid UTF-8', read(Uint8Array.of(0xff, 0xfe)), /not UTF-8/],
  ['a zero byte', read('a\0b'), /control characters/],
];

for (const [what, reading, words] of refused) {
  test(`${what} is refused, by the Secret's name`, () => {
    assert.ok(reading.kind === 'unusable');
    assert.equal(reading.reason, 'SecretInvalid');
    assert.match(reading.message, /^Secret login: /);
    assert.match(reading.message, words);
  });
}
