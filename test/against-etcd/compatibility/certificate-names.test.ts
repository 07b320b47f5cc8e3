/** Go's library and etcd-ts must read the same names from random certificates. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { parseCertificate } from '../../../src/base/x509/certificate.ts';
import { isCertificateFor } from '../../../src/base/x509/host-names.ts';
import {
  type RawAltName,
  type RawAttribute,
  rawCertificate,
} from '../../support/network/raw-certificate.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';

const hosts = [
  'a.b',
  'x.a.b',
  'A.b.',
  'a_b',
  '-a.b',
  '10.0.0.1',
  '[fd00::1]',
  '::ffff:10.0.0.1',
  '*.a.b',
  '*',
];
const dnsNames = [
  'a.b',
  '*.a.b',
  '*.b',
  'a.b.',
  '*',
  '',
  'a_b',
  'x*.a.b',
  'é.b',
  '-a.b',
  'A.B',
  '.',
];
const addresses = ['0a000001', `fd${'0'.repeat(29)}1`, `${'0'.repeat(20)}ffff0a000001`, '0a0000'];
const fragments = [
  'root',
  'a',
  ',',
  '+',
  '/',
  '\\',
  '=',
  ' ',
  '\n',
  '\0',
  'é',
  '😀',
  '@',
  '*',
  '1',
  '\ufeff',
  'CN=',
];
const tags = [0x0c, 0x0c, 0x0c, 0x13, 0x13, 0x16, 0x14, 0x1e, 0x12, 0x1c, 0x1a];
const types = [
  '2.5.4.3',
  '2.5.4.3',
  '2.5.4.3',
  '2.5.4.10',
  '2.5.4.11',
  '0.9.2342.19200300.100.1.1',
];

const hasGo = spawnSync('go', ['version']).status === 0;

test('random certificates yield the same names as in etcd', {
  skip: hasGo ? false : 'needs Go',
}, () => {
  const seed = testSeed();
  const random = seededRandom(seed);
  const certificates = Array.from({ length: rounds(2_000) }, () =>
    rawCertificate(
      list(random, 4, () => list(random, 3, () => attribute(random))),
      altNames(random),
    ),
  );
  const input = certificates.map((raw) => [raw.toString('hex'), ...hosts].join(' ')).join('\n');
  const program = join(import.meta.dirname, 'certificate-names.go');
  // With the settings of test/peers/build.sh, Go's library is compiled already.
  const options = { input, maxBuffer: 2 ** 28, env: { ...process.env, CGO_ENABLED: '0' } };
  const { stdout, stderr } = spawnSync('go', ['run', '-trimpath', program], options);
  const answers = stdout.toString().trimEnd().split('\n');
  assert.equal(answers.length, certificates.length, stderr.toString());
  certificates.forEach((raw, at) => {
    const hint = `SEED=${seed}, certificate ${at}: ${raw.toString('hex')}`;
    assert.deepEqual(ours(raw), JSON.parse(answers[at] as string), hint);
  });
});

function ours(raw: Buffer) {
  try {
    const names = parseCertificate(raw);
    return {
      commonName: names.commonName,
      hosts: hosts.map((host) => isCertificateFor(names, host)),
    };
  } catch {
    return null;
  }
}

function attribute(random: Random): RawAttribute {
  const tag = oneOf(random, tags);
  const text = list(random, 4, () => oneOf(random, fragments)).join('');
  const isWide = tag === 0x1e && random.below(8) > 0;
  const value = isWide
    ? Buffer.from(text, 'utf16le').swap16()
    : Buffer.from(text, random.below(8) === 0 ? 'latin1' : 'utf8');
  return { type: oneOf(random, types), tag, value };
}

function altNames(random: Random): RawAltName[] {
  return list(random, 4, () =>
    random.below(2) === 0
      ? { choice: 2, value: Buffer.from(oneOf(random, dnsNames)) }
      : { choice: 7, value: Buffer.from(oneOf(random, addresses), 'hex') },
  );
}

function list<T>(random: Random, most: number, make: () => T): T[] {
  return Array.from({ length: random.below(most) }, make);
}

function oneOf<T>(random: Random, values: readonly T[]): T {
  return values[random.below(values.length)] as T;
}
