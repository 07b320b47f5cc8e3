/** The clients of a cluster that moves, and what they must find afterwards. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { HeldLease } from '../../faults/held-lease.ts';
import { RegisterLoad } from '../../faults/register-load.ts';
import { faultRandom } from '../../faults/rounds.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import type { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';
import { GaplessWatch } from './gapless-watch.ts';

const leaseTtlSeconds = 40;

/** An empty store is at revision 1. */
const firstRevision = 2;

/** The continuous client load, and the guarantees that it checks during the move. */
export class Clients {
  readonly #cluster: ProcessCluster;
  readonly #ledger = new Ledger('w/');
  readonly #writers = new Map<MemberProcess, EtcdClient>();
  readonly #load: Load;
  readonly #registers: RegisterLoad;
  readonly #watches: readonly GaplessWatch[];
  readonly #lease: HeldLease;
  readonly #keepAlive: Promise<void>;
  #leaseComplaint: unknown;
  #isStopping = false;

  /** With `pauseMs` between a writer's puts, a long move does not fill the disk. */
  static async start(t: TestContext, cluster: ProcessCluster, pauseMs = 0): Promise<Clients> {
    const lease = await HeldLease.grant(cluster.member(0), leaseTtlSeconds, 'held');
    return new Clients(t, cluster, lease, pauseMs);
  }

  private constructor(t: TestContext, cluster: ProcessCluster, lease: HeldLease, pauseMs: number) {
    const random = faultRandom(t);
    this.#cluster = cluster;
    this.#lease = lease;
    this.#load = new Load(this.#ledger, () => this.#clientsOfNow(), random);
    this.#registers = new RegisterLoad({ random, clientsPerMember: 1, pauseMs: pauseMs + 1 });
    this.#registers.start(t, cluster.members);
    // One watch always uses the oldest member, which is the next to leave.
    this.#watches = [
      new GaplessWatch(() => cluster.member(0), firstRevision).start(),
      new GaplessWatch(
        () => cluster.member(random.below(cluster.members.length)),
        firstRevision,
      ).start(),
    ];
    this.#load.start(3, pauseMs);
    this.#keepAlive = this.#holdLease();
    t.after(() => this.#stop());
  }

  /** Gives a new member its share of the reads and swaps. */
  use(t: TestContext, member: MemberProcess): void {
    this.#registers.start(t, [member]);
  }

  /** The newest revision that every watcher has seen. */
  get watchedRevision(): number {
    return Math.min(...this.#watches.map((watch) => watch.lastRevision));
  }

  /** Stops the load, and checks that nothing was lost, duplicated or reordered. */
  async judge(t: TestContext): Promise<void> {
    const [first] = this.#cluster.members;
    assert.ok(first !== undefined);
    await this.#lease.keepAlive(first);
    assert.equal(this.#leaseComplaint, undefined);
    await this.#load.stop();
    await this.#registers.assertLinearizable(t, first);
    await this.#stop(false);
    const revision = (await this.#cluster.client(first).range({ key: Uint8Array.of(1) })).header
      ?.revision;
    for (const watch of this.#watches) {
      await watch.seen(revision ?? 0);
      const unseen = this.#ledger.acknowledged().filter((put) => !watch.puts.has(put));
      assert.deepEqual(unseen.slice(0, 5), [], 'acknowledged, not seen by the watch');
      await watch.stop();
      t.diagnostic(`a watch saw ${watch.count} revisions without a gap, over ${watch.moves} moves`);
    }
    for (const member of this.#cluster.members) {
      const complaints = await this.#ledger.complaints(this.#cluster.client(member));
      assert.deepEqual(complaints.slice(0, 5), [], member.name);
      assert.equal(await this.#cluster.client(member).get('held'), 'here', 'the lease was kept');
    }
    await this.#cluster.assertSameState();
    t.diagnostic(`${this.#ledger.acknowledgedCount} writes acknowledged, all there`);
  }

  #clientsOfNow(): readonly EtcdClient[] {
    return this.#cluster.members.map((member) => {
      const known = this.#writers.get(member) ?? new EtcdClient(member.endpoint, 4_000);
      this.#writers.set(member, known);
      return known;
    });
  }

  async #holdLease(): Promise<void> {
    for (let turn = 0; !this.#isStopping; turn += 1) {
      const { members } = this.#cluster;
      const member = members[turn % members.length];
      if (member !== undefined) {
        await this.#lease.tryKeepAlive(member).catch((error) => (this.#leaseComplaint = error));
      }
      await sleep(500);
    }
  }

  async #stop(andWatches = true): Promise<void> {
    this.#isStopping = true;
    await Promise.all([this.#load.stop(), this.#registers.stop(), this.#keepAlive]);
    if (andWatches) await Promise.all(this.#watches.map((watch) => watch.stop()));
    for (const client of this.#writers.values()) client.close();
  }
}

/** Asserts that all voters have the same HashKV at one revision, while writes continue. */
export async function assertSameHash(
  cluster: ProcessCluster,
  learners: ReadonlySet<MemberProcess> = new Set(),
): Promise<void> {
  const revision = await until('the leader names its revision', async () => {
    const leader = cluster.client(await cluster.leader());
    return (await leader.range({ key: Uint8Array.of(1) })).header?.revision;
  });
  const voters = cluster.members.filter((member) => !learners.has(member));
  // A compaction reaches members at different moments.
  await until(`HashKV at revision ${revision} is the same everywhere`, async () => {
    const answers = await Promise.all(
      voters.map(async (member) => {
        const client = cluster.client(member);
        await client.range({ key: Uint8Array.of(1) }); // Linearizable: applied up to there.
        const { hash, compactRevision } = await client.hashKv(revision);
        return { member: `${member.name} (${member.config.kind})`, hash, compactRevision };
      }),
    );
    const seen = new Set(answers.map((answer) => `${answer.compactRevision}/${answer.hash}`));
    if (seen.size !== 1) throw new Error(JSON.stringify(answers));
    return true;
  });
}

/** Creates users on the first members. Auth stays off because the load has no credentials. */
export async function makeUsers(cluster: ProcessCluster): Promise<void> {
  await cluster.etcdctl('user', 'add', 'root:root');
  await cluster.etcdctl('user', 'grant-role', 'root', 'root');
  await cluster.etcdctl('user', 'add', 'app:secret');
  await cluster.etcdctl('role', 'add', 'reader');
  await cluster.etcdctl('role', 'grant-permission', 'reader', 'read', 'held');
  await cluster.etcdctl('user', 'grant-role', 'app', 'reader');
}

/** Asserts that the final members have the original users, password hashes and permissions. */
export async function assertUsers(cluster: ProcessCluster): Promise<void> {
  await cluster.etcdctl('auth', 'enable');
  for (const member of cluster.members) {
    const client = new EtcdClient(member.endpoint);
    try {
      await until(`${member.name} has applied it`, () => client.login('app', 'secret'));
      assert.equal(await client.get('held'), 'here');
      await assert.rejects(client.put('held', 'not mine'), /permission denied/);
    } finally {
      client.close();
    }
  }
}
