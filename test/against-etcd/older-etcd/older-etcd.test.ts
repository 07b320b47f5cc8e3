/**
 * The moves of docs/guides/moving.md with etcd 3.5 and 3.6, while clients work: to new members of
 * ours, back to etcd, then on the same disks. After every step a member of each kind restarts.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';
import { assertSameHash, assertUsers, Clients, makeUsers } from '../mixed/clients.ts';

type OldKind = 'etcd-3.5' | 'etcd-3.6';
type Kind = OldKind | 'etcd-ts';

const flags = ['--snapshot-count=200'];
const ownFlags = ['--snapshot-catchup-entries=50'];
const holdFlag = '--hold-cluster-version';

/** etcd 3.5 has no flag for the entries that it keeps behind a snapshot. */
const entriesKeptByEtcd = 5_000;

class Move {
  readonly #t: TestContext;
  readonly #cluster: ProcessCluster;
  readonly #clients: Clients;
  readonly #old: OldKind;
  readonly #learners = new Set<MemberProcess>();
  #version: string;
  #turn = 0;

  constructor(t: TestContext, cluster: ProcessCluster, clients: Clients, old: OldKind) {
    this.#t = t;
    this.#cluster = cluster;
    this.#clients = clients;
    this.#old = old;
    this.#version = `${old.slice('etcd-'.length)}.0`;
  }

  /** A new member of `kind` joins under a leader of `leaderKind`, and the oldest one leaves. */
  async replace(kind: Kind, leaderKind: Kind, more: readonly string[]): Promise<MemberProcess> {
    const cluster = this.#cluster;
    const oldest = cluster.member(0);
    await cluster.lead(this.#oneOf(leaderKind) ?? assert.fail(`no member runs ${leaderKind}`));
    const member = await cluster.addMember('learner', kind, more);
    this.#learners.add(member);
    await this.#after(`${member.name} (${kind}) has joined`, member);
    await cluster.promote(member);
    this.#learners.delete(member);
    this.#clients.use(this.#t, member);
    await this.#after(`${member.name} is promoted`);
    await cluster.removeMember(oldest);
    await this.#after(`${oldest.name} has left`);
    return member;
  }

  /** Starts etcd-ts on the member's disk. */
  async convert(at: number, more: readonly string[]): Promise<void> {
    const before = this.#cluster.member(at);
    await before.kill(at === 1 ? 'SIGKILL' : 'SIGTERM');
    const config = { ...before.config, kind: 'etcd-ts', flags: [...flags, ...more] } as const;
    this.#cluster.members[at] = new MemberProcess(config);
    await this.#cluster.restart(this.#cluster.member(at));
    await this.check(`${before.name} has changed its server or flags`);
    if (before.config.kind !== 'etcd-ts') await this.#after(`${before.name} is converted`);
  }

  /** Each member leads in turn, and so decides the version with or without its own flag. */
  async leadInTurn(): Promise<void> {
    for (const member of this.#cluster.members) {
      await this.#cluster.lead(member);
      await this.check(`${member.name} leads`);
    }
  }

  async restartAll(): Promise<void> {
    const { members } = this.#cluster;
    await Promise.all(members.map((member) => member.kill('SIGKILL')));
    await Promise.all(members.map((member) => this.#cluster.restart(member)));
    await this.check('all have restarted');
  }

  expectVersion(version: string): void {
    this.#version = version;
  }

  /** Every member has the true member list, the expected cluster version and the same keys. */
  async check(step: string): Promise<void> {
    const { members } = this.#cluster;
    const expected = members
      .map((one) => `${one.name} ${one.peerUrl} ${one.clientUrl} ${this.#learners.has(one)}`)
      .toSorted();
    for (const member of members) {
      await until(`${step}: ${member.name} has the members and the version`, async () => {
        assert.deepEqual(await membersOf(member), expected);
        const { etcdcluster } = await jsonAt<{ etcdcluster: string }>(
          `${member.clientUrl}/version`,
        );
        assert.equal(etcdcluster, this.#version);
        if (!member.config.flags.includes(holdFlag)) return true;
        const told = await jsonAt<{ etcdserver: string }>(`${member.peerUrl}/version`);
        assert.equal(told.etcdserver, this.#version);
        return true;
      });
    }
    await assertSameHash(this.#cluster, this.#learners);
    // A follower asks the leader, which may be of the other kind.
    for (const member of members.filter((one) => !this.#learners.has(one))) {
      await until(`${step}: ${member.name} knows the time to live of a lease`, async () => {
        const url = `${member.clientUrl}/v3/lease`;
        const { leases } = await jsonAt<{ leases: object[] }>(`${url}/leases`, {});
        return Number((await jsonAt<{ TTL: string }>(`${url}/timetolive`, leases[0])).TTL) > 0;
      });
    }
  }

  /** Restarts `first` or a voter of each kind, by a kill and by a signal in turn. */
  async #after(step: string, first?: MemberProcess): Promise<void> {
    await this.check(step);
    for (const kind of [this.#old, 'etcd-ts'] as const) {
      const member = first?.config.kind === kind ? first : this.#oneOf(kind);
      if (member === undefined) continue;
      await member.kill(this.#turn % 2 === 0 ? 'SIGTERM' : 'SIGKILL');
      await this.#cluster.restart(member);
      await this.check(`${step}, and ${member.name} has restarted`);
    }
    this.#turn += 1;
  }

  #oneOf(kind: Kind): MemberProcess | undefined {
    const found = this.#cluster.members.filter(
      (one) => one.config.kind === kind && !this.#learners.has(one),
    );
    return found[this.#turn % found.length];
  }
}

type Listed = { name?: string; peerURLs: string[]; clientURLs?: string[]; isLearner?: boolean };

/** Asks on the peer port, where learners answer too. */
async function membersOf({ peerUrl }: MemberProcess): Promise<readonly string[]> {
  const listed = await jsonAt<Listed[]>(`${peerUrl}/members`);
  return listed
    .map((one) => [one.name, one.peerURLs, one.clientURLs, one.isLearner === true].join(' '))
    .toSorted();
}

async function jsonAt<T>(url: string, body?: object): Promise<T> {
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  return (await (await fetch(url, { ...post, signal: AbortSignal.timeout(5_000) })).json()) as T;
}

/** Writes so much that no member has the log's beginning. */
async function outrunLog(cluster: ProcessCluster): Promise<void> {
  const client = cluster.client(await cluster.leader());
  for (let written = 0; written < entriesKeptByEtcd + 500; written += 100) {
    const puts = Array.from({ length: 100 }, () => until('a put', () => client.put('filler', '')));
    await Promise.all(puts);
  }
}

async function moveThereAndBack(move: Move, cluster: ProcessCluster, old: OldKind): Promise<void> {
  const holding = [...ownFlags, holdFlag];
  const bySnapshot = /applied snapshot/;
  await move.replace('etcd-ts', old, holding);
  await outrunLog(cluster);
  // This snapshot is of a database that has seen a promotion.
  await (await move.replace('etcd-ts', old, holding)).logs(bySnapshot);
  // A new member without the flag does not end the hold.
  await (await move.replace('etcd-ts', 'etcd-ts', ownFlags)).logs(bySnapshot);
  await move.restartAll();
  await move.leadInTurn();
  for (const leaderKind of ['etcd-ts', 'etcd-ts', old] as const) {
    await (await move.replace(old, leaderKind, [])).logs(bySnapshot);
  }
}

async function moveInPlaceAndLetGo(move: Move): Promise<void> {
  for (const at of [0, 1, 2]) await move.convert(at, [...ownFlags, holdFlag]);
  for (const at of [0, 1]) await move.convert(at, ownFlags);
  await move.leadInTurn();
  move.expectVersion('3.7.0');
  await move.convert(2, ownFlags);
}

for (const old of ['etcd-3.5', 'etcd-3.6'] as const) {
  const skip = missingPeers(old, 'etcdctl');
  test(`a cluster of ${old} moves to etcd-ts, back, and again in place`, { skip }, async (t) => {
    await withCluster(t, { size: 3, kind: old, flags }, async (cluster) => {
      const clients = await Clients.start(t, cluster, 50);
      const move = new Move(t, cluster, clients, old);
      await move.check('the cluster is founded');
      await makeUsers(cluster);
      await moveThereAndBack(move, cluster, old);
      await cluster.etcdctl('compaction', '--physical', `${clients.watchedRevision - 100}`);
      await moveInPlaceAndLetGo(move);
      await clients.judge(t);
      await assertUsers(cluster);
    });
  });
}
