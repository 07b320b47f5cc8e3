import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { zstdCompressSync } from 'node:zlib';
import * as age from 'age-encryption';
import { readCommandLine } from '../../command-line/command-line.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { Failure } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { Session } from '../../command-support/session/session.ts';
import { DamagedBackup } from './backups.ts';
import { type Encryption, encryptionOf, identityFlags, recipientFlags } from './encryption.ts';

const folder = mkdtempSync(join(tmpdir(), 'age-keys-'));
after(() => rmSync(folder, { recursive: true }));

const [secretA, secretB] = [await age.generateIdentity(), await age.generateIdentity()];
const publicA = await age.identityToRecipient(secretA);
const publicB = await age.identityToRecipient(secretB);
const keygenA = `# created: 2026-01-01T00:00:00Z\n# public key: ${publicA}\n${secretA}\n`;

function fileOf(content: string | Uint8Array): string {
  const path = join(folder, randomBytes(4).toString('hex'));
  writeFileSync(path, content);
  return path;
}

function given(
  argv: readonly string[],
  environment: Environment = {},
  flags: readonly Flag[] = [...recipientFlags, ...identityFlags],
): Promise<Encryption> {
  const line = readCommandLine({ name: 'test', about: '', flags }, argv);
  assert.equal(line.kind, 'command');
  return encryptionOf({ ...line, session: { environment } as Session });
}

async function* chunksOf(bytes: Uint8Array, size = 50_000): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) {
    yield await Promise.resolve(bytes.subarray(at, at + size));
  }
}

const writer = await given([`--encrypt-to=${publicA},${publicB}`]);
const reader = await given([], { ETCD_TS_AGE_IDENTITY: secretA });
const plain = randomBytes(200_000);
const sealed = await buffer(writer.encrypt(chunksOf(plain)));
const opened = (bytes: Uint8Array, by = reader): Promise<Buffer> =>
  buffer(by.decrypt(chunksOf(bytes), 'the file'));

test('each recipient opens the file, whatever its size', async () => {
  const other = await given([`--identity-file=${fileOf(secretB)}`]);
  assert.deepEqual(await opened(sealed, other), plain);
  for (const bytes of [Buffer.alloc(0), Buffer.of(1), Buffer.alloc(1_000_000)]) {
    const file = await buffer(writer.encrypt(chunksOf(bytes)));
    assert.ok(file.length < 1000);
    assert.deepEqual(await buffer(reader.decrypt(chunksOf(file, 7), 'the file')), bytes);
  }
});

test('a file that age encrypted without zstd is read, and a cut zstd inside is damaged', async () => {
  const encrypter = new age.Encrypter();
  encrypter.addRecipient(publicA);
  assert.equal(String(await opened(await encrypter.encrypt('text'))), 'text');
  const cut = await encrypter.encrypt(zstdCompressSync(plain).subarray(0, -9));
  await assert.rejects(opened(cut), { name: 'DamagedBackup', message: /be decompressed/ });
});

test('a cut, altered or lengthened file is damaged', async () => {
  const payload = sealed.indexOf('\n', sealed.indexOf('\n--- ') + 1) + 17;
  const cuts = [0, 10, 100, payload - 3, payload, payload + 65_552, sealed.length - 1];
  const altered = [3, payload - 30, payload - 3, payload + 70_000, sealed.length - 1].map((at) =>
    sealed.map((byte, i) => (i === at ? byte ^ 1 : byte)),
  );
  const longer = Buffer.concat([sealed, Buffer.of(0)]);
  for (const bytes of [...cuts.map((at) => sealed.subarray(0, at)), ...altered, longer]) {
    await assert.rejects(opened(bytes), DamagedBackup);
  }
});

test('a missing or wrong key is no damage, and the message names the keys', async () => {
  const wrong = await given([], { ETCD_TS_AGE_IDENTITY: await age.generateIdentity() });
  await assert.rejects(opened(sealed, writer), { name: 'Failure', message: /--identity-file/ });
  await assert.rejects(opened(sealed, wrong), { name: 'Failure', message: /none of the given/ });
  assert.deepEqual(
    [[], [publicB], [publicB, publicA]].map((keys) => reader.canOpen(keys)),
    [true, false, true],
  );
  const message = new RegExp(`^b1 is encrypted to ${publicB}: .*${publicA}`);
  assert.throws(() => reader.assertCanOpen([publicB], 'b1'), { message });
});

test('an error of the source passes unchanged', async () => {
  const error = new Error('the connection broke');
  const failing = async function* (bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    yield* chunksOf(bytes);
    throw error;
  };
  for (const end of [0, 100, 150_000]) {
    const isSame = (thrown: unknown): boolean => thrown === error;
    await assert.rejects(buffer(writer.encrypt(failing(plain.subarray(0, end)))), isSame);
    await assert.rejects(buffer(reader.decrypt(failing(sealed.subarray(0, end)), 'x')), isSame);
  }
});

test('an endless source is read only as far as needed, and then closed', async () => {
  const closed = Promise.withResolvers<void>();
  const endless = async function* (next: () => Uint8Array): AsyncGenerator<Uint8Array> {
    try {
      for (;;) yield await Promise.resolve(next());
    } finally {
      closed.resolve();
    }
  };
  const both = reader.decrypt(writer.encrypt(endless(() => randomBytes(65_536))), 'x');
  for await (const _ of both) break;
  await closed.promise;
  const noHeader = endless(() => Buffer.alloc(65_536, 'a'));
  await assert.rejects(buffer(reader.decrypt(noHeader, 'x')), /no whole age header/);
});

test('keys are read as people save them', async () => {
  const saved = `\ufeff# ours\r\n\r\n  ${publicA} # Ann\r\nPublic key: ${publicB}\r\n${publicA}`;
  for (const encryption of [
    await given([`--recipients-file=${fileOf(saved)}`]),
    await given([`--recipients-file=${fileOf(Buffer.from(saved, 'utf16le'))}`]),
    await given([`--recipients-file=${fileOf(publicA)}`, `--recipients-file=${fileOf(publicB)}`]),
    await given([`--encrypt-to=${publicA}\n${publicB}`]),
    await given([`--encrypt-to=${publicA}, `, `--encrypt-to=${publicB}`]),
    await given([`--encrypt-to=${publicA}`], { ETCD_TS_AGE_RECIPIENTS: `${publicB}\n` }),
  ]) {
    assert.deepEqual(encryption.recipients, [publicA, publicB]);
  }
  const keys = `\ufeffPublic key: ${publicA}\n${keygenA}\n${secretB}`.replaceAll('\n', '\r\n');
  const both = await given([`--identity-file=${fileOf(keys)}`]);
  assert.ok(both.canOpen([publicA]) && both.canOpen([publicB]));
});

test('a command ignores the variable of the flags that it lacks', async () => {
  assert.deepEqual((await given([], { ETCD_TS_AGE_RECIPIENTS: '' }, identityFlags)).recipients, []);
  assert.deepEqual((await given([], { ETCD_TS_AGE_IDENTITY: '' }, recipientFlags)).recipients, []);
});

test('post-quantum keys work, but not beside classic ones', async () => {
  const secret = await age.generateHybridIdentity();
  const recipient = await age.identityToRecipient(secret);
  const own = await given([`--encrypt-to=${recipient}`], { ETCD_TS_AGE_IDENTITY: secret });
  assert.deepEqual(await opened(await buffer(own.encrypt(chunksOf(plain))), own), plain);
  await assert.rejects(given([`--encrypt-to=${recipient},${publicA}`]), /cannot be mixed/);
});

test('what is no usable key is refused with the cause, and no private key is shown', async () => {
  const ssh = '-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\n';
  const cases: readonly (readonly [string, RegExp, Environment?])[] = [
    ['--encrypt-to=', /has no key/],
    ['--encrypt-to=,', /has no key/],
    [`--encrypt-to=${secretA}`, /has a private key/],
    [`--encrypt-to="${keygenA}`, /has a private key/],
    [`--encrypt-to=${publicA.slice(0, -1)}`, /key 2 of --encrypt-to .* mistyped/],
    ['--encrypt-to=ssh-ed25519 AAAAC3 ann@host', /SSH key/],
    ['--encrypt-to=age1yubikey1qwerty', /plugin/],
    ['--encrypt-to=keys.txt', /not an age public key/],
    ['--recipients-file=', /is empty/],
    [`--recipients-file=${fileOf('')}`, /has no key/],
    [`--recipients-file=${fileOf('# nobody\n')}`, /has no key/],
    [`--recipients-file=${fileOf(keygenA)}`, /line 3 .* has a private key/],
    [`--recipients-file=${folder}/none`, /cannot be read: ENOENT/],
    ['--recipients-file=/dev/zero', /too large/],
    [`--identity-file=${secretA}`, /takes a file's name/],
    [`--identity-file=${fileOf(publicA)}`, /is a public key/],
    [`--identity-file=${fileOf(`Public key: ${publicA}`)}`, /is a public key/],
    [`--identity-file=${fileOf(secretA.slice(0, -1))}`, /mistyped/],
    [`--identity-file=${fileOf(secretA.toLowerCase())}`, /not an age private key/],
    [`--identity-file=${fileOf(ssh)}`, /SSH key/],
    [`--identity-file=${fileOf(sealed)}`, /passphrase/],
    [`--identity-file=${fileOf(age.armor.encode(sealed.subarray(0, 500)))}`, /passphrase/],
    ['--help=false', /RECIPIENTS is set but empty/, { ETCD_TS_AGE_RECIPIENTS: '' }],
    ['--help=false', /IDENTITY is set but empty/, { ETCD_TS_AGE_IDENTITY: '\n' }],
    ['--help=false', /has a private key/, { ETCD_TS_AGE_RECIPIENTS: keygenA }],
  ];
  for (const [argument, cause, environment] of cases) {
    await assert.rejects(given([`--encrypt-to=${publicB}`, argument], environment), (error) => {
      assert.ok(error instanceof Failure);
      assert.match(error.message, cause);
      assert.ok(!error.message.toUpperCase().includes(secretA.slice(20, 40)));
      return true;
    });
  }
});
