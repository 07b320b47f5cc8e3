/** `restore --key-prefix` moves one tenant, and nothing of the others, to a cluster of its own. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import type { BackupReport } from '../../../src/base/reports/backup-report.ts';
import type { StreamReport } from '../../../src/base/reports/stream-report.ts';
import { revisionBump } from '../../../src/base/revision-bump.ts';
import { freePort } from '../../support/network/ports.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { foundInFiles } from '../../support/storage/found-in-files.ts';
import { until } from '../../support/until.ts';
import { listed, patience, restoreFlags } from './backup-commands.ts';
import { startStream, untilWritten } from './streamed-writes.ts';

const skip = missingPeers('etcdctl');
const prefix = '--key-prefix=/a/';

function commands(t: TestContext) {
  const world = new DbWorld(t);
  const place = `${world.path('backups')}/`;
  const backup = (...args: readonly string[]) => world.try('etcd-ts', 'backup', ...args);
  const save = (member: MemberProcess, ...flags: readonly string[]) => {
    const from = [`--endpoints=${member.endpoint}`, ...patience];
    return world.run('etcd-ts', 'backup', 'save', place, ...from, ...flags);
  };
  /** Restores into a folder that no member starts on, and returns the result or the refusal. */
  const restore = async (name: string, ...flags: readonly string[]) => {
    const [dir, file] = [world.path(name), world.path(`${name}.json`)];
    const to = [`--data-dir=${dir}`, `--result-file=${file}`];
    const { code, stderr } = await backup('restore', place, ...to, ...flags);
    assert.equal(existsSync(dir), code === 0, stderr);
    const result = code === 0 ? JSON.parse(readFileSync(file, 'utf8')) : {};
    return { ...(result as Record<string, unknown>), stderr } as Record<string, unknown> & {
      stderr: string;
    };
  };
  return { world, place, backup, save, restore };
}

test('only the live keys of the prefix and their leases move, behind a new password', {
  skip,
}, async (t) => {
  const { world, place, backup, restore } = commands(t);
  const source = await world.member('etcd-ts', 'source');
  await world.start(source);
  const ctl = (...args: readonly string[]) => world.etcdctl(source, ...args);
  const grant = async (ttl: string) => (await ctl('lease', 'grant', ttl)).split(' ')[1] ?? '';
  const [early, foreign] = [await grant('600'), await grant('700')];
  await ctl('put', '/a/kept', 'HIDDEN old value');
  await ctl('put', '/a/kept', 'moved value', `--lease=${early}`);
  await ctl('put', '/a/HIDDEN-deleted', 'x');
  await ctl('put', '/ab/HIDDEN', 'HIDDEN'.repeat(5_000), `--lease=${foreign}`);
  await ctl('user', 'add', 'HIDDEN-user:word');
  await ctl('role', 'add', 'HIDDEN-role');
  await ctl('user', 'add', 'root:secret');
  await ctl('auth', 'enable');
  await using stream = startStream(source.endpoint, place, '--user=root:secret');
  await stream.waitFor('saved ');
  const late = await grant('800');
  await ctl('del', '/a/HIDDEN-deleted');
  await ctl('put', '/b/HIDDEN', 'x');
  await ctl('put', '/a/streamed', 'x', `--lease=${late}`);
  const kvsOf = (json: string): unknown => (JSON.parse(json) as { kvs: unknown }).kvs;
  const expected = kvsOf(await ctl('get', '/a/', '--prefix', '-w=json'));
  await ctl('put', '/a/kept', 'HIDDEN later value');
  await untilWritten(place, 9);
  await stream.stop();

  writeFileSync(world.path('password'), 'fresh\n');
  const password = `--root-password-file=${world.path('password')}`;
  for (const [flags, words] of [
    [[prefix], /root needs a new password/],
    [[password, '--key-prefix=/A/'], /no key has the prefix "\/A\/" at revision 9/],
    [[password, '--key-prefix=/a'], /also has keys outside "\/a\/"/],
    [[password, '--key-prefix='], /--key-prefix is empty/],
    [[prefix, '--bump-revision=0'], /needs a --bump-revision above 0/],
    [[prefix, '--allow-empty'], /leave out --allow-empty/],
  ] as const) {
    assert.match((await restore('refused', ...flags)).stderr, words);
  }

  const moved = await world.member('etcd-ts', 'moved');
  const flags = [prefix, password, '--to-revision=8', ...restoreFlags(moved)];
  assert.equal((await backup('restore', place, ...flags)).code, 0);
  const hashesIn = ({ config }: MemberProcess) => foundInFiles(config.dataDir, /\$2a\$.{56}/gs);
  assert.equal(hashesIn(moved).length, 1);
  assert.ok(hashesIn(source).length >= 2);
  assert.ok(!hashesIn(source).includes(hashesIn(moved).join()));
  assert.deepEqual(foundInFiles(moved.config.dataDir, /HIDDEN|moved value/g), ['moved value']);

  await world.start(moved);
  const ask = (...args: readonly string[]) =>
    world.try('etcdctl', `--endpoints=${moved.endpoint}`, ...patience, ...args);
  const asRoot = async (...args: readonly string[]) =>
    (await ask('--user=root:fresh', ...args)).stdout;
  assert.match((await ask('get', '/a/kept')).stderr, /user name is empty/);
  assert.match((await ask('--user=root:secret', 'get', '/a/')).stderr, /authentication failed/);
  const all = await asRoot('get', '', '--prefix', '-w=json');
  assert.deepEqual(kvsOf(all), expected);
  assert.match(all, new RegExp(`"revision":${8 + revisionBump},`));
  const resumed = await ask('--user=root:fresh', 'watch', '--prefix', '/a/', '--rev=9');
  assert.match(resumed.stderr, /required revision has been compacted/);
  const leases = (await asRoot('lease', 'list')).trim().split('\n').slice(1);
  assert.deepEqual(leases.sort(), [early, late].sort());
  assert.match(await asRoot('lease', 'timetolive', early, '--keys'), /\(600s\).*\[\/a\/kept\]/);
  assert.match(await asRoot('lease', 'timetolive', late, '--keys'), /\(800s\).*\/a\/streamed/);
  assert.deepEqual(
    [await asRoot('user', 'list'), await asRoot('role', 'list')],
    ['root\n', 'root\n'],
  );
});

test('a move leaves the destination to its source, and members agree on a prefix', {
  skip,
}, async (t) => {
  const { world, place, backup, save, restore } = commands(t);
  const source = await world.member('etcd-ts', 'source');
  await world.start(source);
  for (const key of ['/a/1', '/b/1']) await world.etcdctl(source, 'put', key, 'x');
  await save(source);
  await source.kill('SIGKILL');
  const before = await restore('before');

  // The same URLs and token would give a whole restore the ID of its source.
  const moved = await world.member('etcd-ts', 'moved', { like: source });

  assert.equal((await backup('restore', place, prefix, ...restoreFlags(moved))).code, 0);
  await world.start(moved);
  await world.etcdctl(moved, 'put', '/a/2', 'x');
  await save(moved, '--keep=1', '--verify', `--report=${world.path('report')}`);
  const [whole, own] = await listed(world, place);
  assert.ok(whole && own);
  assert.notEqual(own.clusterId, whole.clusterId);
  const port = await freePort();
  await using _ = startStream(moved.endpoint, place, `--listen-status=127.0.0.1:${port}`);
  const coverage = await until('the report of the stream', async () => {
    const report = (await (await fetch(`http://127.0.0.1:${port}/status`)).json()) as StreamReport;
    return report.coverage;
  });
  const saved = JSON.parse(readFileSync(world.path('report'), 'utf8')) as BackupReport;
  for (const histories of [saved.backup?.histories, coverage.histories]) {
    const reported = histories?.map(({ id, movedFrom }) => [id, movedFrom]);
    assert.deepEqual(reported, [[own.history, whole.clusterId]]);
  }
  const after = await restore('after');
  assert.deepEqual({ ...after, stderr: '' }, { ...before, stderr: '' });
  assert.match(after.stderr, new RegExp(`passing over cluster ${own.clusterId}`));
  const named = await restore('named', `--cluster-id=${own.clusterId}`);
  assert.deepEqual([named['history'], named['revision']], [own.history, 4 + revisionBump]);

  const urlOf = (name: string) => `http://127.0.0.1:${name === 'x' ? 1 : 2}`;
  const member = (dir: string, name: string, ...flags: readonly string[]) =>
    restore(
      dir,
      `--name=${name}`,
      `--initial-advertise-peer-urls=${urlOf(name)}`,
      `--initial-cluster=x=${urlOf('x')},y=${urlOf('y')}`,
      ...flags,
    );
  const first = await member('x', 'x', prefix);
  assert.match(first.stderr, /etcd-ts backup restore \S+snapshot .*--key-prefix=\/a\/$/m);
  assert.equal(first['keys'], 1);
  assert.equal((await member('same', 'y', prefix))['clusterId'], first['clusterId']);
  const others = [await member('other', 'y', '--key-prefix=/b/'), await member('whole', 'y')];
  assert.equal(new Set([first, ...others].map((one) => one['clusterId'] ?? assert.fail())).size, 3);
});
