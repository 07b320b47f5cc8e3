/** One request for the newest data, through rebuilds, a drill, an empty destination and a full disk. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { OfHistory } from '../../../src/backup/destination/record.ts';
import { siteVariable } from '../../../src/base/reports/backup-site.ts';
import { protectionsVariable } from '../../../src/base/reports/protections.ts';
import { maybeParseRefusal } from '../../../src/base/reports/restore-refusal.ts';
import { maybeParseSuccessorReport } from '../../../src/base/reports/successor-report.ts';
import { timedBumpVariable } from '../../../src/base/revision-bump.ts';
import { readRestoredProtections } from '../../../src/operator/core/observed/restore.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { listed, patience, restoreFlags } from './backup-commands.ts';
import { startStream, untilWritten } from './streamed-writes.ts';

const skip = missingPeers('etcdctl');

/** Runs the commands of the operator's pods, each for a site. */
function sites(t: TestContext, writerEnv: Record<string, string> = {}) {
  const world = new DbWorld(t);
  const [place, resultFile] = [world.path('backups'), world.path('result')];
  const backup = async (site: string, verb: string, ...flags: readonly string[]) => {
    const env = {
      [siteVariable]: site,
      [timedBumpVariable]: 'true',
      ...(verb === 'save' && writerEnv),
    };
    await using command = new RunningCommand(etcdTs, ['backup', verb, place, ...flags], { env });
    return { code: await command.ended(), output: command.output };
  };
  let count = 0;
  const rebuild = async (site: string, ...flags: readonly string[]) => {
    count += 1;
    const member = await world.member('etcd-ts', `member-${count}`);
    const always = [
      '--latest',
      `--result-file=${resultFile}`,
      '--bump-revision=1000',
      '--mark-compacted',
    ];
    const { code } = await backup(site, 'restore', ...always, ...restoreFlags(member), ...flags);
    const result = readFileSync(resultFile, 'utf8');
    /** Resolves to the value that was restored, and leaves a backup with the next one. */
    const live = async (next: string): Promise<string> => {
      await world.start(member);
      const found = await world.etcdctl(member, 'get', 'orders', '--print-value-only');
      await world.etcdctl(member, 'put', 'orders', next);
      const saved = await backup(
        site,
        'save',
        `--endpoints=${member.endpoint}`,
        '--keep=1',
        ...patience,
      );
      assert.equal(saved.code, 0, saved.output);
      await member.kill('SIGKILL');
      return found.trim();
    };
    return { code, result, refusal: maybeParseRefusal(result), live };
  };
  return { world, place, resultFile, backup, rebuild };
}

test('each rebuild has the newest data, and a drill waits for a decision', { skip }, async (t) => {
  const { world, place, backup, rebuild } = sites(t);
  const empty = await rebuild('db/main');
  assert.deepEqual([empty.code, empty.refusal?.code], [1, 'empty']);
  assert.equal(await (await rebuild('db/main', '--allow-empty')).live('1'), '');
  // The permission to start empty never wins over a backup.
  assert.equal(await (await rebuild('db/main', '--allow-empty')).live('2'), '1');
  const third = await rebuild('db/main');
  assert.doesNotMatch(third.result, /warning|later/);
  assert.equal(await third.live('3'), '2');

  assert.equal(await (await rebuild('drill/main')).live('junk'), '3');
  const [drill = '', production = ''] = (await listed(world, place))
    .map(({ history }) => history)
    .toReversed();
  const choices = async (...flags: readonly string[]) => {
    const { refusal } = await rebuild('db/main', ...flags);
    return [refusal?.code, ...(refusal?.choices.map(({ history }) => history.site) ?? [])];
  };
  const fork = ['fork', 'drill/main', 'db/main'];
  assert.deepEqual(await choices('--allow-empty'), fork);

  const files = readdirSync(place);
  const giveUp = (...flags: readonly string[]) => backup('db/main', 'give-up', ...flags);
  assert.equal((await giveUp(`--history=${drill},0009abcd`)).code, 128);
  assert.deepEqual(readdirSync(place), files);
  assert.match(
    (await giveUp(`--history=${drill}`)).output,
    new RegExp(`current: history ${production}`),
  );
  assert.match((await rebuild('db/main', `--history=${drill}`)).result, /was given up on/);
  await giveUp(`--history=${drill}`, '--undo');
  assert.deepEqual([readdirSync(place), await choices()], [files, fork]);
  await giveUp(`--history= ${drill.toUpperCase()}`);
  const fourth = await rebuild('db/main');
  assert.doesNotMatch(fourth.result, /warning|later/);
  assert.equal(await fourth.live('4'), '3');

  const all = (await listed(world, place)).map(({ history }) => history);
  await giveUp(`--history=${all.join()}`);
  assert.equal((await choices('--allow-empty'))[0], 'all-given-up');
});

test('data has a successor once a rebuild from all of it has stored a backup', {
  skip,
}, async (t) => {
  const { world, place, resultFile, backup, rebuild } = sites(t);
  await (await rebuild('db/main', '--allow-empty')).live('1');
  const [old] = await listed(world, place);
  const successor = async (revision: number) => {
    const flags = [`--cluster-id=${old?.clusterId}`, `--revision=${revision}`];
    const { code } = await backup('db/main', 'successor', ...flags, `--result-file=${resultFile}`);
    assert.equal(code, 0);
    return maybeParseSuccessorReport(readFileSync(resultFile, 'utf8'))?.successor?.site;
  };
  assert.equal(await successor(2), undefined);
  await (await rebuild('other/main')).live('2');
  assert.deepEqual([await successor(2), await successor(3)], ['other/main', undefined]);
});

test('a destination whose backups have expired is not empty', { skip }, async (t) => {
  const { world, place, backup, rebuild } = sites(t);
  await (await rebuild('db/main', '--allow-empty')).live('1');
  const [only] = await listed(world, place);
  await backup('db/main', 'prune', `--drop-history=${only?.history}`);
  await assert.rejects(
    world.run('etcd-ts', 'backup', 'restore', place, '--allow-empty'),
    /no intact backup/,
  );
});

test('a restore onto a full disk says how large the store is', {
  skip: skip || (process.getuid?.() !== 0 && 'needs root, to mount a small file system'),
}, async (t) => {
  const { world, place, resultFile, rebuild } = sites(t);
  await (await rebuild('db/main', '--allow-empty')).live('x'.repeat(100_000));
  const disk = world.path('disk');
  mkdirSync(disk);
  const restore = `${etcdTs} backup restore ${place} --latest --data-dir=${disk}/data --result-file=${resultFile}`;
  const script = `mount -t tmpfs -o size=100k tmpfs ${disk} && ${restore}`;
  await using command = new RunningCommand('unshare', ['--mount', 'sh', '-c', script]);
  assert.equal(await command.ended(), 1);
  assert.match(command.output, /Error: no space left on device: the restored store needs about/);
  const { code, storeBytes } = maybeParseRefusal(readFileSync(resultFile, 'utf8')) ?? {};
  assert.deepEqual([code, storeBytes], ['no-space', (await listed(world, place))[0]?.bytes]);
});

test('a restore without flags has the streamed writes, and ends older watches', {
  skip,
}, async (t) => {
  const { world, place } = sites(t);
  const source = await world.member('etcd-ts', 'source');
  await world.start(source);
  await using stream = startStream(source.endpoint, place);
  await stream.waitFor('saved ');
  await world.etcdctl(source, 'put', 'orders', 'streamed');
  await untilWritten(place, 2);
  const member = await world.member('etcd-ts', 'restored');
  const restore = ['backup', 'restore', place, ...restoreFlags(member)];
  for (const flags of [
    '--mark-compacted=false',
    '--bump-revision=-1',
    '--bump-revision=0 --mark-compacted',
  ])
    assert.equal((await world.try('etcd-ts', ...restore, ...flags.split(' '))).code, 128, flags);
  assert.match(await world.run('etcd-ts', ...restore), /revision 1000000002$/m);
  await world.start(member);
  assert.match(await world.etcdctl(member, 'get', 'orders'), /streamed/);
  await assert.rejects(world.etcdctl(member, 'watch', 'orders', '--rev=3'), /compacted/);
});

test("a rebuild learns its data's protective defaults, and its term does not fall", {
  skip,
}, async (t) => {
  const writerEnv: Record<string, string> = {};
  const { place, rebuild } = sites(t, writerEnv);
  await (await rebuild('db/main', '--allow-empty')).live('1');
  const older = await rebuild('db/main');
  assert.equal(readRestoredProtections(older.result), undefined);
  writerEnv[protectionsVariable] = 'network-policy';
  await older.live('2');
  assert.equal(readRestoredProtections((await rebuild('db/main')).result), 'network-policy');
  const terms = readdirSync(place)
    .filter((name) => /-rev-.*\.json$/.test(name))
    .map(
      (name) => (JSON.parse(readFileSync(join(place, name), 'utf8')) as OfHistory).mark?.term ?? 0,
    );
  assert.ok(Math.max(...terms) > 1_000, terms.join());
});
