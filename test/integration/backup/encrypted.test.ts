/** Encrypted backups, changes and exports, against the real age, zstd, etcdutl and Go etcd. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { gunzipSync, zstdDecompressSync } from 'node:zlib';
import { hasProgram } from '../../run/tools.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed, patience } from './backup-commands.ts';
import { startStream, truthAt, txn } from './streamed-writes.ts';

const skip =
  missingPeers('etcd', 'etcdctl', 'etcdutl') ||
  (!['age', 'age-keygen', 'zstd'].every(hasProgram) && 'needs age and zstd');

/** Part of every key and value. It is random, so that compression does not hide it. */
const secret = randomBytes(16).toString('hex');

type Key = { readonly file: string; readonly recipient: string };

type World = {
  readonly world: DbWorld;
  readonly source: MemberProcess;
  readonly place: string;
  /** The flags that reach the source. */
  readonly to: readonly string[];
  readonly keys: readonly [Key, Key, Key];
  /** Returns the revision. */
  readonly put: (name: string) => Promise<number>;
};

async function shell(world: DbWorld, script: string, ...args: readonly string[]): Promise<string> {
  const line = ['-euo', 'pipefail', '-c', script, 'bash', ...args];
  return (await promisify(execFile)('bash', line, { cwd: world.folder })).stdout;
}

async function start(t: TestContext): Promise<World> {
  const world = new DbWorld(t);
  const source = await world.member('etcd-ts', 'source');
  await world.start(source);
  const client = new EtcdClient(source.endpoint);
  t.after(() => client.close());
  const key = async (name: string): Promise<Key> => {
    const recipient = await shell(world, 'age-keygen -o "$1" && age-keygen -y "$1"', name);
    return { file: world.path(name), recipient: recipient.trim() };
  };
  const put = (name: string): Promise<number> => {
    const [key, value] = [Buffer.from(`/a/${secret}/${name}`), Buffer.from(`${secret} ${name}`)];
    return txn(client, [{ requestPut: { key, value } }]);
  };
  await put('first');
  const keys = [await key('old.key'), await key('new.key'), await key('wrong.key')] as const;
  const to = [`--endpoints=${source.endpoint}`, ...patience];
  return { world, source, place: world.path('backups'), to, keys, put };
}

function filesIn(place: string, suffix = ''): readonly string[] {
  const names = existsSync(place) ? readdirSync(place).sort() : [];
  return names.filter((name) => name.endsWith(suffix)).map((name) => join(place, name));
}

function assertNothingReadable(place: string): void {
  assert.notDeepEqual(filesIn(place, '.zst.age'), []);
  for (const path of filesIn(place)) {
    const bytes = readFileSync(path);
    const isGzip = bytes.toString('hex', 0, 2) === '1f8b';
    const isZstd = bytes.toString('hex', 0, 4) === '28b52ffd';
    const content = isGzip ? gunzipSync(bytes) : isZstd ? zstdDecompressSync(bytes) : bytes;
    assert.ok(!content.includes(secret), `${path} holds a stored key or value`);
    assert.ok(!content.includes('AGE-SECRET-KEY'), `${path} holds a private key`);
  }
}

const identityFlags = (keys: readonly Key[]): string[] =>
  keys.map(({ file }) => `--identity-file=${file}`);

test('age, zstd and etcdutl bring an encrypted backup back for Go etcd', { skip }, async (t) => {
  const { world, source, place, to, keys } = await start(t);
  const [first, second, wrong] = keys;
  const encryptTo = `--encrypt-to=${first.recipient},${second.recipient}`;
  await world.run('etcd-ts', 'backup', 'save', '--verify', encryptTo, ...to, place);
  assertNothingReadable(place);

  const [file = '', ...more] = filesIn(place, '.snapshot.zst.age');
  assert.deepEqual(more, []);
  const open = 'age -d -i "$1" "$2" | zstd -d > "$3"';
  await shell(world, open, first.file, file, 'first.snapshot');
  await shell(world, `${open} && cmp first.snapshot "$3"`, second.file, file, 'second.snapshot');
  const go = await world.member('etcd', 'go');
  await world.run('etcdutl', 'snapshot', 'restore', 'first.snapshot', ...world.restoreFlags(go));
  await world.start(go);
  assert.deepEqual(await truthAt(world, go, 0), await truthAt(world, source, 0));

  assert.equal((await listed(world, place)).length, 1);
  await world.run('etcd-ts', 'backup', 'prune', '--keep=1', ...to, place);
  // A wrong key says nothing about the backup: it is neither reported nor noted as damaged.
  const before = world.contents(place);
  const refused = await world.try('etcd-ts', 'backup', 'verify', place, ...identityFlags([wrong]));
  assert.equal(refused.code, 1, refused.stderr);
  assert.equal(world.contents(place), before);
  await world.run('etcd-ts', 'backup', 'verify', place, ...identityFlags([second]));
});

test('a stream with only public keys survives a kill and a change of keys', { skip }, async (t) => {
  const { world, source, place, keys, put } = await start(t);
  const [older, newer, wrong] = keys;
  const lastOf = (path: string): number => Number(/\.\d+-(\d+)\.[^/]*$/.exec(path)?.[1] ?? 0);
  const changes = (): readonly string[] => filesIn(place, '.jsonl.zst.age');
  for (const [round, { recipient }] of [older, older, newer].entries()) {
    await using stream = startStream(source.endpoint, place, `--encrypt-to=${recipient}`);
    await until('there is a backup', async () => (await listed(world, place)).length > 0);
    const revision = await put(`while stream ${round} runs`);
    await until('the change is stored', () => changes().some((path) => lastOf(path) >= revision));
    if (round === 2) assert.equal(await stream.stop(), 0, stream.output);
    else {
      await stream[Symbol.asyncDispose]();
      await put(`after stream ${round} was killed`);
    }
  }
  assertNothingReadable(place);
  const newest = changes().toSorted((a, b) => lastOf(b) - lastOf(a))[0] ?? '';
  const open = 'age -d -i "$1" "$2" | zstd -d';
  assert.match(await shell(world, open, newer.file, newest), /while stream 2 runs/);
  await assert.rejects(shell(world, open, older.file, newest));

  const member = await world.member('etcd-ts', 'restored');
  const restore = ['backup', 'restore', place, '--latest', ...world.restoreFlags(member)];
  for (const given of [[], [wrong], [older]]) {
    const { code, stderr } = await world.try('etcd-ts', ...restore, ...identityFlags(given));
    assert.equal(code, 1, stderr);
    assert.match(stderr, /is encrypted to age1/);
    assert.equal(existsSync(member.config.dataDir), false);
  }
  await world.run('etcd-ts', 'backup', 'verify', place, ...identityFlags([older, newer]));
  await world.run('etcd-ts', ...restore, ...identityFlags([older, newer]));
  await world.start(member);
  assert.deepEqual((await truthAt(world, member, 0)).kvs, (await truthAt(world, source, 0)).kvs);
});

test('an export goes through age and zstd both ways, and needs its key', { skip }, async (t) => {
  const { world, source, place, to, keys } = await start(t);
  const [key, , wrong] = keys;
  mkdirSync(place);
  const file = join(place, 'a.jsonl.zst.age');
  const exporting = ['backup', 'export', '--prefix=/a/', ...to];
  assert.match((await world.try('etcd-ts', ...exporting, file)).stderr, /would not be encrypted/);
  await world.run('etcd-ts', ...exporting, `--encrypt-to=${key.recipient}`, file);
  assertNothingReadable(place);
  const plain = await shell(world, 'age -d -i "$1" "$2" | zstd -d', key.file, file);
  assert.equal(plain, await world.run('etcd-ts', ...exporting, '/dev/stdout'));

  const before = await truthAt(world, source, 0);
  const importing = ['backup', 'import', '--to-prefix=/b/', ...to];
  writeFileSync(world.path('longer'), Buffer.concat([readFileSync(file), Buffer.from('\n')]));
  for (const [path, given, why] of [
    [file, [], /is encrypted: give a private key/],
    [file, [wrong], /none of the given private keys opens it/],
    ['longer', [key], /cut short or altered/],
  ] as const) {
    const { code, stderr } = await world.try(
      'etcd-ts',
      ...importing,
      path,
      ...identityFlags(given),
    );
    assert.match(stderr, why);
    assert.equal(code, 1);
  }
  assert.deepEqual(await truthAt(world, source, 0), before);

  writeFileSync(world.path('edited'), `${plain}{"key":"/a/added","value":"by hand"}\n`);
  const piped = 'mkdir tmp; zstd < edited | age -r "$1" | TMPDIR=$PWD/tmp "${@:2}" -; ls -A tmp';
  const said = await shell(
    world,
    piped,
    key.recipient,
    etcdTs,
    ...importing,
    ...identityFlags([key]),
  );
  assert.equal(said, 'imported: 2 new, 0 with another value, 0 the same, 0 others deleted\n');
  const values = await world.etcdctl(source, 'get', '--prefix', '/b/', '--print-value-only');
  assert.deepEqual(values.trim().split('\n').sort(), [`${secret} first`, 'by hand'].sort());
});

test('a wrong key ends the trial of a restore with the code that no Job retries', {
  skip,
}, async (t) => {
  const { world, place, to, keys } = await start(t);
  await world.run('etcd-ts', 'backup', 'save', place, ...to, `--encrypt-to=${keys[0].recipient}`);
  const restore = [
    etcdTs,
    'backup',
    'restore',
    place,
    '--data-dir=new',
    ...identityFlags([keys[2]]),
  ];
  const twice = '"$@" || echo $?; ETCD_TS_RESTORE_TRIAL=true "$@" || echo $?';
  assert.equal(await shell(world, twice, ...restore), '1\n128\n');
});

test('without a key nothing is written beside encrypted backups, unless that is meant', {
  skip,
}, async (t) => {
  const { world, place, to, keys } = await start(t);
  const encryptTo = `--encrypt-to=${keys[0].recipient}`;
  const backup = (...args: string[]) => world.try('etcd-ts', 'backup', ...args, ...to);
  assert.equal((await backup('save', place, encryptTo)).code, 0);
  assert.equal((await backup('export', 'nightly', encryptTo)).code, 0);
  const before = [world.contents(place), world.contents(world.path('nightly'))];
  for (const args of [
    ['save', place, '--report=report'],
    ['stream', place],
    ['export', join(place, 'a.jsonl')],
    ['export', 'nightly'],
  ]) {
    const { code, stderr } = await backup(...args);
    assert.match(stderr, /is encrypted, and this would not be: .*--unencrypted/);
    assert.equal(code, 1);
  }
  assert.match(readFileSync(world.path('report'), 'utf8'), /"at":"settings"/);
  assert.match((await backup('save', place, encryptTo, '--unencrypted')).stderr, /give either/);
  assert.deepEqual([world.contents(place), world.contents(world.path('nightly'))], before);

  assert.equal((await backup('export', 'nightly', '--unencrypted')).code, 0);
  await shell(
    world,
    'ETCD_TS_BACKUP_UNENCRYPTED=true "$@"',
    etcdTs,
    'backup',
    'save',
    place,
    ...to,
  );
  // The destination has stopped being encrypted.
  assert.equal((await backup('save', place)).code, 0);
  assert.equal(filesIn(place, '.snapshot').length, 2);
});
