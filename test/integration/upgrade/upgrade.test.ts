/** A rolling upgrade from the last release, and its rollback. */
import assert from 'node:assert/strict';
import { globSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { dataFormat, newerFormatExitCode } from '../../../src/version.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { call } from '../../faults/damage/calls.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { lastRelease, missingRelease } from '../../support/processes/released.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { testSeed } from '../../support/seed.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingRelease();
const released = `etcd-ts-${lastRelease}` as const;

test(
  `three members of ${lastRelease} are rolled to this version under load`,
  { skip },
  rollsUnderLoad,
);

for (const version of ['0.8.0', lastRelease])
  test(`${version} restarts on the data of this version, as a rollback needs`, { skip }, (t) =>
    withCluster(t, { size: 1, kind: 'etcd-ts' }, async (cluster) => {
      await cluster.client(cluster.member(0)).put('a', 'kept');
      await cluster.member(0).kill('SIGKILL');
      const old = new MemberProcess({ ...cluster.member(0).config, kind: `etcd-ts-${version}` });
      cluster.members[0] = old;
      await cluster.restart(old);
      assert.equal(await until('a read', () => cluster.client(old).get('a')), 'kept');
    }),
  );

test(`${lastRelease} joins and restarts after the revision was raised`, { skip }, (t) =>
  withCluster(t, { size: 1, kind: 'etcd-ts' }, async (cluster) => {
    const first = cluster.member(0);
    await cluster.client(first).put('a', 'kept');
    await call(cluster.client(first), methods.Data.RaiseRevision, { revision: 1_000 });
    await first.logs(/saved snapshot to disk/);
    const joined = await cluster.addMember('voter', released);
    await first.kill('SIGKILL');
    cluster.members[0] = new MemberProcess({ ...first.config, kind: released });
    await cluster.restart(cluster.member(0));
    const { header } = await until('a write', () => cluster.client(joined).put('b', 'later'));
    assert.equal(header?.revision, 1_001);
    await cluster.assertSameState();
  }),
);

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

async function rollsUnderLoad(t: TestContext): Promise<void> {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  // Truncate the log often, so that a restarted member may need a snapshot.
  const flags = ['--snapshot-count=200', '--snapshot-catchup-entries=50'];
  await withCluster(t, { size: 3, kind: released, flags }, async (cluster) => {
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
