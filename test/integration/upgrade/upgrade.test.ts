/** Upgrades from every release: opening its data and backups, and rolling its members under load. */
import assert from 'node:assert/strict';
import { globSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { dataFormat, newerFormatExitCode, ordinaryFormat } from '../../../src/version.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { missingRelease, releasedProgram, releases } from '../../support/processes/released.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { UpCluster } from '../../support/processes/up-cluster.ts';
import { testSeed } from '../../support/seed.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed, patience } from '../backup/backup-commands.ts';
import { compact, untilWritten } from '../backup/streamed-writes.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingRelease();

for (const { version, format } of releases) {
  test(`three members of ${version} are rolled to this version under load`, { skip }, (t) =>
    rollsUnderLoad(t, version),
  );
  test(`store, log and snapshot file of a killed ${version} open whole`, { skip }, (t) =>
    opensData(t, version),
  );
  test(`this version's \`up\` resumes the folder of ${version}`, { skip }, () =>
    resumesFolder(version),
  );
  if (format >= ordinaryFormat) {
    test(`${version} opens the data of this version, as a rollback needs`, { skip }, (t) =>
      withCluster(t, { size: 1, kind: 'etcd-ts' }, async (cluster) => {
        await cluster.client(cluster.member(0)).put('a', 'kept');
        await cluster.member(0).kill('SIGKILL');
        const old = new MemberProcess({ ...cluster.member(0).config, kind: `etcd-ts-${version}` });
        cluster.members[0] = old;
        await cluster.restart(old);
        assert.equal(await until('a read', () => cluster.client(old).get('a')), 'kept');
      }),
    );
  }
  // 0.1.0 made no backups.
  if (version === '0.1.0') continue;
  test(
    `a backup and the streamed changes of ${version} are restored and continued`,
    { skip },
    (t) => restoresBackups(t, version),
  );
}

test('the server and `db` refuse data of a newer format, and change no file', { skip }, (t) =>
  withCluster(t, { size: 1, kind: 'etcd-ts' }, async (cluster) => {
    const member = cluster.member(0);
    const { dataDir } = member.config;
    await cluster.client(member).put('a', 'kept');
    await member.kill('SIGKILL');
    // A start removes a state that it does not know.
    mkdirSync(join(dataDir, 'member/state/newer'));
    const files = () =>
      globSync(join(dataDir, 'member/{state,wal,snap}/**')).map((path) => [
        path,
        statSync(path).mtimeMs,
      ]);
    for (const [format, args, code, words] of [
      [
        `${dataFormat + 1}\n`,
        ['server', '--data-dir'],
        newerFormatExitCode,
        /has data format \d+, and etcd-ts/,
      ],
      ['', ['server', '--data-dir'], newerFormatExitCode, /has an unknown data format/],
      ['10', ['db', 'defrag'], 1, /has data format 10, and etcd-ts/],
    ] as const) {
      writeFileSync(join(dataDir, 'member/format'), format);
      const before = files();
      await using command = new RunningCommand(etcdTs, [...args, dataDir]);
      assert.equal(await command.ended(), code, command.output);
      assert.match(command.output, words);
      assert.deepEqual(files(), before);
    }
    writeFileSync(join(dataDir, 'member/format'), `${dataFormat}`);
    await cluster.restart(member);
    assert.equal(await until('a read', () => cluster.client(member).get('a')), 'kept');
  }),
);

/** Restarts the member on its data with the current version. */
async function upgrade(cluster: ProcessCluster, index: number): Promise<MemberProcess> {
  const member = new MemberProcess({ ...cluster.member(index).config, kind: 'etcd-ts' });
  cluster.members[index] = member;
  await cluster.restart(member);
  return member;
}

async function rollsUnderLoad(t: TestContext, version: string): Promise<void> {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  // Truncate the log often, so that a restarted member may need a snapshot.
  const flags = ['--snapshot-count=200', '--snapshot-catchup-entries=50'];
  await withCluster(t, { size: 3, kind: `etcd-ts-${version}`, flags }, async (cluster) => {
    const ledger = new Ledger('w/');
    const clients = cluster.members.map(({ endpoint }) => new EtcdClient(endpoint, 4_000));
    const load = new Load(ledger, () => clients, random);
    load.start(4);
    t.after(async () => {
      await load.stop();
      for (const client of clients) client.close();
    });
    const more = async (): Promise<void> => {
      const before = ledger.acknowledgedCount;
      await until('writes are acknowledged', () => ledger.acknowledgedCount > before + 100);
    };
    await more();
    for (const [index, signal] of (['SIGTERM', 'SIGKILL', 'SIGTERM'] as const).entries()) {
      await cluster.member(index).kill(signal);
      await more();
      const member = await upgrade(cluster, index);
      await more();
      t.diagnostic(`${member.name}, ended by ${signal}, goes on as this version`);
    }
    await load.stop();
    await cluster.assertSameState();
    for (const member of cluster.members) {
      const complaints = await ledger.complaints(cluster.client(member));
      assert.deepEqual(complaints.slice(0, 5), [], member.name);
    }
    t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged, all there`);
  });
}

type State = { readonly revision: number | undefined; readonly hash: number };

async function stateOf(member: MemberProcess, ledger: Ledger): Promise<State> {
  const client = new EtcdClient(member.endpoint);
  try {
    assert.deepEqual(await ledger.complaints(client), []);
    const { header, hash } = await client.hashKv(0);
    return { revision: header?.revision, hash };
  } finally {
    client.close();
  }
}

/** Starts a member of this version on the data that its `etcd-ts COMMAND…` restores. */
async function restored(
  world: DbWorld,
  name: string,
  ...command: readonly string[]
): Promise<MemberProcess> {
  const member = await world.member('etcd-ts', name);
  await world.run('etcd-ts', ...command, ...world.restoreFlags(member));
  await world.start(member);
  return member;
}

async function opensData(t: TestContext, version: string): Promise<void> {
  const world = new DbWorld(t);
  // The log is cut behind a snapshot, so that older writes are in the store alone.
  const flags = ['--snapshot-count=100', '--snapshot-catchup-entries=10'];
  await withCluster(t, { size: 1, kind: `etcd-ts-${version}`, flags }, async (cluster) => {
    const ledger = new Ledger('w/');
    const old = cluster.member(0);
    const client = cluster.client(old);
    for (let i = 0; i < 300; i += 1) await ledger.writeNext(client, 500);
    await compact(client, 150);
    const file = world.path('saved.db');
    const to = [`--endpoints=${old.endpoint}`, ...patience];
    await world.run('etcd-ts', 'ctl', ...to, 'snapshot', 'save', file);
    const saved = await stateOf(old, ledger);
    assert.deepEqual(
      await stateOf(await restored(world, 'copy', 'db', 'restore', file), ledger),
      saved,
    );
    for (let i = 0; i < 30; i += 1) await ledger.writeNext(client, 500);
    const last = await stateOf(old, ledger);
    await old.kill('SIGKILL');
    assert.deepEqual(await stateOf(await upgrade(cluster, 0), ledger), last);
  });
}

async function restoresBackups(t: TestContext, version: string): Promise<void> {
  const world = new DbWorld(t);
  const place = world.path('backups');
  await withCluster(t, { size: 1, kind: `etcd-ts-${version}` }, async (cluster) => {
    const ledger = new Ledger('w/');
    const old = cluster.member(0);
    const write = async (): Promise<State> => {
      for (let i = 0; i < 30; i += 1) await ledger.writeNext(cluster.client(old), 500);
      return await stateOf(old, ledger);
    };
    const saved = await write();
    const args = ['backup', 'stream', `--endpoints=${old.endpoint}`, '--max-lag=1s', place];
    await using stream = new RunningCommand(releasedProgram(version), args);
    const backup = await until('the stream has saved a backup', async () =>
      (await listed(world, place)).find(({ isWhole }) => isWhole),
    );
    assert.deepEqual({ revision: backup.revision, hash: backup.hash }, saved);
    const last = await write();
    await untilWritten(place, last.revision ?? 0);
    await stream.stop();
    await world.run('etcd-ts', 'backup', 'verify', place);
    const copy = await restored(world, 'copy', 'backup', 'restore', place, '--bump-revision=0');
    assert.deepEqual(await stateOf(copy, ledger), last);

    const [before] = await listed(world, place);
    await using next = new RunningCommand(etcdTs, args);
    await write();
    const save = ['backup', 'save', '--verify', '--keep=1', `--endpoints=${old.endpoint}`, place];
    await world.run('etcd-ts', ...save);
    const end = await write();
    await untilWritten(place, end.revision ?? 0);
    assert.equal(await next.stop(), 0);
    const histories = (await listed(world, place)).map(({ history }) => history);
    assert.deepEqual(histories, [before?.history]);
    await world.run('etcd-ts', 'backup', 'verify', place);
    const later = await restored(world, 'later', 'backup', 'restore', place, '--bump-revision=0');
    assert.deepEqual(await stateOf(later, ledger), end);
    const back = ['backup', 'restore', place, '--latest', `--data-dir=${world.path('back')}`];
    await using release = new RunningCommand(releasedProgram(version), back);
    assert.equal(await release.ended(), 0, release.output);
    assert.match(release.output, new RegExp(`changes to revision ${end.revision}\\b`));
  });
}

async function resumesFolder(release: string): Promise<void> {
  const up = await UpCluster.start({ size: 3, release });
  try {
    const put = async (key: string): Promise<void> => {
      const client = new EtcdClient(new URL(up.status().endpoints[0] ?? '').host, 10_000);
      await until(`${key} is written`, () => client.put(key, 'v').then(() => true));
      assert.equal(await client.get('before'), 'v');
      client.close();
    };
    await put('before');
    const names = up.status().members.map(({ name }) => name);
    await up.stop();
    await up.run([]);
    await up.settled(3);
    await put('after');
    assert.deepEqual(
      up.status().members.map(({ name }) => name),
      names,
    );
  } catch (error) {
    throw new Error(`etcd-ts up said:\n${up.outputTail()}`, { cause: error });
  } finally {
    await up.close();
  }
}
