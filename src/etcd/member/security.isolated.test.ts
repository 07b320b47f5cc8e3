import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { configOf } from '../../../test/support/member/parsed-command.ts';
import { ecKey, keyPemOf, make, pemOf } from '../../../test/support/network/certificate-maker.ts';
import { silentLog } from '../../base/log.ts';
import { messageWithCauses } from '../../base/text/error-text.ts';
import { checkSecurity } from './security.ts';

/** Checks the security of a member with https on both ports. `@` in a flag is the files' folder. */
async function open(t: TestContext, hasEtcdData: boolean, flags: string) {
  const folder = mkdtempSync(join(tmpdir(), 'security-'));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [name, curve] of Object.entries({ good: 'P-256', weak: 'P-224' })) {
    const own = make({ subject: name, key: ecKey(curve), extensions: [] });
    writeFileSync(join(folder, name), pemOf([own]) + keyPemOf(own));
  }
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 1024 });
  writeFileSync(join(folder, 'short'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const data = join(folder, 'data');
  mkdirSync(join(data, 'member/snap'), { recursive: true });
  if (hasEtcdData) writeFileSync(join(data, 'member/snap/db'), Buffer.alloc(4096));
  const config = configOf([
    `--data-dir=${data}`,
    '--listen-peer-urls=https://127.0.0.1:1',
    ...['listen', 'advertise'].map((what) => `--${what}-client-urls=https://127.0.0.1:2`),
    ...flags.replaceAll('@', `${folder}/`).split(' '),
  ]);
  const before = readdirSync(data, { recursive: true });
  const warnings: string[] = [];
  try {
    await checkSecurity(config, { ...silentLog, warn: (line) => warnings.push(line) });
    return `starts: ${warnings.join()}`;
  } catch (error) {
    assert.deepEqual(readdirSync(data, { recursive: true }), before);
    return `refused: ${messageWithCauses(error)}`;
  }
}

const clients = '--cert-file=@good --key-file=@good';
const peers = '--peer-cert-file=@good --peer-key-file=@good';

test('unusable files of either port are refused', async (t) => {
  assert.equal(await open(t, true, `${clients} ${peers}`), 'starts: ');
  const rows = [
    [
      `--cert-file=@weak --key-file=@weak ${peers}`,
      /^refused: cannot use .*weak: tls: unsupported/,
    ],
    [`${clients} --trusted-ca-file=@none ${peers}`, /^refused: open .*none: no such file/],
    [
      `${clients} --peer-cert-file=@good --peer-key-file=@weak --peer-client-cert-file=@good --peer-client-key-file=@good`,
      /^refused: .*private key does not match/,
    ],
    [
      `${clients} ${peers} --tls-max-version=TLS1.2 --cipher-suites=TLS_RSA_WITH_RC4_128_SHA`,
      /^refused: .*none of the cipher suites/,
    ],
  ] as const;
  for (const [flags, words] of rows) assert.match(await open(t, true, flags), words);
});

test('settings that would lock out etcd’s callers stop a conversion, and only that', async (t) => {
  process.env['HTTPS_PROXY'] = 'socks5://proxy';
  process.env['NO_PROXY'] = 'other';
  const two =
    'default=https://127.0.0.1:1,b=https://b:1 --initial-advertise-peer-urls=https://127.0.0.1:1';
  const rows = [
    [`${clients} --peer-auto-tls --peer-client-cert-auth`, 'beside --peer-auto-tls'],
    [`--auto-tls --trusted-ca-file=@good ${peers}`, 'beside --auto-tls'],
    [`${clients} ${peers} --peer-cert-allowed-cn=a`, 'without --peer-trusted-ca-file'],
    [`${clients} ${peers} --initial-cluster=${two}`, 'without the proxy socks5://proxy'],
    [`${clients} ${peers} --auth-token=jwt,priv-key=@short,sign-method=RS256`, 'logins fail'],
  ] as const;
  for (const [flags, words] of rows) {
    assert.match(await open(t, true, flags), new RegExp(`^refused: .*not taken over: .*${words}`));
    assert.match(await open(t, false, flags), new RegExp(`^starts: .*${words}`));
  }
});
