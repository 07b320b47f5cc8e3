/** Our `etcdutl` beside the real one: the same command lines give the same output and exit code. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { lockMember } from '../../../src/etcd/db/stopped-member.ts';
import { DataDir } from '../../../src/etcd/storage/data-dir/data-dir.ts';
import { keepEtcdOut } from '../../../src/etcd/storage/data-dir/etcd-database.ts';
import { nodeDisk } from '../../../src/etcd/storage/file-system/node-disk.ts';
import { runEtcdutl } from '../../../src/etcdutl.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import type { CommandResult } from '../../support/processes/process-cluster.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';

const skip = missingPeers('etcdutl');

const golden = JSON.parse(
  readFileSync(
    new URL('../../../src/etcd/storage/snap/testdata/etcd-snapshot.json', import.meta.url),
    'utf8',
  ),
) as { fileGzipBase64: string };
const snapshot = gunzipSync(Buffer.from(golden.fileGzipBase64, 'base64'));

async function ours(...argv: string[]): Promise<CommandResult> {
  const printed = { stdout: '', stderr: '' };
  const code = await runEtcdutl(argv, {
    out: { write: (text: string) => (printed.stdout += text) },
    err: { write: (text: string) => (printed.stderr += text) },
  });
  return { code, ...printed };
}

/** What a script can depend on. etcdutl's standard error also has its log. */
function outcome({ code, stdout, stderr }: CommandResult) {
  const error = stderr.split('\n').find((line) => line.startsWith('Error: '));
  // We serve 3.7.0, whatever the real one's patch level is.
  return { code, stdout: stdout.replace(/^(etcdutl version: 3\.7)\.\d+/, '$1'), error };
}

const lines = [
  ...['simple', 'json', 'table', 'fields', 'protobuf', 'yaml'].flatMap((format) => [
    `snapshot status FILE -w ${format}`,
    `--write-out=${format} hashkv FILE`,
  ]),
  '-wjson --timeout 1m snap stat FILE',
  'snapshot --write-out table status -- FILE',
  'snapshot status',
  'snapshot status FILE FILE',
  'snapshot status NEW',
  'snapshot status FILE --rev=3',
  'snapshot status FILE --timeout=3',
  'hashkv',
  'hashkv NEW',
  'hashkv FILE --rev=1',
  'hashkv FILE --rev 0xffff',
  'hashkv FILE --rev=x',
  'snapshot restore FILE --data-dir NEW',
  '--data-dir NEW snapshot restore FILE',
  'snapshot restore --data-dir=NEW --skip-hash-check=T -w json FILE',
  'snapshot restore FILE --data-dir NEW --bump-revision 1_000 --mark-compacted',
  'snapshot restore FILE --data-dir NEW --initial-memory-map-size 0x100000',
  'snapshot restore FILE --data-dir NEW --bump-revision=-1',
  'snapshot restore FILE --data-dir NEW --mark-compacted',
  'snapshot restore FILE --data-dir NEW --name other',
  'snapshot restore --data-dir NEW',
  'defrag',
  'version',
  'nonsense',
];

test('each command line ends as with the real etcdutl', { skip }, async (t) => {
  const world = new DbWorld(t);
  const [file, fresh] = [world.path('s.db'), world.path('new')];
  for (const line of lines) {
    const argv = line.split(' ').map((word) => word.replace('FILE', file).replace('NEW', fresh));
    const outcomes = [];
    for (const run of [() => ours(...argv), () => world.try('etcdutl', ...argv)]) {
      // The real hashkv writes to the file.
      writeFileSync(file, snapshot);
      rmSync(fresh, { recursive: true, force: true });
      outcomes.push({ line, ...outcome(await run()), files: readdirSync(world.folder) });
    }
    assert.deepEqual(outcomes[0], outcomes[1]);
  }
});

test('every command and flag of the real help is ours, or refused by name', { skip }, async (t) => {
  const world = new DbWorld(t);
  const visit = async (path: string[]): Promise<void> => {
    const theirs = await world.run('etcdutl', ...path, '--help');
    const { stdout, stderr } = await ours(...path, '--help');
    if (['completion', 'migrate'].includes(path.join())) {
      return assert.match(stderr, /^Error: etcd-ts has no "\w+": \w/);
    }
    const flagsIn = (help: string) => help.match(/(?<=^ +(-\w, )?)--(?!help)[\w-]+/gm)?.sort();
    const added = path.join(' ') === 'snapshot restore' ? '\n  --root-password-file' : '';
    assert.deepEqual(flagsIn(stdout), flagsIn(theirs + added), path.join(' '));
    for (const name of theirs.match(/(?<=^ {2})[a-z]+(?= {2,})/gm) ?? []) {
      await visit([...path, name]);
    }
  };
  await visit([]);
});

/** A data directory as a member of ours leaves it. */
async function stoppedMember(t: TestContext): Promise<{ world: DbWorld; dir: DataDir }> {
  const world = new DbWorld(t);
  const dir = new DataDir(world.path('m'), '');
  writeFileSync(world.path('s.db'), snapshot);
  await ours('snapshot', 'restore', world.path('s.db'), '--data-dir', dir.root);
  await keepEtcdOut(nodeDisk, dir);
  return { world, dir };
}

test('member/snap/db stands for the data beside it, and a placeholder is called empty', async (t) => {
  const { world, dir } = await stoppedMember(t);
  const expected = await ours('hashkv', world.path('s.db'));
  assert.equal(expected.code, 0);
  assert.deepEqual(await ours('hashkv', dir.etcdDatabase), expected);
  const copy = world.path('copy.db');
  for (const path of [copy, dir.etcdDatabase])
    writeFileSync(path, 'This is no database of etcd: …');
  assert.deepEqual(await ours('hashkv', dir.etcdDatabase), expected);
  rmSync(dir.etcdDatabase);
  const restore = ['snapshot', 'restore', '--data-dir', world.path('new')];
  for (const argv of [['snapshot', 'status'], restore, [...restore, '--skip-hash-check']]) {
    const { code, stderr } = await ours(...argv, copy);
    assert.equal(code, 1);
    assert.match(stderr, /copy\.db holds no data: it is the placeholder that etcd-ts up to 0\.8/);
  }
  const { stderr } = await ours(...restore, dir.etcdDatabase);
  assert.ok(stderr.includes(`etcd-ts db export ${dir.root} FILE`), stderr);
});

test('defrag waits for a member to stop, but only until its timeout', async (t) => {
  const { dir } = await stoppedMember(t);
  const lock = await lockMember(dir.root, nodeDisk);
  const patient = ours('defrag', '--data-dir', dir.root, '--timeout=0');
  const hasty = await ours('defrag', '--data-dir', dir.root, '--timeout=200ms');
  assert.equal(hasty.code, 1);
  assert.match(hasty.stderr, /^Error: Failed to defragment etcd data\[.*a running member is using/);
  await lock.release();
  assert.deepEqual(outcome(await patient), { code: 0, stdout: '', error: undefined });
  assert.match(await dir.currentState(nodeDisk), /-00000001$/);
});

test('defrag leaves a directory of Go etcd as it is, and says so', async (t) => {
  const world = new DbWorld(t);
  const dir = new DataDir(world.path('m'), '');
  mkdirSync(dir.snap, { recursive: true });
  writeFileSync(dir.etcdDatabase, snapshot);
  const before = world.contents(dir.root);
  const { code, stderr } = await world.try('etcd-ts', 'etcdutl', 'defrag', '--data-dir', dir.root);
  assert.deepEqual([code, world.contents(dir.root)], [0, before]);
  assert.match(stderr, /of Go etcd and was left as it is/);
});
