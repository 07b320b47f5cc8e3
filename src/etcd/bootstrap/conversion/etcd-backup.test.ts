import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { makeEtcdDataDir, memberId } from '../../../../test/support/storage/etcd-data-dir.ts';
import { loggingDisk } from '../../../../test/support/storage/logging-disk.ts';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import {
  encodeInternalRaftRequest,
  type InternalRaftRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../../proto/generated/mvccpb.ts';
import { withStoppedMember } from '../../db/stopped-member.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import type { Disk } from '../../storage/file-system/disk.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { convertEtcd } from './conversion.ts';

async function start(dir: DataDir, disk: Disk = nodeDisk): Promise<readonly string[]> {
  const warnings: string[] = [];
  const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
  const parts = { dir, disk, clock: new ManualClock(), electionTimeoutMs: 1_000, learnersMax: 1 };
  await convertEtcd({ ...parts, log });
  return warnings;
}

async function keysOf({ root, wal }: DataDir): Promise<readonly string[]> {
  const member = { dataDir: root, walDir: wal, disk: nodeDisk, log: silentLog };
  return await withStoppedMember(member, ({ buckets }) => {
    const entries = buckets.find(({ name }) => name === 'key')?.entries() ?? [];
    return [...entries].map(([, value]) => utf8Text(decodeKeyValue(value).key));
  });
}

type World = { readonly dir: DataDir; readonly kept: string; readonly note: string };

/** A member that was converted and then stopped. */
async function converted(t: TestContext, walDir = ''): Promise<World> {
  const folder = mkdtempSync(join(tmpdir(), 'kept-etcd-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const root = join(folder, 'm1');
  const dir = new DataDir(root, walDir === '' ? '' : join(folder, walDir));
  await makeEtcdDataDir({ dataDir: root, walDir: dir.wal, keys: 3, loggedPuts: 2 });
  await start(dir);
  const [kept, note] = [join(root, 'before-etcd-ts'), join(root, 'member/before-etcd-ts.json')];
  return { dir, kept, note };
}

/** Appends what Go etcd would if it ran on the kept files: its election, then the requests. */
async function runEtcd({ kept }: World, ...requests: InternalRaftRequestInit[]): Promise<void> {
  const from = { index: 1, term: 1 };
  const { wal, entries } = await Wal.open(join(kept, 'member/wal'), from, nodeDisk, silentLog);
  const last = entries.at(-1)?.index ?? 1;
  const data = [new Uint8Array(), ...requests.map((request) => encodeInternalRaftRequest(request))];
  const added = data.map((bytes, i) => ({ type: 0, term: 2, index: last + 1 + i, data: bytes }));
  await wal.append(added, { term: 2, vote: memberId, commit: last + added.length }, true);
  await wal.close();
}

const put = { put: { key: utf8Bytes('back'), value: utf8Bytes('with etcd') } };
const isRefused = /etcd has run on its old files in .*before-etcd-ts since .*: mv .*; .*: mv /;

test('writes to the kept files stop the start, and both suggested commands work', async (t) => {
  for (const choice of [0, 1]) {
    for (const walDir of ['', 'wal']) {
      const world = await converted(t, walDir);
      await runEtcd(world, put);
      const message = await start(world.dir).then(String, String);
      assert.match(message, isRefused);
      const commands = [...message.matchAll(/: (mv [^;]*);/g)][choice]?.[1] ?? '';
      for (const command of commands.split(' && ')) {
        const [, from = '', to = ''] = command.split(' ');
        renameSync(from, to);
      }
      await start(world.dir);
      assert.deepEqual(await start(world.dir), []);
      assert.equal((await keysOf(world.dir)).includes('back'), choice === 0);
    }
  }
});

test('users added to the kept files count as writes', async (t) => {
  const world = await converted(t);
  await runEtcd(world, { authUserAdd: { name: 'ann' } });
  await assert.rejects(start(world.dir), isRefused);
});

test('an etcd that only read the kept files does not stop the start', async (t) => {
  const world = await converted(t);
  await runEtcd(world, { clusterVersionSet: { ver: '3.7.0' } }, { leaseRevoke: { ID: 7n } });
  assert.deepEqual(await start(world.dir), []);
  await runEtcd(world, put);
  await assert.rejects(start(world.dir), isRefused);
});

test('a copied directory starts, and its log is read once', async (t) => {
  const world = await converted(t);
  const copy = `${world.dir.root}-copy`;
  cpSync(world.dir.root, copy, { recursive: true });
  utimesSync(join(copy, 'before-etcd-ts/member/snap/db'), 1, 1);
  const reads = async (): Promise<number> => {
    const lines: string[] = [];
    assert.deepEqual(await start(new DataDir(copy, ''), loggingDisk(nodeDisk, lines)), []);
    return lines.length;
  };
  assert.ok((await reads()) > 0, 'the note is made again');
  assert.equal(await reads(), 0);
});

test('damage to the kept files or their note does not stop the start', async (t) => {
  const world = await converted(t);
  writeFileSync(world.note, '{');
  writeFileSync(`${world.kept}.log`, 'output of a manual etcd run');
  assert.deepEqual(await start(world.dir), []);
  writeFileSync(join(world.kept, 'member/wal/0000000000000000-0000000000000000.wal'), 'damaged');
  assert.deepEqual(await start(world.dir), ["etcd's old files cannot be read"]);
  writeFileSync(join(world.kept, 'member/snap/db'), new Uint8Array(10_000));
  rmSync(world.note);
  assert.deepEqual(await start(world.dir), ["etcd's old files cannot be read"]);
});

test('without a note the rule for two stores decides, and other clusters’ files do not count', async (t) => {
  const world = await converted(t);
  rmSync(world.note);
  assert.deepEqual(await start(world.dir), [], 'as they were left');
  const went = { dataDir: `${world.dir.root}-went`, keys: 9 };
  for (const [appliedIndex, expected] of [
    [9, isRefused],
    [2, /^etcd has run/],
  ] as const) {
    rmSync(world.note, { force: true });
    rmSync(world.kept, { recursive: true });
    await makeEtcdDataDir({ ...went, appliedIndex });
    renameSync(went.dataDir, world.kept);
    if (appliedIndex === 9) await assert.rejects(start(world.dir), expected);
    else assert.match((await start(world.dir)).join(), expected);
  }
  renameSync(join(world.dir.state, '0000000000000001'), join(world.dir.state, '0000000000000000'));
  assert.deepEqual(await start(world.dir), []);
});
