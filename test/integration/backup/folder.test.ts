/** Folder backups of etcd-ts and Go etcd, restored by the tools of both. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  utimesSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { type TestContext, test } from 'node:test';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { DbWorld, fill } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed, patience, restoreFlags } from './backup-commands.ts';

const skip = missingPeers('etcd', 'etcdctl', 'etcdutl');

for (const kind of ['etcd-ts', 'etcd'] satisfies ServerKind[]) {
  test(`a backup of ${kind} comes back with every key and the same hash`, { skip }, async (t) => {
    const world = new DbWorld(t);
    const member = await world.member(kind, 'source');
    await world.start(member);
    await fill(world, member);
    const place = `${world.folder}/backups/main/`;
    const root = ['--user=root:secret', ...patience];
    const saved = await world.run(
      'etcd-ts',
      'backup',
      'save',
      `--endpoints=${member.endpoint}`,
      ...root,
      place,
      '--verify',
    );
    assert.match(saved, /^saved .*\.snapshot: revision \d+, \d+ keys, .* from m\nverified .*\n$/);
    const facts = await world.facts(member);
    await member.kill('SIGKILL');
    const [backup, ...others] = await listed(world, place);
    assert.ok(backup);
    assert.deepEqual(others, []);
    assert.equal(backup.hash, facts['hash']);
    assert.equal(backup.compactRevision, facts['compactRevision']);
    assert.equal(backup.revision, facts['revision']);
    assert.equal(backup.keys, facts['count']);

    // Each tool makes the data directory that the other server starts from.
    const ours = await world.member('etcd', 'by-etcdutl');
    const theirs = await world.member('etcd-ts', 'by-backup');
    await world.run('etcdutl', 'snapshot', 'restore', backup.location, ...restoreFlags(ours));
    await world.run(
      'etcd-ts',
      'backup',
      'restore',
      place,
      '--bump-revision=0',
      ...restoreFlags(theirs),
    );
    for (const restored of [ours, theirs]) {
      await world.start(restored);
      assert.deepEqual(await world.facts(restored), facts);
      await restored.stop();
    }
  });
}

test('the leader is asked only when no follower is healthy', { skip }, async (t) => {
  const world = new DbWorld(t);
  await withCluster(t, { size: 2 }, async (cluster) => {
    await cluster.addMember('learner');
    const place = `${world.folder}/backups/`;
    const [first, second] = await Promise.all(
      [0, 1].map(async (at) => {
        const member = cluster.member(at);
        const { header, leader } = await cluster.client(member).status();
        return { member, isLeader: header?.memberId === leader };
      }),
    );
    const [leader, follower] = first?.isLeader === true ? [first, second] : [second, first];
    assert.ok(leader !== undefined && follower !== undefined);
    const save = async (): Promise<string> => {
      const endpoints = `--endpoints=${leader.member.endpoint}`;
      await world.run('etcd-ts', 'backup', 'save', endpoints, place, ...patience);
      return (await listed(world, place)).at(-1)?.member ?? '';
    };
    assert.equal(await save(), follower.member.name);
    await follower.member.kill('SIGKILL');
    await cluster.etcdctl('get', 'x', '--consistency=s');
    assert.equal(await save(), leader.member.name);
  });
});

/** Creates a folder with one backup of a member that is then stopped. */
async function withBackup(t: TestContext): Promise<{ world: DbWorld; place: string }> {
  const world = new DbWorld(t);
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  await world.etcdctl(member, 'put', 'a', 'value');
  const place = `${world.folder}/backups/`;
  await world.run('etcd-ts', 'backup', 'save', `--endpoints=${member.endpoint}`, place);
  await member.kill('SIGKILL');
  return { world, place };
}

test('a damaged backup or another major version is refused, and no file is created', async (t) => {
  const { world, place } = await withBackup(t);
  const [backup] = await listed(world, place);
  assert.ok(backup);
  const dataDir = world.path('restored');
  const refused = async (what: RegExp, location = place): Promise<void> => {
    const args = ['backup', 'restore', location, `--data-dir=${dataDir}`];
    const { code, stderr } = await world.try('etcd-ts', ...args);
    assert.match(stderr, what);
    assert.equal(code, 1);
    assert.equal(existsSync(dataDir), false);
  };
  const note = backup.location.replace('.snapshot', '.json');
  const text = readFileSync(note, 'utf8');
  const bytes = readFileSync(backup.location);

  writeFileSync(note, text.replace(/"version": "3/, '"version": "4'));
  await refused(/of etcd 4\.\d.*, and this is 3/);
  writeFileSync(note, text);

  const changed = Buffer.from(bytes);
  changed[5_000] = (changed[5_000] ?? 0) ^ 1;
  writeFileSync(backup.location, changed);
  await refused(/its checksum is not the one/);

  appendFileSync(backup.location, 'more');
  await refused(/has \d+ bytes, and had/, backup.location);
  await refused(/it has no intact backup/);

  writeFileSync(`${place}other.snapshot`, bytes);
  await refused(/other\.snapshot is not a backup/, `${place}other.snapshot`);

  writeFileSync(backup.location, bytes);
  await world.run('etcd-ts', 'backup', 'restore', place, `--data-dir=${dataDir}`);
  assert.equal(existsSync(dataDir), true);
  assert.equal(readdirSync(place).length, 4);
});

test('a backup of the previous minor version verifies too', {
  skip: missingPeers('etcd-3.6', 'etcdctl'),
}, async (t) => {
  const world = new DbWorld(t);
  const member = await world.member('etcd-3.6', 'source');
  await world.start(member);
  await fill(world, member);
  const flags = [`--endpoints=${member.endpoint}`, '--user=root:secret', ...patience];
  const place = `${world.folder}/backups`;
  const saved = await world.run('etcd-ts', 'backup', 'save', '--verify', ...flags, place);
  assert.match(saved, /\nverified /);
});

test('verify says by its exit code and in the list whether a backup is sound', async (t) => {
  const { world, place } = await withBackup(t);
  const [backup] = await listed(world, place);
  assert.ok(backup);
  const state = async (): Promise<string | undefined> =>
    (await world.run('etcd-ts', 'backup', 'list', place)).match(/saved|verified|DAMAGED/)?.[0];
  assert.equal(await state(), 'saved');
  assert.match(
    await world.run('etcd-ts', 'backup', 'verify', place),
    /^verified .* 1 key, hash \d+\n$/,
  );
  assert.equal(await state(), 'verified');

  const note = backup.location.replace('.snapshot', '.json');
  const text = readFileSync(note, 'utf8');
  const wrong = [
    ['"hash": ', '"hash": 1', /at revision 2 its hash is \d+, and the cluster had 1\d+/],
    ['"keys": 1', '"keys": 3', /at revision 2 its keys are 1, and the cluster had 3/],
    ['"revision": 2', '"revision": 5', /cannot be restored: .*future revision/],
    ['"sha256": "', '"sha256": "0', /its checksum is not the one/],
  ] as const;
  for (const [right, other, words] of wrong) {
    writeFileSync(note, text.replace(right, other));
    const { code, stderr } = await world.try('etcd-ts', 'backup', 'verify', backup.location);
    assert.match(stderr, words);
    assert.equal(code, 2);
    assert.equal(await state(), 'DAMAGED');
  }
  // A backup marked as damaged is skipped until it verifies again.
  const { stderr } = await world.try('etcd-ts', 'backup', 'restore', place);
  assert.match(stderr, /it has no intact backup/);
  writeFileSync(note, text);
  await world.run('etcd-ts', 'backup', 'verify', place);
  assert.equal(await state(), 'verified');
});

test('prune removes old backups of one cluster and nothing else', async (t) => {
  const { world, place } = await withBackup(t);
  const [backup] = await listed(world, place);
  assert.ok(backup);
  const note = readFileSync(backup.location.replace('.snapshot', '.json'), 'utf8');
  for (const [name, clusterId] of [
    ['2020', backup.clusterId],
    ['2021', backup.clusterId],
    ['2022', 'abc'],
  ] as const) {
    copyFileSync(backup.location, `${place}${name}.snapshot`);
    const old = note.replace(/"savedAt": "\d+/, `"savedAt": "${name}`);
    const other = old.replace(backup.clusterId, clusterId).replace(backup.history, '00020000');
    writeFileSync(`${place}${name}.json`, clusterId === backup.clusterId ? old : other);
  }
  for (const name of ['mine.json', 'mine.snapshot', 'notes.txt']) writeFileSync(place + name, '{}');
  const before = readdirSync(place);
  const prune = (...args: readonly string[]) =>
    world.try('etcd-ts', 'backup', 'prune', place, ...args);

  assert.match((await prune()).stderr, /say what stays/);
  assert.match((await prune('--keep=1')).stderr, /backups of several clusters: say --cluster-id/);
  // Nor does a member's restore choose among them, even without a restore point.
  const inPod = [`--data-dir=${world.path('new')}`, `--result-file=${world.path('result')}`];
  const refused = await world.try('etcd-ts', 'backup', 'restore', place, ...inPod);
  assert.match(refused.stderr, /several clusters. Set one of these in the manifest/);
  const own = `--cluster-id=${backup.clusterId}`;
  const trial = await prune('--keep=2', own, '--dry-run');
  assert.match(trial.stdout, /^would remove .*2020\.snapshot\n2 backups of \w+ stay\n$/);
  assert.deepEqual(readdirSync(place), before);

  await prune('--keep=2', own);
  const left = before.filter((name) => !name.startsWith('2020.'));
  assert.deepEqual(readdirSync(place), left);
  assert.match((await prune('--keep-within=1000w', own)).stdout, /^2 backups/);
  await prune('--keep-within=1h', own);
  assert.deepEqual(
    readdirSync(place),
    left.filter((name) => !name.startsWith('2021.')),
  );
  await prune('--keep=0', '--cluster-id=abc');
  assert.ok(existsSync(`${place}2022.snapshot`), 'the last one stays');
});

test('a save that is killed at any of its steps leaves nothing for long', async (t) => {
  const world = new DbWorld(t);
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  const place = world.path('backups');
  mkdirSync(place);
  const save = ['backup', 'save', `--endpoints=${member.endpoint}`, place];
  await world.run('etcd-ts', ...save);
  const earlier = readdirSync(place);
  for (const step of ['.saving', '.snapshot.part', '.snapshot', '.json']) {
    // A save that finishes before the signal arrives leaves a whole backup, and is repeated.
    const { code, output } = await until(`a save is interrupted at ${step}`, async () => {
      await using saving = new RunningCommand(etcdTs, save);
      const watcher = watch(place, (_, name) => {
        if (name?.endsWith(step) === true) void saving[Symbol.asyncDispose]();
      });
      const ended = await saving.ended();
      watcher.close();
      return ended !== 0 && { code: ended, output: saving.output };
    });
    assert.equal(code, -1, `killed at ${step}: ${output}`);
  }
  // An empty claim expires after a few seconds.
  const minuteAgo = Date.now() / 1_000 - 60;
  for (const name of readdirSync(place)) utimesSync(`${place}/${name}`, minuteAgo, minuteAgo);
  await world.run('etcd-ts', ...save);
  const backups = await listed(world, place);
  assert.ok(backups.length >= 2 && backups.every(({ isWhole }) => isWhole));
  assert.deepEqual(
    readdirSync(place).filter((name) => !/\.(json|snapshot|history)$/.test(name)),
    [],
  );
  assert.equal(readdirSync(place).length, backups.length * 2 + 1);
  assert.deepEqual(readdirSync(place).slice(0, 3), earlier);
});

test('a full disk is named, and only the history’s record stays on it', {
  skip: process.getuid?.() === 0 && process.platform === 'linux' ? false : 'needs root on Linux',
}, async (t) => {
  const world = new DbWorld(t);
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  for (const key of ['a', 'b']) await world.etcdctl(member, 'put', key, 'x'.repeat(100_000));
  const place = world.path('backups');
  mkdirSync(place);
  const save = `${etcdTs} backup save --endpoints=${member.endpoint} ${place}`;
  // The small tmpfs is private to these commands and disappears with them.
  const script = `mount -t tmpfs -o size=100k tmpfs ${place} && ${save}; ls ${place}`;
  await using command = new RunningCommand('unshare', ['--mount', 'sh', '-c', script]);
  await command.ended();
  assert.match(
    command.output,
    /^Error: ENOSPC: no space left on device, write '.*\.part'\n0001\.history\n$/,
  );
});
