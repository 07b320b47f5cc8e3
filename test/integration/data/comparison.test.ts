/** The comparison that the operator turns on, and that of a backup, with real members. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { BackupMetadata } from '../../../src/backup/destination/metadata.ts';
import { emptyBytes } from '../../../src/base/bytes.ts';
import { maybeParseBackupReport } from '../../../src/base/reports/backup-report.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { decodeOriginResponse } from '../../../src/proto/generated/etcdtspb.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { missingRelease, releasedProgram } from '../../support/processes/released.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { miswrite } from '../../support/storage/miswrite.ts';
import { until } from '../../support/until.ts';
import { patience, restoreFlags } from '../backup/backup-commands.ts';

const skip = missingPeers('etcd', 'etcdctl');
/** As the operator does it, so that Go etcd and 0.8.0 start too. */
const comparing = (time: string) => ({
  runBy: ['env', `ETCDTS_COMPARE_MEMBERS_TIME=${time}`] as const,
  flags: ['--compact-hash-check-time=200ms'],
});
const often = comparing('200ms');
const shortLog = {
  ...often,
  flags: [...often.flags, '--snapshot-count=100', '--snapshot-catchup-entries=2'],
};
const noMajority = /CORRUPT is not raised: no majority agrees/;
const equalWords = 'the stores of all members are equal';

async function fill(cluster: ProcessCluster): Promise<void> {
  const client = cluster.client(await cluster.leader());
  for (let i = 0; i < 10; i += 1) await client.put(`key${i}`, `what-was-stored-${i}`);
}

/** Changes one byte of a member's store where no checksum shows it, and returns its id. */
async function damage(cluster: ProcessCluster, member: MemberProcess): Promise<bigint> {
  await until('it has all keys', () => cluster.client(member).get('key9'));
  const { header } = await cluster.client(member).status();
  await member.stop();
  await miswrite(member, 'what-was-stored-7', 'what-was-sTored-7');
  await cluster.restart(member);
  return header?.memberId ?? 0n;
}

/** Has a stopped member load the leader's snapshot. */
async function restartFromSnapshot(cluster: ProcessCluster, member: MemberProcess): Promise<void> {
  const client = cluster.client(await cluster.leader());
  // The leader cuts its log in steps of a thousand entries.
  for (let round = 0; round < 12; round += 1) {
    await Promise.all(Array.from({ length: 100 }, (_, i) => client.put(`key-${i}`, `${round}`)));
  }
  await cluster.restart(member);
  await member.logs(/applied snapshot/);
}

async function storeKindOf(client: EtcdClient): Promise<string> {
  return (await client.call(methods.Data.Origin.path, emptyBytes, decodeOriginResponse)).storeKind;
}

async function alarms(cluster: ProcessCluster): Promise<string> {
  return (await cluster.etcdctl('alarm', 'list')).trim();
}

/** The ids that a member's metrics name. */
async function differing(member: MemberProcess): Promise<readonly string[]> {
  const text = await (await fetch(`${member.clientUrl}/metrics`)).text();
  return [...text.matchAll(/^etcd_ts_member_differs\{server_id="(\w+)"\} 1$/gm)].map(
    ([, id = '']) => id,
  );
}

/** Waits for one more comparison that finds all stores equal, and asserts that none has differed. */
async function assertQuiet(cluster: ProcessCluster): Promise<void> {
  const logs = () => cluster.members.map((member) => member.logText()).join('');
  const before = logs().split(equalWords).length;
  await until('the members are compared again', () => logs().split(equalWords).length > before + 1);
  assert.doesNotMatch(logs(), /the stores of the members differ/);
  assert.equal(await alarms(cluster), '');
}

test('between two daily comparisons, a compaction shows a damaged leader', { skip }, async (t) => {
  await withCluster(t, { size: 3, ...comparing('24h') }, async (cluster) => {
    const leader = cluster.member(0);
    await fill(cluster);
    // With a record on each, no leader compares of its own accord.
    for (const member of cluster.members) {
      await cluster.lead(member);
      await until('it has compared', () => member.logText().includes(equalWords));
    }
    const id = await damage(cluster, leader);
    await cluster.lead(leader);
    await cluster.etcdctl('compaction', '--physical', '11');
    const raised = await until('an alarm', async () => (await alarms(cluster)) || undefined);
    assert.equal(raised, `memberID:${id} alarm:CORRUPT`);
    assert.match(leader.logText(), /hashes of a compaction differ[\s\S]*comparing them again/);
  });
});

test('beside Go etcd, as in a takeover, damage shows only in the metrics', { skip }, async (t) => {
  await withCluster(
    t,
    { size: 3, kinds: ['etcd-ts', 'etcd-ts', 'etcd'], ...often },
    async (cluster) => {
      const leader = cluster.member(0);
      await cluster.lead(leader);
      await fill(cluster);
      await cluster.etcdctl('del', '--prefix', 'key');
      await cluster.etcdctl('compaction', '12');
      await assertQuiet(cluster);
      await fill(cluster);
      await damage(cluster, cluster.member(1));
      await cluster.lead(leader);
      // Go etcd may be a copy, so no majority tells which member is wrong.
      await until('the metric', async () => (await differing(leader)).length === 3);
      await until('the reason', () => leader.logText().includes('not raised: a member is Go etcd'));
      assert.equal(await alarms(cluster), '');
    },
  );
});

test('members of earlier releases are compared, and make no majority', {
  skip: skip || missingRelease(),
}, async (t) => {
  await withCluster(t, { size: 3, ...often }, async (cluster) => {
    const restartAs = async (at: number, launcher?: string): Promise<void> => {
      await cluster.member(at).stop();
      cluster.members[at] = new MemberProcess({ ...cluster.member(at).config, launcher });
      await cluster.restart(cluster.member(at));
    };
    await fill(cluster);
    await restartAs(1, releasedProgram('0.9.0'));
    await restartAs(2, releasedProgram('0.8.0'));
    await cluster.lead(cluster.member(0));
    await cluster.etcdctl('user', 'add', 'ann:word');
    await cluster.etcdctl('compaction', '5');
    await assertQuiet(cluster);
    const id = await damage(cluster, cluster.member(2));
    await cluster.lead(cluster.member(0));
    await cluster.member(0).logs(noMajority);
    await restartAs(1);
    const raised = await until('an alarm', async () => (await alarms(cluster)) || undefined);
    assert.equal(raised, `memberID:${id} alarm:CORRUPT`);
  });
});

test('a restore, a snapshot for a member that lags, and an emptied store raise nothing', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 3, ...shortLog }, async (cluster) => {
    const world = new DbWorld(t);
    const place = `${world.folder}/backups/`;
    await fill(cluster);
    await cluster.etcdctl('compaction', '5');
    await world.run(
      'etcd-ts',
      'backup',
      'save',
      `--endpoints=${cluster.endpoints}`,
      place,
      ...patience,
    );
    await Promise.all(cluster.members.map((member) => member.stop()));
    for (const [at, old] of cluster.members.entries()) {
      const member = new MemberProcess({
        ...old.config,
        dataDir: `${old.config.dataDir}-restored`,
      });
      cluster.members[at] = member;
      const all = [
        `--initial-cluster=${cluster.initialCluster()}`,
        '--bump-revision=1000',
        '--mark-compacted',
      ];
      await world.run('etcd-ts', 'backup', 'restore', place, ...restoreFlags(member), ...all);
    }
    await Promise.all(cluster.members.map((member) => cluster.restart(member)));
    await assertQuiet(cluster);

    const lagging = cluster.member(2);
    await lagging.stop();
    await restartFromSnapshot(cluster, lagging);
    await assertQuiet(cluster);

    await cluster.etcdctl('del', '--prefix', 'key');
    await assertQuiet(cluster);
    const { header } = await cluster.client(await cluster.leader()).status();
    await cluster.etcdctl('compaction', `${header?.revision}`);
    await assertQuiet(cluster);
  });
});

test('a damaged leader and its copy do not outvote the member that is right', { skip }, (t) =>
  withCluster(t, { size: 3, ...shortLog }, async (cluster) => {
    const [source, copy] = [cluster.member(0), cluster.member(2)];
    await fill(cluster);
    await copy.stop();
    await damage(cluster, source);
    await cluster.lead(source);
    await restartFromSnapshot(cluster, copy);
    await until('the copy answers', () => cluster.client(copy).get('key7'));
    await copy.stop();
    await cluster.restart(copy);
    // Each of the three leads, and must come to the same end.
    for (const member of cluster.members) {
      await cluster.lead(member);
      await member.logs(/, a copy.*no majority agrees/);
    }
    const kinds = await Promise.all(cluster.members.map((one) => storeKindOf(cluster.client(one))));
    assert.deepEqual([kinds, await alarms(cluster)], [['original', 'original', 'copy'], '']);
  }),
);

for (const [name, options] of [
  ['our comparison', shortLog],
  ["only etcd's check", { flags: [...shortLog.flags, '--feature-gates=CompactHashCheck=true'] }],
] as const) {
  test(
    `with ${name}, a copy counts once all voters were equal, also after a restart`,
    { skip },
    (t) =>
      withCluster(t, { size: 3, ...options }, async (cluster) => {
        const [leader, copy] = [cluster.member(0), cluster.member(2)];
        await fill(cluster);
        await copy.stop();
        await cluster.lead(leader);
        await restartFromSnapshot(cluster, copy);
        await until(
          'it is no copy',
          async () => (await storeKindOf(cluster.client(copy))) === 'original',
        );
        await copy.stop();
        await cluster.restart(copy);
        const id = await damage(cluster, cluster.member(1));
        // It fails if the alarm is there already.
        await cluster.run('etcdctl', [`--endpoints=${leader.endpoint}`, 'compaction', '11']);
        const raised = await until('an alarm', async () => (await alarms(cluster)) || undefined);
        assert.equal(raised, `memberID:${id} alarm:CORRUPT`);
      }),
  );
}

test('changing users raise nothing, and a member with other users only the metric', { skip }, (t) =>
  withCluster(t, { size: 3, ...often }, async (cluster) => {
    const [leader, member] = [cluster.member(0), cluster.member(1)];
    await cluster.lead(leader);
    const comparisons = () => leader.logText().split(equalWords).length;
    const before = comparisons();
    for (let at = 0; comparisons() < before + 3; at += 1) {
      assert.ok(at < 1_000, 'the members are compared while their roles change');
      await cluster.etcdctl('role', 'add', `role-${at}`);
    }
    await cluster.etcdctl('role', 'add', 'reader');
    await cluster.etcdctl('role', 'grant-permission', 'reader', 'read', 'what-may-be-read');
    await assertQuiet(cluster);
    const { header } = await cluster.client(member).status();
    await member.stop();
    await miswrite(member, 'what-may-be-read', 'what-may-be-reAd');
    await cluster.restart(member);
    await cluster.lead(leader);
    await leader.logs(/CORRUPT is not raised: only their users or roles differ/);
    const id = header?.memberId.toString(16);
    await until('the metric', async () => (await differing(leader)).join() === id);
    assert.equal(await alarms(cluster), '');
  }),
);

type Listed = BackupMetadata & { readonly location: string };

function backupsOf(world: DbWorld, cluster: ProcessCluster) {
  const place = `${world.folder}/backups/`;
  const file = world.path('report');
  const list = (...flags: string[]) => world.run('etcd-ts', 'backup', 'list', place, ...flags);
  const save = async () => {
    const flags = [`--endpoints=${cluster.endpoints}`, '--verify', `--report=${file}`, ...patience];
    const { code, stderr } = await world.try('etcd-ts', 'backup', 'save', place, ...flags);
    assert.equal(code, 0, stderr);
    const { backup } = maybeParseBackupReport(readFileSync(file, 'utf8')) ?? {};
    assert.ok(backup?.verifiedAt);
    return { stderr, ...backup };
  };
  return { save, list, all: async () => JSON.parse(await list('-w', 'json')) as Listed[] };
}

test('a backup from a damaged member is taken again from the majority, in the same history', async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    const backups = backupsOf(new DbWorld(t), cluster);
    await fill(cluster);
    const leader = await cluster.leader();
    const first = await backups.save();
    assert.deepEqual([first.comparison, first.stderr], ['equal', '']);
    const damaged = cluster.members.find(({ name }) => name === first.member) as MemberProcess;
    await damage(cluster, damaged);
    // At first the last backup's hash shows the damage; after a compaction, only the comparison.
    for (const compacts of [false, true]) {
      if (compacts) await cluster.ctl('compaction', '--physical', '11');
      const again = await until('the damaged member is asked first', async () => {
        await cluster.lead(leader);
        const saved = await backups.save();
        return saved.stderr.includes(`no backup from ${damaged.name}: its data`)
          ? saved
          : undefined;
      });
      assert.equal(again.comparison, 'equal');
      assert.deepEqual(
        again.histories?.map(({ id }) => id),
        [first.history],
      );
    }
    for (const { location } of await backups.all()) {
      assert.ok(!readFileSync(location).includes('what-was-sTored-7'), location);
    }
    assert.match(await backups.list(), /COMPARED\n.* verified .* equal\n/);
  });
});

test('two members that differ get no alarm, and their backup is kept and marked', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 2, ...often }, async (cluster) => {
    const backups = backupsOf(new DbWorld(t), cluster);
    await fill(cluster);
    await damage(cluster, cluster.member(1));
    await until(
      'the metric names both',
      async () => (await differing(await cluster.leader())).length === 2,
    );
    assert.equal(await alarms(cluster), '');
    const { comparison, stderr } = await backups.save();
    assert.equal(comparison, 'different');
    assert.match(stderr, /no majority tells which is right/);
    assert.match(await backups.list(), / verified .* DIFFERENT\n/);
  });
});
