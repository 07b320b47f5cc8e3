import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type RawAttribute,
  rawCertificate,
} from '../../../test/support/network/raw-certificate.ts';
import { parseCertificate } from './certificate.ts';
import { derTag } from './der.ts';
import { isCertificateFor } from './host-names.ts';

const text = (type: string, value: string): RawAttribute => ({
  type,
  tag: derTag.utf8String,
  value: Buffer.from(value),
});
const cn = (value: string): RawAttribute => text('2.5.4.3', value);
const unit = (value: string): RawAttribute => text('2.5.4.11', value);
const typed = (tag: number, value: Buffer): RawAttribute => ({ type: '2.5.4.3', tag, value });
const utf16 = (value: string): Buffer => Buffer.from(value, 'utf16le').swap16();

const rows: readonly (readonly [string, RawAttribute[][], string])[] = [
  ['the last of two common names', [[cn('root')], [cn('alice')]], 'alice'],
  ['the last one also within one relative name', [[cn('root'), cn('alice')], [unit('x')]], 'alice'],
  ['nothing of the last one that is empty', [[cn('root')], [cn('')]], ''],
  [
    'no unit that looks like a name',
    [[unit('x\nCN=root')], [cn('a, CN=root + O=b/CN=c')]],
    'a, CN=root + O=b/CN=c',
  ],
  ['a mark in front as part of the name', [[cn('\ufeffroot')]], '\ufeffroot'],
  ['letters behind a zero', [[cn('root\0.alice')]], 'root\0.alice'],
  ['letters of Latin-1 in T.61', [[typed(derTag.t61String, Buffer.of(0xe9))]], 'é'],
  ['two bytes a letter, and no zero at the end', [[typed(derTag.bmpString, utf16('é\0'))]], 'é'],
  ['none', [[unit('x')]], ''],
];
for (const [what, subject, expected] of rows) {
  test(`a certificate names ${what}`, () => {
    assert.equal(parseCertificate(rawCertificate(subject)).commonName, expected);
  });
}

const unreadable: readonly (readonly [string, RawAttribute])[] = [
  ['bytes that are no UTF-8', typed(derTag.utf8String, Buffer.of(0xe9))],
  ['a sign that its type lacks', typed(derTag.printableString, Buffer.from('a@b'))],
  ['letters among digits', typed(derTag.numericString, Buffer.from('1a'))],
  ['half a letter', typed(derTag.bmpString, Buffer.of(0))],
  ['a type that Go does not know', typed(0x1c, Buffer.of(0, 0, 0, 0x61))],
];
for (const [what, attribute] of unreadable) {
  test(`a certificate is refused for ${what}, also beside a good name`, () => {
    const raw = rawCertificate([[attribute], [cn('root')]]);
    assert.throws(() => parseCertificate(raw), /invalid RDNSequence/);
  });
}

test('a certificate is for the hosts among its alternative names, never for its subject', () => {
  const dns = (value: string) => ({ choice: 2, value: Buffer.from(value) });
  const raw = rawCertificate(
    [[cn('subject.example')]],
    [
      dns('a.example'),
      dns('*.b.example'),
      dns('x, DNS:c.example'),
      dns('f*.d.example'),
      { choice: 7, value: Buffer.of(10, 0, 0, 1) },
      { choice: 7, value: Buffer.from(`fd${'00'.repeat(14)}01`, 'hex') },
    ],
  );
  const names = parseCertificate(raw);
  const yes = ['a.example', 'A.Example.', 'one.b.example', '10.0.0.1', '::ffff:10.0.0.1'];
  const no = ['subject.example', 'b.example', 'a.one.b.example', 'c.example', 'foo.d.example'];
  for (const host of [...yes, 'fd00::1', '[fd00::1]'])
    assert.ok(isCertificateFor(names, host), host);
  for (const host of [...no, '10.0.0.2', '', '.']) assert.ok(!isCertificateFor(names, host), host);
});
