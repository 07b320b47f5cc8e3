import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import {
  make,
  nameOf,
  pemOf,
  extensions as x,
} from '../../../test/support/network/certificate-maker.ts';
import { parseCertificate } from '../x509/certificate.ts';
import { certificatesIn } from '../x509/pem.ts';
import { findAuthorities } from './system-authorities.ts';

const files = ['first', 'second', 'usual/a', 'own', 'one/b', 'two/c'];
const [ofNode] = certificatesIn(Buffer.from(rootCertificates[0] ?? '')).map(parseCertificate);

/** Each file holds an authority of its name, behind one that Go cannot parse. */
function system(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'authorities-'));
  t.after(() => rmSync(root, { recursive: true }));
  const at = (path: string): string => join(root, path);
  for (const subject of files) {
    const both = [[x.keyId(1), x.keyId(1)], []].map((extensions) => make({ subject, extensions }));
    mkdirSync(dirname(at(subject)), { recursive: true });
    writeFileSync(at(subject), pemOf(both));
  }
  const usual = { files: ['none', 'first', 'second'].map(at), directories: [at('usual')] };
  const trusted = (env: NodeJS.ProcessEnv, places = usual): string[] => {
    const anchors = findAuthorities(env, places);
    const own = files.flatMap((name) => anchors(nameOf(name)).map(() => name));
    return anchors(ofNode?.subject ?? Buffer.of()).length > 0 ? [...own, 'node'] : own;
  };
  return { at, trusted };
}

test('each variable replaces its own half of the usual places', (t) => {
  const { at, trusted } = system(t);
  const SSL_CERT_DIR = ['one', 'none', 'two'].map(at).join(':');
  assert.deepEqual(trusted({}), [
    'first',
    'usual/a',
    ...(process.platform === 'linux' ? [] : ['node']),
  ]);
  assert.deepEqual(trusted({ SSL_CERT_FILE: at('own') }), ['usual/a', 'own']);
  assert.deepEqual(trusted({ SSL_CERT_DIR }), ['first', 'one/b', 'two/c']);
  assert.deepEqual(trusted({ SSL_CERT_FILE: at('none'), SSL_CERT_DIR: at('none') }), []);
});

test('Node’s list counts only on a system without authorities and variables', (t) => {
  const { at, trusted } = system(t);
  const bare = { files: [], directories: [] };
  assert.deepEqual(trusted({}, bare), ['node']);
  assert.deepEqual(trusted({ SSL_CERT_FILE: at('own') }, bare), ['own']);
});

test('NODE_EXTRA_CA_CERTS adds to whatever else counts', (t) => {
  const { at, trusted } = system(t);
  const extra = { NODE_EXTRA_CA_CERTS: at('own') };
  assert.deepEqual(trusted(extra, { files: [], directories: [] }), ['own', 'node']);
  assert.deepEqual(trusted({ ...extra, SSL_CERT_FILE: at('first') }), ['first', 'usual/a', 'own']);
  assert.deepEqual(trusted({ NODE_EXTRA_CA_CERTS: at('none') }), trusted({}));
});
