import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { type TestContext, test } from 'node:test';
import {
  type EtcdDataDir,
  makeEtcdDataDir,
  memberId,
} from '../../../test/support/storage/etcd-data-dir.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { formatTable } from '../../base/text/table.ts';
import { ConfChangeType, encodeConfChange } from '../../proto/generated/raftpb.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { Wal } from '../storage/wal/wal.ts';
import { runDb } from './db.ts';
import { formatResult } from './output.ts';

async function db(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  let out = '';
  let err = '';
  const code = await runDb(argv, {
    out: { write: (text) => (out += text) },
    err: { write: (text) => (err += text) },
  });
  return { code, out, err };
}

test('commands and arguments are refused in etcdutl’s words, with its exit codes', async () => {
  const rows: readonly [argv: string[], code: number, words: string][] = [
    [['bogus'], 1, 'Error: unknown command "bogus" for "etcd-ts db"'],
    [['surgery'], 1, 'Error: unknown command "" for "etcd-ts db surgery"'],
    [['surgery', 'bogus'], 1, 'Error: unknown command "bogus" for "etcd-ts db surgery"'],
    [['export', 'a', '.'], 1, 'Error: "." is not a file name\n'],
    [['restore', '.', '--data-dir=x'], 1, 'Error: read .: is a directory\n'],
    [['status'], 128, 'Error: status requires exactly one argument\n'],
    [['status', 'a', 'b'], 128, 'Error: status requires exactly one argument\n'],
    [['status', 'a', '--bogus'], 1, 'Error: unknown flag: --bogus\n'],
    [['status', 'a', '-xy'], 1, 'Error: unknown shorthand flag: -xy\n'],
    [['status', 'a', '-w'], 1, 'Error: flag needs an argument: --write-out\n'],
    [['status', 'a', '-w', 'yaml'], 4, 'Error: unsupported output format\n'],
    [['status', 'a', '-w=protobuf'], 4, 'Error: protobuf not supported as output format\n'],
    [['status', 'nowhere'], 1, 'Error: stat nowhere: no such file or directory\n'],
  ];
  for (const [argv, code, words] of rows) {
    const found = await db(...argv);
    assert.equal(found.code, code, argv.join(' '));
    assert.ok(found.err.startsWith(words), found.err);
    assert.equal(found.out, '');
  }
});

test('asking for help is not an error', async () => {
  for (const argv of [['--help'], ['status', '-h'], ['surgery', '--help'], ['surgery', 'help']]) {
    const { code, out, err } = await db(...argv);
    assert.deepEqual([code, err], [0, '']);
    assert.match(out, /^usage: etcd-ts db/);
  }
});

test('a file that is not a database is refused by name', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'db-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'text');
  writeFileSync(path, 'not a database');
  const { code, err } = await db('status', path);
  assert.equal(code, 1);
  assert.match(err, /^Error: .*text: bbolt: no valid meta page: this is not a bbolt file\n$/);
});

test('a wrong kind of path is identified, and the right command is suggested', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'db-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const database = join(dir, 'member', 'snap', 'db');
  mkdirSync(dirname(database), { recursive: true });
  writeFileSync(database, '');
  const ofFile = await db('check', database);
  assert.match(
    ofFile.err,
    /db is a file, .* data directory of .*; etcd-ts db status reads a snapshot/,
  );
  mkdirSync(join(dir, 'above', 'data', 'member'), { recursive: true });
  for (const command of ['check', 'status']) {
    assert.match((await db(command, join(dir, 'above'))).err, /, but \S+\/above\/data is one\n/);
  }
  const ofEtcd = await db('check', dir);
  assert.match(ofEtcd.err, /is a data directory of Go etcd, .*; etcd-ts db status .* db import/);
});

test('a restore warns when members of the former cluster could join', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'db-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const peerUrl = 'http://localhost:2380';
  await makeEtcdDataDir({ dataDir: join(dir, 'old'), peerUrl, keys: 3 });
  const restore = async (to: string, ...flags: string[]): Promise<string> => {
    const file = join(dir, 'old/member/snap/db');
    const into = ['--skip-hash-check', `--data-dir=${join(dir, to)}`];
    const { code, err } = await db('restore', file, ...into, ...flags);
    assert.equal(code, 0, err);
    return err;
  };
  assert.match(await restore('same'), /^[^\n]*--initial-cluster-token of its own[^\n]*\n$/);
  assert.equal(await restore('other', '--initial-cluster-token=other'), '');
});

test('a result has etcdutl’s four forms', () => {
  const result = {
    columns: [
      ['hash', '216b23ea'],
      ['revision', '4'],
      ['total keys', '1'],
      ['total size', humanBytes(24_576)],
      ['version', '3.7.0'],
    ],
    fields: [
      ['Hash', 560_669_674],
      ['Version', '3.7.0'],
    ],
    json: { hash: 560_669_674, version: '3.7.0' },
  } as const;
  assert.equal(formatResult(result, 'simple'), '216b23ea, 4, 1, 25 kB, 3.7.0');
  assert.equal(formatResult(result, 'json'), '{"hash":560669674,"version":"3.7.0"}');
  assert.equal(formatResult(result, 'fields'), '"Hash" : 560669674\n"Version" : 3.7.0');
  const expected = `
┌──────────┬──────────┬────────────┬────────────┬─────────┐
│   HASH   │ REVISION │ TOTAL KEYS │ TOTAL SIZE │ VERSION │
├──────────┼──────────┼────────────┼────────────┼─────────┤
│ 216b23ea │        4 │          1 │      25 kB │   3.7.0 │
└──────────┴──────────┴────────────┴────────────┴─────────┘`;
  assert.equal(`\n${formatResult(result, 'table')}`, expected);
  assert.match(formatTable(['a'], [['1'], ['22']]), /│ {2}1 │\n│ 22 │/);
});

test('sizes are rounded as etcdutl rounds them', () => {
  const rows: readonly [number, string][] = [
    [9, '9 B'],
    [999, '999 B'],
    [1000, '1.0 kB'],
    [24_576, '25 kB'],
    [9_949, '9.9 kB'],
    [9_960, '10 kB'],
    [1_999_950, '2.0 MB'],
    [2 ** 31, '2.1 GB'],
  ];
  for (const [bytes, text] of rows) assert.equal(humanBytes(bytes), text);
});

test('an encrypted snapshot is refused with the command that restores it', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'etcdts-db-'));
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(`${dir}/snapshot`, 'age-encryption.org/v1\n');
  const { code, err } = await db('restore', `${dir}/snapshot`, `--data-dir=${dir}/data`);
  assert.equal(code, 1);
  assert.match(err, /snapshot is encrypted: restore it with "etcd-ts backup restore"/);
});

/** A stopped etcd, and a place for a new data directory. */
async function stoppedEtcd(t: TestContext, options: Partial<EtcdDataDir> = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'db-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [dataDir, target] = [join(dir, 'old'), join(dir, 'new')];
  await makeEtcdDataDir({ dataDir, keys: 3, ...options });
  const database = join(dataDir, 'member/snap/db');
  const before = readFileSync(database);
  const assertRefused = async (argv: readonly string[], words: RegExp): Promise<void> => {
    const { code, err } = await db(...argv, `--data-dir=${target}`);
    assert.match(err, words);
    assert.equal(code, 1);
    assert.deepEqual(existsSync(target) ? readdirSync(target) : [], [], 'nothing is left behind');
    assert.ok(before.equals(readFileSync(database)), 'the source is unchanged');
  };
  return { dataDir, database, target, assertRefused };
}

test('the data of etcd 3.4 is not imported', async (t) => {
  const { dataDir, assertRefused } = await stoppedEtcd(t, { hasNoTerm: true });
  await assertRefused(['import', dataDir], /does not record the term .* with etcd 3.5 first/);
});

test('a member whose removal is only in its log is not imported', async (t) => {
  const data = encodeConfChange({ type: ConfChangeType.ConfChangeRemoveNode, nodeId: memberId });
  const { dataDir, assertRefused } = await stoppedEtcd(t, { logged: [{ type: 1, data }] });
  await assertRefused(['import', dataDir], /member 8e9e05c52164694d was removed from its cluster/);
});

test('data that names no voter is not imported, and the suggested restore works', async (t) => {
  const etcd = await stoppedEtcd(t, { isRestoredByOldEtcdctl: true, appliedIndex: 2 });
  await etcd.assertRefused(['import', etcd.dataDir], /a voting member.* restore --skip-hash-check/);
  const flags = ['--skip-hash-check', `--data-dir=${etcd.target}`];
  assert.equal((await db('restore', etcd.database, ...flags)).code, 0);
});

test('an import fails if etcd writes to its database meanwhile', async (t) => {
  const { dataDir, database, assertRefused } = await stoppedEtcd(t);
  const read = Wal.read.bind(Wal);
  t.mock.method(Wal, 'read', (...given: Parameters<typeof read>) => {
    utimesSync(database, 1, 1);
    return read(...given);
  });
  await assertRefused(['import', dataDir], /changed while it was read: stop its member first/);
});

test('an etcd that holds the lock of its log is not imported', async (t) => {
  const { dataDir, assertRefused } = await stoppedEtcd(t);
  const segment = join(dataDir, 'member/wal/0000000000000000-0000000000000000.wal');
  const bytes = readFileSync(segment);
  // SQLite locks only a file that is empty or its own.
  writeFileSync(segment, '');
  const holder = new DatabaseSync(segment);
  t.after(() => holder.close());
  holder.exec('PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE');
  writeFileSync(segment, bytes);
  await assertRefused(['import', dataDir], /a running etcd is using .*: stop it first/);
});

test('a snapshot without an applied index is not imported', async (t) => {
  const { database, assertRefused } = await stoppedEtcd(t, { appliedIndex: 0 });
  await assertRefused(['import', database, '--skip-hash-check'], /its applied index: restore it/);
});

test('a restore refuses to bump the revision beyond the exact numbers', async (t) => {
  const { database, assertRefused } = await stoppedEtcd(t);
  const bump = [`--bump-revision=${Number.MAX_SAFE_INTEGER - 3}`, '--mark-compacted'];
  await assertRefused(['restore', database, '--skip-hash-check', ...bump], /4 cannot grow by/);
});

test('a member stopped while it loaded a snapshot is not taken for an empty one', async (t) => {
  const { dataDir, target } = await stoppedEtcd(t);
  assert.equal((await db('import', dataDir, `--data-dir=${target}`)).code, 0);
  const dir = new DataDir(target, '');
  renameSync(dir.statePath(1), dir.outlinePath(1));
  for (const argv of [
    ['export', target, `${target}.db`],
    ['defrag', target],
    ['check', target],
    ['check', dir.outlinePath(1)],
  ]) {
    const { code, err } = await db(...argv);
    assert.match(err, /stopped while it loaded a snapshot/, argv.join(' '));
    assert.equal(code, 1);
  }
  assert.equal(existsSync(`${target}.db`), false);
});
