import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { CrashError, CrashingDisk } from '../../../../test/support/storage/crashing-disk.ts';
import {
  type EtcdDataDir,
  makeEtcdDataDir,
} from '../../../../test/support/storage/etcd-data-dir.ts';
import { loggingDisk } from '../../../../test/support/storage/logging-disk.ts';
import { utf8Text } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import { seededRandom } from '../../../base/random.ts';
import { messageWithCauses } from '../../../base/text/error-text.ts';
import { decodeKeyValue } from '../../../proto/generated/mvccpb.ts';
import { withStoppedMember } from '../../db/stopped-member.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { keepEtcdOut } from '../../storage/data-dir/etcd-database.ts';
import type { Disk } from '../../storage/file-system/disk.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { convertEtcd } from './conversion.ts';

function folder(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'conversion-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

const options = { electionTimeoutMs: 1_000, learnersMax: 1 };

async function convert(dir: DataDir, disk: Disk = nodeDisk): Promise<void> {
  await dir.refuseUnfinished(disk);
  await convertEtcd({ dir, disk, clock: new ManualClock(), log: silentLog, ...options });
}

/** Three keys are in the database and two only in the log. */
const keys = ['a', 'b', 'c', 'logged-1', 'logged-2'];

/** What a member would serve after its start. */
async function keysOf({ root, wal }: DataDir): Promise<readonly string[]> {
  const member = { dataDir: root, walDir: wal, disk: nodeDisk, log: silentLog };
  return await withStoppedMember(member, ({ buckets }) => {
    const entries = buckets.find(({ name }) => name === 'key')?.entries() ?? [];
    return [...entries].map(([, value]) => utf8Text(decodeKeyValue(value).key));
  });
}

/** Every file of Go etcd by its name within `member`, with a hash. */
function filesOf(dataDir: string): readonly string[] {
  const member = join(dataDir, 'member');
  return readdirSync(member, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /^db$|\.wal$|\.snap$/.test(entry.name))
    .map(({ parentPath, name }) => {
      const hash = createHash('sha256').update(readFileSync(join(parentPath, name)));
      return `${parentPath.slice(member.length)}/${name} ${hash.digest('hex')}`;
    })
    .sort();
}

test('a kill at any step leaves etcd’s files whole, and the next start has all data', async (t) => {
  const random = seededRandom(1);
  for (let crashAt = 1, isDone = false; !isDone; crashAt += 1) {
    const root = folder(t);
    await makeEtcdDataDir({ dataDir: root, keys: 3, loggedPuts: 2 });
    const files = filesOf(root);
    const dir = new DataDir(root, '');
    isDone = await convert(dir, new CrashingDisk(nodeDisk, crashAt, random)).then(
      () => true,
      (error: unknown) => {
        const causes = [error, (error as Error).cause];
        const isCrash = causes.some((cause) => cause instanceof CrashError);
        assert.ok(isCrash, `step ${crashAt}: ${String(error)}`);
        return false;
      },
    );
    await convert(dir);
    assert.deepEqual(await keysOf(dir), keys, `step ${crashAt}`);
    assert.deepEqual(filesOf(join(root, 'before-etcd-ts')), files, `step ${crashAt}`);
    assert.deepEqual(readdirSync(root).toSorted(), ['before-etcd-ts', 'member']);
    rmSync(root, { recursive: true });
    await nodeDisk.makeDir(root);
  }
});

test('a crash right after renaming etcd’s files loses nothing, and the next start syncs their names first', async (t) => {
  const root = folder(t);
  await makeEtcdDataDir({ dataDir: root, keys: 3, loggedPuts: 2 });
  const files = filesOf(root);
  const dir = new DataDir(root, '');
  const rename = async (from: string, to: string): Promise<void> => {
    await nodeDisk.rename(from, to);
    if (from === dir.snap) throw new Error('EIO');
  };
  await assert.rejects(convert(dir, { ...nodeDisk, rename }));
  const lines: string[] = [];
  await convert(dir, loggingDisk(nodeDisk, lines));
  const names = [join(root, 'member.tmp/member'), join(root, 'member')];
  assert.deepEqual(
    lines.slice(0, 2),
    names.map((name) => `sync-dir ${name}`),
  );
  assert.deepEqual(await keysOf(dir), keys);
  assert.deepEqual(filesOf(join(root, 'before-etcd-ts')), files);
});

test('a separate WAL directory is converted in place', async (t) => {
  const root = folder(t);
  const walDir = join(folder(t), 'wal');
  await makeEtcdDataDir({ dataDir: root, walDir, keys: 3, loggedPuts: 2 });
  const dir = new DataDir(root, walDir);
  await convert(dir);
  assert.deepEqual(await keysOf(dir), keys);
  assert.equal(filesOf(join(root, 'before-etcd-ts')).length, 3, 'database, snapshot and log');
});

test('the rollback to etcd 3.6 is explained, even if only the log names the version', async (t) => {
  const wayBackTo = async (loggedVersion: string): Promise<string> => {
    const dir = new DataDir(folder(t), '');
    await makeEtcdDataDir({ dataDir: dir.root, keys: 1, loggedVersion });
    const lines: string[] = [];
    const warn = (_: string, fields: object = {}): number => lines.push(JSON.stringify(fields));
    const log = { ...silentLog, warn };
    await convertEtcd({ dir, disk: nodeDisk, clock: new ManualClock(), log, ...options });
    return lines.join('\n');
  };
  const downgrade = /too: etcdctl downgrade enable 3\.6 while .* stop it, etcd-ts db export /;
  assert.match(await wayBackTo('3.6.0'), downgrade);
  assert.match(await wayBackTo('3.5.0'), /too: etcd-ts db export /);
});

test('data that outgrows its quota is left to etcd, and the quota that is named is enough', async (t) => {
  const dir = new DataDir(folder(t), '');
  await makeEtcdDataDir({ dataDir: dir.root, keys: 4_000 });
  const files = filesOf(dir.root);
  const convertWith = (quotaBytes: number): Promise<void> =>
    convertEtcd({
      dir,
      disk: nodeDisk,
      clock: new ManualClock(),
      log: silentLog,
      ...options,
      quotaBytes,
    });
  const refusal = await convertWith(readFileSync(dir.etcdDatabase).length + 1).then(
    () => 'taken over',
    messageWithCauses,
  );
  const needed = /left as it is: .* --quota-backend-bytes=(\d+) or more/.exec(refusal)?.[1];
  assert.ok(needed !== undefined, refusal);
  assert.deepEqual(filesOf(dir.root), files);
  assert.deepEqual(readdirSync(dir.root), ['member']);
  assert.equal(await dir.hasState(nodeDisk), false);
  await convertWith(Number(needed));
  assert.equal((await keysOf(dir)).length, 4_000);
});

test('what cannot be converted is left as it was', async (t) => {
  const root = folder(t);
  await makeEtcdDataDir({ dataDir: root, keys: 3, loggedPuts: 2 });
  const database = join(root, 'member/snap/db');
  const bytes = readFileSync(database);
  writeFileSync(database, bytes.subarray(0, 5000));
  const files = filesOf(root);
  await assert.rejects(convert(new DataDir(root, '')), (error: Error) => {
    assert.match(error.message, /cannot be taken over, and was left as it is; .* db restore FILE/);
    assert.equal((error.cause as Error).message, database);
    return true;
  });
  assert.deepEqual(filesOf(root), files);
  assert.deepEqual(readdirSync(root), ['member']);
  writeFileSync(database, bytes);
  await convert(new DataDir(root, ''));
  assert.deepEqual(await keysOf(new DataDir(root, '')), keys);
});

test('without room for a second store the conversion is refused, naming the sizes', async (t) => {
  const root = folder(t);
  await makeEtcdDataDir({ dataDir: root, keys: 3, loggedPuts: 2 });
  const parts = { dir: new DataDir(root, ''), disk: nodeDisk, clock: new ManualClock() };
  const freeBytes = async (): Promise<number> => 1_000_000;
  const refused = convertEtcd({ ...parts, log: silentLog, ...options, freeBytes });
  await assert.rejects(refused, (error: Error) => {
    const { message } = error.cause as Error;
    assert.match(message, /^it needs 134\d{6} bytes .* there are 1000000: .* db import /);
    return true;
  });
  assert.deepEqual(readdirSync(root), ['member']);
});

test('a database without its log is refused, unless a failed first start left it', async (t) => {
  const root = folder(t);
  await makeEtcdDataDir({ dataDir: root, keys: 3 });
  rmSync(join(root, 'member/wal'), { recursive: true });
  const refused = convert(new DataDir(root, ''));
  await assert.rejects(refused, (error: Error) => {
    assert.match((error.cause as Error).message, /there is no log in .*: --wal-dir says where/);
    return true;
  });
  const first = folder(t);
  await makeEtcdDataDir({ dataDir: first, keys: 0, appliedIndex: 0 });
  rmSync(join(first, 'member/wal'), { recursive: true });
  await convert(new DataDir(first, ''));
  assert.deepEqual(readdirSync(first).toSorted(), ['before-etcd-ts', 'member']);
  assert.equal(await new DataDir(first, '').hasState(nodeDisk), false);
});

/** Creates the separate state left by an older version that ignored etcd's database. */
async function makeState(dir: DataDir, from: Omit<EtcdDataDir, 'dataDir'>): Promise<void> {
  const other = new DataDir(`${dir.root}-other`, '');
  await makeEtcdDataDir({ dataDir: other.root, ...from });
  await convert(other);
  renameSync(other.state, dir.state);
  rmSync(other.root, { recursive: true });
}

type Row = {
  readonly claim: string;
  readonly state: Omit<EtcdDataDir, 'dataDir'>;
  readonly etcd: Omit<EtcdDataDir, 'dataDir'>;
  readonly expected: readonly string[] | RegExp;
};

const rows: readonly Row[] = [
  {
    claim: 'a state without writes gives way to the data of etcd',
    state: { keys: 0 },
    etcd: { keys: 3, loggedPuts: 2 },
    expected: keys,
  },
  {
    claim: 'a state that has all of etcd’s data goes on',
    state: { keys: 3, loggedPuts: 2 },
    etcd: { keys: 3, loggedPuts: 2 },
    expected: keys,
  },
  {
    claim: 'a state that went on without etcd’s data goes on, with a warning',
    state: { keys: 0, loggedPuts: 2 },
    etcd: { keys: 3, loggedPuts: 2 },
    expected: keys.slice(3),
  },
  {
    claim: 'a database of etcd that went on from the same data counts',
    state: { keys: 2 },
    etcd: { keys: 3, appliedIndex: 2, loggedPuts: 2 },
    expected: ['a', 'b', 'c', 'logged-2'],
  },
  {
    claim: 'a newer database of etcd that lacks what the state has: a person decides',
    state: { keys: 0, loggedPuts: 1 },
    etcd: { keys: 3, appliedIndex: 3, loggedPuts: 2 },
    expected: /two stores that differ, .*\(log index 2\) .* etcd \(3\)\. .* mv .*; .* mv /,
  },
];

for (const { claim, state, etcd, expected } of rows) {
  test(claim, async (t) => {
    const dir = new DataDir(folder(t), '');
    await makeEtcdDataDir({ dataDir: dir.root, ...etcd });
    await makeState(dir, state);
    if (expected instanceof RegExp) await assert.rejects(convert(dir), expected);
    else {
      await convert(dir);
      assert.deepEqual(await keysOf(dir), expected);
    }
  });
}

test('a damaged etcd database does not stop a member that has its own data', async (t) => {
  const dir = new DataDir(folder(t), '');
  await makeEtcdDataDir({ dataDir: dir.root, keys: 3, loggedPuts: 2 });
  await makeState(dir, { keys: 3, loggedPuts: 2 });
  writeFileSync(dir.etcdDatabase, new Uint8Array(10_000));
  await convert(dir);
  assert.deepEqual(await keysOf(dir), keys);
});

for (const [left, name, text] of [
  ['a placeholder', 'db', 'This is no database of etcd: …'],
  ['the test file of a killed etcd', '.touch', ''],
] as const) {
  test(`${left} gives way to a folder that keeps etcd out and says why`, async (t) => {
    const dir = new DataDir(folder(t), '');
    await nodeDisk.makeDir(dir.snap);
    writeFileSync(join(dir.snap, name), text);
    await convert(dir);
    assert.deepEqual(await nodeDisk.list(dir.snap), ['.touch']);
    assert.match(readFileSync(join(dir.snap, '.touch/README'), 'utf8'), /etcd-ts db export/);
  });
}

test('on a full disk the placeholder stays, and the start goes on', async (t) => {
  const dir = new DataDir(folder(t), '');
  await nodeDisk.makeDir(dir.snap);
  writeFileSync(dir.etcdDatabase, 'This is no database of etcd: …');
  const makeDir = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }));
  await keepEtcdOut({ ...nodeDisk, makeDir }, dir);
  assert.deepEqual(await nodeDisk.list(dir.snap), ['db']);
});

test('a database that was put into a directory of ours is kept without the barrier', async (t) => {
  const dir = new DataDir(folder(t), '');
  await makeEtcdDataDir({ dataDir: dir.root, keys: 3, loggedPuts: 2 });
  await keepEtcdOut(nodeDisk, dir);
  await convert(dir);
  assert.deepEqual(await keysOf(dir), keys);
  assert.equal(await nodeDisk.exists(join(dir.root, 'before-etcd-ts/member/snap/.touch')), false);
});

test('an empty database beside our data is removed', async (t) => {
  const [dir, empty] = [new DataDir(folder(t), ''), new DataDir(folder(t), '')];
  await makeEtcdDataDir({ dataDir: dir.root, keys: 3, loggedPuts: 2 });
  await convert(dir);
  await makeEtcdDataDir({ dataDir: empty.root, keys: 0, appliedIndex: 0 });
  writeFileSync(dir.etcdDatabase, readFileSync(empty.etcdDatabase));
  await convert(dir);
  assert.deepEqual([await keysOf(dir), await nodeDisk.list(dir.snap)], [keys, ['.touch']]);
});
