/** A save and its restore; `--once` and `--report`, for programs that retry a save. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  type BackupReport,
  maybeParseBackupReport,
} from '../../../src/base/reports/backup-report.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed, patience, restoreFlags } from '../backup/backup-commands.ts';

test('a restored backup has what was there at the save, and nothing later', async (t) => {
  const world = new DbWorld(t);
  const source = await world.member('etcd-ts', 'source');
  await world.start(source);
  const client = new EtcdClient(source.endpoint);
  t.after(() => client.close());
  await client.put('saved', '1');
  const place = `${world.folder}/backups/`;
  await world.run(
    'etcd-ts',
    'backup',
    'save',
    `--endpoints=${source.endpoint}`,
    place,
    ...patience,
  );
  const misspelled = await world.try('etcd-ts', 'backup', 'list', `${world.folder}/bakcups/`);
  assert.deepEqual([misspelled.code, misspelled.stdout], [0, '']);
  assert.match(misspelled.stderr, /^no backups in .*bakcups/);
  await client.put('later', '2');
  await source.kill('SIGKILL');
  const restored = await world.member('etcd-ts', 'restored', { like: source });
  const said = await world.run('etcd-ts', 'backup', 'restore', place, ...restoreFlags(restored));
  assert.match(said, /^data directory .+, member \w+, cluster \w+, revision \d+$/m);
  await world.start(restored);
  assert.equal(await until('it answers', () => client.get('saved')), '1');
  assert.equal(await client.get('later'), undefined);
});

test('several attempts produce one backup, and each reports it', async (t) => {
  const world = new DbWorld(t);
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  const place = `${world.folder}/backups/`;
  const file = world.path('report');
  const save = async (...flags: string[]): Promise<BackupReport> => {
    const args = ['save', `--endpoints=${member.endpoint}`, `--report=${file}`, ...flags, place];
    await world.run('etcd-ts', 'backup', ...args);
    return maybeParseBackupReport(readFileSync(file, 'utf8')) ?? {};
  };
  const first = await save('--once=job-1');
  const [saved, ...others] = await listed(world, place);
  assert.deepEqual(others, []);
  assert.equal(saved?.location, `${place}${first.backup?.name}.snapshot`);
  assert.equal(first.backup?.revision, saved.revision);
  assert.equal(first.backup.verifiedAt, undefined);
  const { history: id, clusterId: clusterID, revision } = saved;
  const time = new Date(first.backup.savedAt).toISOString();
  assert.deepEqual(first.backup.histories, [{ id, clusterID, began: 'founded', revision, time }]);

  const again = await save('--once=job-1', '--verify');
  assert.equal(again.backup?.name, first.backup.name);
  assert.ok(again.backup.verifiedAt);
  assert.equal((await listed(world, place)).length, 1);

  const other = await save('--once=job-2', '--keep=1');
  assert.notEqual(other.backup?.name, first.backup.name);
  // The only verified backup is kept beside the newest.
  assert.equal((await listed(world, place)).length, 2);
  const proved = await save('--once=job-2', '--keep=1', '--verify');
  assert.equal(proved.backup?.name, other.backup?.name);
  assert.equal((await listed(world, place)).length, 1);

  await member.kill('SIGKILL');
  // A retry finds the earlier backup without contacting the cluster.
  assert.equal((await save('--once=job-2')).backup?.name, other.backup?.name);
  const args = ['save', `--endpoints=${member.endpoint}`, `--report=${file}`, place] as const;
  const { code, stderr } = await world.try('etcd-ts', 'backup', ...args);
  assert.equal(code, 2);
  const { backup, failure } = maybeParseBackupReport(readFileSync(file, 'utf8')) ?? {};
  assert.equal(backup, undefined);
  assert.equal(failure?.at, 'cluster');
  assert.ok(stderr.includes(failure.message));
});
