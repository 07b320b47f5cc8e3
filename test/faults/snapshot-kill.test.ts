/** Kills members while a snapshot is sent or installed, or while the log is truncated after one. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';
import { Churn, slowCompaction } from './churn.ts';
import { Ledger } from './crash/ledger.ts';
import { Load } from './crash/load.ts';
import { faultRandom, faultRounds } from './rounds.ts';

/** A snapshot every 50 entries; the log in memory is cut in steps of 1000. */
const flags = [
  '--snapshot-count=50',
  '--snapshot-catchup-entries=10',
  '--max-wals=1',
  ...slowCompaction,
];

/** Large enough that a snapshot takes a while to send and install. */
const largeValue = 'x'.repeat(20_000);
const largeCount = 200;

/** Fills the store until the stopped `follower` can no longer catch up from the log. */
async function leaveBehind(cluster: ProcessCluster, follower: MemberProcess): Promise<void> {
  const others = cluster.members.filter((member) => member !== follower);
  const client = new EtcdClient((others[0] as MemberProcess).endpoint, 20_000);
  const lanes = Array.from({ length: 16 }, async (_, lane) => {
    for (let i = lane; i < 1_400; i += 16) {
      // The middle values are small: the log needs many entries, not many bytes.
      const value = i < largeCount || i >= 1_200 ? largeValue : `small ${i}`;
      // Retry, because the leader may change; a repeated put is harmless.
      await until('a value is put', () => client.put(`large/${i % largeCount}`, value));
    }
  });
  await Promise.all(lanes);
  client.close();
}

const sending = 'sending a snapshot';

function countIn(member: MemberProcess, words: string): number {
  return member.logText().split(words).length - 1;
}

/** Only one file belongs there: the marker that keeps etcd from starting on this directory. */
function snapLeftovers(member: MemberProcess): string[] {
  return readdirSync(join(member.config.dataDir, 'member/snap')).filter(
    (name) => name !== '.touch',
  );
}

/**
 * A leader keeps its log for half a minute after it delivered a snapshot, so a follower that had
 * installed one may catch up from the log this time.
 */
async function snapshotOrCaughtUp(
  cluster: ProcessCluster,
  follower: MemberProcess,
  before: number,
): Promise<void> {
  await until(`${follower.name} receives a snapshot or catches up`, async () => {
    return countIn(follower, 'receiving a snapshot') > before || hasCaughtUp(cluster, follower);
  });
}

async function hasCaughtUp(cluster: ProcessCluster, follower: MemberProcess): Promise<boolean> {
  const indexOf = async (member: MemberProcess): Promise<number> =>
    (await cluster.client(member).status()).raftAppliedIndex;
  const others = cluster.members.filter((member) => member !== follower);
  const own = await indexOf(follower);
  return own >= Math.max(...(await Promise.all(others.map(indexOf))));
}

async function assertCaughtUp(
  t: TestContext,
  cluster: ProcessCluster,
  follower: MemberProcess,
): Promise<void> {
  await until('the follower has the newest key', async () => {
    const value = await cluster.client(follower).get(`large/${largeCount - 1}`, true);
    return value === largeValue;
  });
  // The new state serves before the old one's files are gone.
  await until('nothing received is left lying around', () => {
    assert.deepEqual(snapLeftovers(follower), []);
    return true;
  });
  t.diagnostic(`${countIn(follower, 'applied snapshot')} snapshots installed`);
}

test('a member killed while it receives and installs snapshots catches up in the end', async (t) => {
  const random = faultRandom(t);
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    const leader = await cluster.leader();
    const follower = cluster.members.find((member) => member !== leader) as MemberProcess;
    const churn = new Churn(t, cluster.members, random);
    await follower.kill('SIGKILL');
    await leaveBehind(cluster, follower);
    for (let kill = 0; kill < 3 * faultRounds; kill += 1) {
      const before = countIn(follower, 'receiving a snapshot');
      follower.start(cluster.initialCluster(), 'new');
      await snapshotOrCaughtUp(cluster, follower, before);
      await sleep(random.below(300));
      await follower.kill('SIGKILL');
      // If the snapshot was installed, fall behind again so that the next round needs another.
      if (countIn(follower, 'applied snapshot') > 0) await leaveBehind(cluster, follower);
    }
    await cluster.restart(follower);
    await assertCaughtUp(t, cluster, follower);
    await churn.finish(t);
  });
});

test('a sender killed while it sends a snapshot is replaced by the next leader', async (t) => {
  const random = faultRandom(t);
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    const leader = await cluster.leader();
    const follower = cluster.members.find((member) => member !== leader) as MemberProcess;
    const churn = new Churn(t, cluster.members, random);
    await follower.kill('SIGKILL');
    for (let kill = 0; kill < 2 * faultRounds; kill += 1) {
      await leaveBehind(cluster, follower);
      const counts = cluster.members.map((member) => countIn(member, sending));
      follower.start(cluster.initialCluster(), 'new');
      const isSender = (member: MemberProcess, i: number): boolean =>
        countIn(member, sending) > (counts[i] ?? 0);
      // Any member may lead by now, and the follower may catch up from the log instead.
      await until('a snapshot is sent, or the log suffices', async () => {
        return cluster.members.some(isSender) || hasCaughtUp(cluster, follower);
      });
      await sleep(random.below(60));
      const sender = cluster.members.find(isSender) ?? (await cluster.leader());
      await sender.kill('SIGKILL');
      await sleep(random.below(500));
      if (kill + 1 < 2 * faultRounds) await follower.kill('SIGKILL');
      await cluster.restart(sender);
    }
    await follower.ready();
    await assertCaughtUp(t, cluster, follower);
    await churn.finish(t);
  });
});

test('all members killed at once, again and again, with a snapshot every 50 entries', async (t) => {
  const random = faultRandom(t);
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    const ledger = new Ledger('w/');
    const clients = cluster.members.map((member) => new EtcdClient(member.endpoint, 4_000));
    const load = new Load(ledger, () => clients, random);
    load.start(8);
    t.after(() => load.stop());
    const churn = new Churn(t, cluster.members, random);
    for (let round = 0; round < 5 * faultRounds; round += 1) {
      const acknowledged = ledger.acknowledgedCount;
      await until('writes are acknowledged', () => {
        return ledger.acknowledgedCount > acknowledged + 100;
      });
      await sleep(random.below(300));
      await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
      for (const member of cluster.members) member.start(cluster.initialCluster(), 'new');
    }
    await Promise.all(cluster.members.map((member) => member.ready()));
    await load.stop();
    for (const client of clients) client.close();
    await cluster.leader();
    const complaints = await ledger.complaints(cluster.client(cluster.member(0)));
    assert.deepEqual(complaints.slice(0, 5), []);
    await churn.finish(t);
    t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged`);
  });
});
