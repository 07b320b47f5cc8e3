/** A member participates only with its own current data, and wrong data never harms the cluster. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';

const ours = process.env['SERVER'] === 'etcd' ? 'Go etcd lets them in' : false;
const skip = ours === false ? missingPeers('etcd', 'etcdctl') : ours;

const precious = ['p1', 'p2', 'p3'];

/** Asserts that the member exits on its own and logs the reason last. */
async function endsWith(member: MemberProcess, words: RegExp): Promise<void> {
  await until(`${member.name} ends`, () => {
    if (!member.isRunning) return true;
    throw new Error(member.logTail());
  });
  assert.equal(await member.exited(), 'code 1', member.logTail());
  assert.match(member.logTail(1), words);
}

async function assertServed(cluster: ProcessCluster, member: MemberProcess): Promise<void> {
  for (const key of precious) {
    const value = await until(`${key} is read`, () => cluster.client(member).get(key));
    assert.equal(value, 'acknowledged');
  }
}

async function writePrecious(cluster: ProcessCluster, member: MemberProcess): Promise<void> {
  for (const key of precious) {
    await until(`${key} is written`, () => cluster.client(member).put(key, 'acknowledged'));
  }
}

for (const kinds of [
  ['etcd-ts', 'etcd-ts', 'etcd-ts'],
  ['etcd', 'etcd-ts', 'etcd'],
] as const) {
  test(`an emptied founder's vote cannot lose writes (${kinds.join()})`, { skip }, async (t) => {
    await votesNothingAway(t, kinds);
  });
}

async function votesNothingAway(t: TestContext, kinds: readonly ServerKind[]): Promise<void> {
  await withCluster(t, { size: 3, kinds }, async (cluster) => {
    const [full, emptied, behind] = cluster.members as [
      MemberProcess,
      MemberProcess,
      MemberProcess,
    ];
    // Kill it immediately, possibly before it has applied any of its log.
    await behind.kill('SIGKILL');
    await writePrecious(cluster, full);
    await full.kill('SIGKILL');
    await emptied.kill('SIGKILL');
    rmSync(emptied.config.dataDir, { recursive: true });
    // No other member can be asked yet.
    emptied.start(cluster.initialCluster(), 'new');
    await emptied.logs(/founding a new cluster[^]*founding a new cluster/);
    behind.start(cluster.initialCluster(), 'new');
    // A killed member may need a leader to learn of its last entries.
    const ended = emptied.exited();
    await Promise.race([ended, sleep(3_000)]);
    await cluster.restart(full);
    assert.equal(await ended, 'code 1', emptied.logTail());
    assert.match(emptied.logTail(1), /already been bootstrapped, but the data directory/);
    await assertServed(cluster, full);
  });
}

test('a restored snapshot does not come back as a member of the cluster', { skip }, async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    const [one, , lost] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    await writePrecious(cluster, one);
    await lost.kill('SIGKILL');
    const snapshot = join(cluster.folder, 'snapshot.db');
    await cluster.run('etcdctl', [`--endpoints=${one.endpoint}`, 'snapshot', 'save', snapshot]);
    rmSync(lost.config.dataDir, { recursive: true });
    await restore(cluster, lost, snapshot);
    lost.start(cluster.initialCluster(), 'new');
    await endsWith(lost, /already been bootstrapped, but the data directory/);
    await assertServed(cluster, one);
  });
});

for (const order of ['later', 'first'] as const) {
  test(`old data does not come back beside a restored cluster (${order})`, { skip }, async (t) => {
    await withCluster(t, { size: 3 }, async (cluster) => {
      const [one, two, old] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
      await writePrecious(cluster, one);
      const snapshot = join(cluster.folder, 'snapshot.db');
      await cluster.run('etcdctl', [`--endpoints=${one.endpoint}`, 'snapshot', 'save', snapshot]);
      for (let i = 0; i < 50; i += 1) await cluster.client(one).put('p1', 'wrong');
      await Promise.all(cluster.members.map((member) => member.stop()));
      for (const member of [one, two]) rmSync(member.config.dataDir, { recursive: true });
      await restore(cluster, one, snapshot, 'etcd-ts');
      await restore(cluster, two, snapshot, 'etcdutl');
      if (order === 'first') old.start(cluster.initialCluster(), 'new');
      for (const member of [one, two]) member.start(cluster.initialCluster(), 'new');
      await Promise.all([one.ready(), two.ready()]);
      const leader = await cluster.leader();
      const { raftTerm } = await cluster.client(leader).status();
      if (order === 'later') old.start(cluster.initialCluster(), 'new');
      await endsWith(
        old,
        /does not belong to the data of the other members, .* began at revision 1, theirs at 1\d{3} /,
      );
      await assertServed(cluster, one);
      assert.equal((await cluster.client(leader).status()).raftTerm, raftTerm, 'it was noticed');
      rmSync(old.config.dataDir, { recursive: true });
      await restore(cluster, old, snapshot);
      await cluster.restart(old);
      await assertServed(cluster, old);
      await cluster.assertSameState();
    });
  });
}

test('a rolling restore serves once the second member is replaced', { skip }, async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    const [one, two, three] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    await writePrecious(cluster, one);
    const snapshot = join(cluster.folder, 'snapshot.db');
    await cluster.run('etcdctl', [`--endpoints=${one.endpoint}`, 'snapshot', 'save', snapshot]);
    await cluster.client(one).put('p1', 'wrong');
    const replace = async (member: MemberProcess): Promise<void> => {
      await member.stop();
      rmSync(member.config.dataDir, { recursive: true });
      await restore(cluster, member, snapshot, 'etcd-ts', 'restored');
      member.start(cluster.initialCluster(), 'new');
    };
    await replace(one);
    await endsWith(one, /other members belong to cluster .* stop the former members and start it/);
    await replace(two);
    await cluster.restart(one);
    await assertServed(cluster, one);
    await replace(three);
    await assertServed(cluster, three);
    await cluster.assertSameState();
  });
});

/** Restores with the previous cluster's flags. */
async function restore(
  cluster: ProcessCluster,
  { name, peerUrl, config: { dataDir } }: MemberProcess,
  snapshot: string,
  tool: 'etcdutl' | 'etcd-ts' = 'etcdutl',
  token = 'etcd-cluster',
): Promise<void> {
  const flags = [
    snapshot,
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    '--bump-revision=1000',
    '--mark-compacted',
    `--initial-cluster-token=${token}`,
    `--initial-cluster=${cluster.initialCluster()}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  if (tool === 'etcdutl') {
    const restored = await cluster.run('etcdutl', ['snapshot', 'restore', ...flags]);
    assert.equal(restored.code, 0, restored.stderr);
  } else {
    await promisify(execFile)(etcdTs, ['db', 'restore', ...flags], { timeout: 60_000 });
  }
}

test('a copied directory is refused whether or not the original is running', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    const [original, one, other] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    await writePrecious(cluster, one);
    await other.kill('SIGKILL');
    rmSync(other.config.dataDir, { recursive: true });
    await original.stop();
    cpSync(original.config.dataDir, other.config.dataDir, { recursive: true });
    other.start(cluster.initialCluster(), 'new');
    await endsWith(other, /is that of member [0-9a-f]+ \(m1\), but the flags are those of member/);
    await cluster.restart(original);
    const renamed = new MemberProcess({ ...other.config, name: 'm4', peerPort: await freePort() });
    renamed.start(`${cluster.initialCluster()},m4=${renamed.peerUrl}`, 'existing');
    await endsWith(renamed, /is already running at .* is a copy of its own/);
    await assertServed(cluster, one);
  });
});

test('a first start with the wrong state leaves nothing in the way', { skip }, async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    const [, , again] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    const initialCluster = cluster.initialCluster();
    await cluster.removeMember(again);
    rmSync(again.config.dataDir, { recursive: true });
    const add = ['member', 'add', again.name, `--peer-urls=${again.peerUrl}`];
    await until('the member is added again', () => cluster.etcdctl(...add));
    again.start(initialCluster, 'new');
    await endsWith(again, /start it with --initial-cluster-state=existing/);
    again.start(initialCluster, 'existing');
    await again.ready();
    await again.stop();
  });
});

test('an etcd-ts founder forms a cluster with a Go etcd founder that needs its vote', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 2, kinds: ['etcd', 'etcd-ts'] }, async (cluster) => {
    const [, founder] = cluster.members as [MemberProcess, MemberProcess];
    await writePrecious(cluster, founder);
    await founder.kill('SIGKILL');
    rmSync(founder.config.dataDir, { recursive: true });
    founder.start(cluster.initialCluster(), 'new');
    await endsWith(founder, /already been bootstrapped, but the data directory/);
  });
});

test('two of three founders form the cluster, and the third comes later', { skip }, async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    for (const { config } of cluster.members) rmSync(config.dataDir, { recursive: true });
    const [one, two, late] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    for (const member of [one, two]) member.start(cluster.initialCluster(), 'new');
    await Promise.all([one.ready(), two.ready()]);
    await writePrecious(cluster, one);
    await cluster.restart(late);
    await assertServed(cluster, late);
  });
});
