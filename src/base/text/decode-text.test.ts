import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeText, plainPem } from './decode-text.ts';

const text = 'name: é\r\nsize: 3 😀\n';
const unix = 'name: é\nsize: 3 😀\n';
const utf16le = Buffer.from(`\ufeff${text}`, 'utf16le');

const readable: readonly (readonly [saved: string, bytes: Buffer, read: string])[] = [
  ['UTF-8', Buffer.from(text), unix],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`), unix],
  ['UTF-16, little endian', utf16le, unix],
  ['UTF-16, big endian', Buffer.from(utf16le).swap16(), unix],
  ['with CR alone', Buffer.from(text.replaceAll('\r\n', '\r')), unix],
  ['nothing', Buffer.alloc(0), ''],
  ['a replacement that was typed', Buffer.from('a: \ufffd\n'), 'a: \ufffd\n'],
];
for (const [saved, bytes, read] of readable) {
  test(`a text file is decoded correctly: ${saved}`, () => assert.equal(decodeText(bytes), read));
}

const notUtf8 = 'it is not UTF-8 text: save the file as UTF-8';
const refused: readonly (readonly [what: string, bytes: Buffer, reason: string])[] = [
  ['Latin-1', Buffer.from('name: m\ndir: /donn\u00e9es\n', 'latin1'), notUtf8],
  ['a letter cut off', Buffer.of(0x61, 0xc3), notUtf8],
  [
    'UTF-16 without a mark',
    Buffer.from('name: m', 'utf16le'),
    'line 1: control character U+0000; if the file was saved as UTF-16, save it as UTF-8',
  ],
  ['UTF-16 without a mark and with other letters', Buffer.from('name: \u00e9', 'utf16le'), notUtf8],
  ['a control character', Buffer.from('a: b\nc: \u0001'), 'line 2: control character U+0001'],
  ['half of UTF-16', utf16le.subarray(0, -1), 'it is not UTF-16LE text: save the file as UTF-8'],
];
for (const [what, bytes, message] of refused) {
  test(`invalid text is refused with the cause: ${what}`, () => {
    assert.throws(() => decodeText(bytes), { message });
  });
}

test('a certificate saved by an editor loads, whatever the encoding of its comments', () => {
  const pem = '-----BEGIN CERTIFICATE-----\nAA==\n';
  const comment = Buffer.from('Zürich\n', 'latin1');
  assert.equal(plainPem(Buffer.from(`\ufeff${pem}`)).toString(), pem);
  assert.equal(plainPem(Buffer.from(`\ufeff${pem}`, 'utf16le')).toString(), pem);
  assert.deepEqual(plainPem(comment), comment);
});
