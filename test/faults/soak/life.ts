/** What clients and the machine do to a cluster during a soak, and what must hold afterwards. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { utf8Text } from '../../../src/base/bytes.ts';
import { received } from '../../../src/client/call-error.ts';
import type { Connection } from '../../../src/client/connection.ts';
import { renewOnce } from '../../../src/client/keep-alive.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { HashKVResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { Population, seasons } from '../../bench/age/population.ts';
import { prefixed } from '../../bench/bystander/application.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { until } from '../../support/until.ts';
import { Informer } from './informer.ts';
import { appPrefix, type ProductionCluster, persistently } from './production-cluster.ts';
import { Sampler } from './sampler.ts';
import { counterKey, Writer } from './writer.ts';

const { KV, Lease, Maintenance } = methods;
const objects = 5_000;
const changesPerSecond = 100;
const transactionsApartMs = 80;
/** On a slow machine transactions get larger, up to this, so that the rate stays the same. */
const transactionChangesMax = 120;
/** Each third of a soak has two cycles, and each cycle all seasons, a slow snapshot and a kill. */
const cycles = 6;
const visitMs = 5_000;
const downMs = 5_000;

export class Life {
  readonly sampler: Sampler;
  readonly writer: Writer;
  readonly informers: readonly Informer[];
  readonly counts = { kills: 0, visits: 0, snapshots: 0 };
  readonly #cluster: ProductionCluster;
  /** It is never killed, so that its leaks add up. */
  readonly #survivor: MemberProcess;
  readonly #population: Population;
  readonly #durationMs: number;
  readonly #connections: Connection[] = [];
  readonly #stopping = new AbortController();
  readonly #closing = new AbortController();
  #startMs = 0;
  /** Watchers go on after the load, until they have seen the last lease end. */
  #watching: Promise<unknown> = Promise.resolve();

  constructor(cluster: ProductionCluster, seed: number, durationMs: number) {
    this.#cluster = cluster;
    this.#survivor = cluster.members[0] as MemberProcess;
    this.#population = new Population(seed, objects, appPrefix);
    this.#durationMs = durationMs;
    this.sampler = new Sampler(cluster);
    this.writer = new Writer(this.#connect());
    this.informers = Array.from({ length: 4 }, () => new Informer(this.writer.leaseEndsMs));
  }

  /** Rejects with the first thing that goes wrong. */
  async run(): Promise<void> {
    const { members } = this.#cluster;
    const [visitor, ...steady] = this.informers as [Informer, ...Informer[]];
    this.#watching = Promise.all([
      ...steady.map((informer, i) =>
        // One stays with each member, and waits for it while it is down.
        informer.follow(this.#connect(members.slice(i, i + 1)), this.#closing.signal),
      ),
      this.#visit(visitor),
    ]);
    await Promise.race([this.#watching, this.#load()]);
  }

  async #load(): Promise<void> {
    for (const changes of this.#population.creation()) await this.writer.write(changes);
    await until('the watchers have all objects', () =>
      this.informers.every(({ transactions }) => transactions === this.writer.transactions),
    );
    this.#startMs = performance.now();
    this.sampler.begin();
    const timer = setTimeout(() => this.#stopping.abort(), this.#durationMs).unref();
    const cycleMs = this.#durationMs / cycles;
    await Promise.all([
      this.#write(cycleMs),
      this.#holdLease(),
      this.#every(cycleMs, () => this.#readSnapshotSlowly(cycleMs / 20), cycleMs / 4),
      this.#every(cycleMs, () => this.#kill(), cycleMs / 2),
      this.#every(1_000, () => this.sampler.probe()),
      this.#every(5_000, () => this.sampler.sample(this.#survivor)),
      this.#every(1_000, () => this.#assertRunning([this.#survivor])),
    ]).finally(() => clearTimeout(timer));
  }

  async #write(cycleMs: number): Promise<void> {
    let [isThinned, written] = [false, 0];
    const write = async (): Promise<void> => {
      const beganMs = performance.now();
      const cycle = (beganMs - this.#startMs) / cycleMs;
      this.#population.season = Math.floor(cycle * seasons.length);
      const due = Math.round(((beganMs - this.#startMs) / 1_000) * changesPerSecond) - written;
      const changes = this.#population.transaction(Math.min(due, transactionChangesMax));
      written += changes.length;
      await this.writer.write(changes);
      this.sampler.wrote(changes.length, performance.now() - beganMs);
      if (isThinned || cycle < 1) return;
      isThinned = true;
      for (const deletions of this.#population.thinning()) await this.writer.write(deletions);
    };
    await this.#every(transactionsApartMs, write);
  }

  /** A client that connects, lists, resumes its watch for a while, and goes away. */
  async #visit(informer: Informer): Promise<void> {
    while (!this.#closing.signal.aborted) {
      const connection = this.#cluster.connect('app');
      try {
        const acknowledged = this.writer.transactions;
        const range = (request: { key: Uint8Array }) =>
          persistently(connection, (deadline) => connection.call(KV.Range, request, deadline));
        const { kvs } = await range({ key: counterKey });
        assert.ok((kvs[0]?.version ?? 0) >= acknowledged, 'a read missed an acknowledged write');
        await range(prefixed(`${appPrefix}kind${this.counts.visits++ % 40}/`));
        const leaving = new AbortController();
        const stay = async (): Promise<void> => {
          await sleep(visitMs);
          await until('a watcher catches up', () => informer.transactions >= acknowledged);
          leaving.abort();
        };
        await Promise.all([informer.follow(connection, leaving.signal), stay()]);
      } finally {
        connection.close();
      }
      await sleep(visitMs / 2);
    }
  }

  async #holdLease(): Promise<void> {
    const connection = this.#connect();
    const { ID } = await persistently(connection, (deadline) =>
      connection.call(Lease.LeaseGrant, { TTL: 60 }, deadline),
    );
    await this.#every(5_000, async () => {
      const { TTL } = await persistently(connection, (end) => renewOnce(connection, ID, end));
      assert.ok(TTL > 0, 'a lease ended while it was kept alive');
    });
  }

  async #readSnapshotSlowly(stallMs: number): Promise<void> {
    const connection = this.#cluster.connect('root', [this.#survivor]);
    try {
      const stream = await connection.serverStream(Maintenance.Snapshot, {}, Infinity);
      let chunks = 0;
      for await (const _ of received(stream)) if (chunks++ === 0) await sleep(stallMs);
      this.counts.snapshots += 1;
    } finally {
      connection.close();
    }
  }

  /** The other two members take turns. Two kills of three hit the leader. */
  async #kill(): Promise<void> {
    const cluster = this.#cluster;
    const victim = cluster.members[1 + (this.counts.kills % 2)] as MemberProcess;
    this.#assertRunning(cluster.members);
    await this.#lead(this.counts.kills % 3 < 2 ? victim : this.#survivor);
    await victim.kill('SIGKILL');
    this.counts.kills += 1;
    await sleep(downMs);
    await cluster.startMember(victim);
    // A leader needs more memory, so its role must be the same in the periods that are compared.
    await this.#lead(this.#survivor);
  }

  async #lead(member: MemberProcess): Promise<void> {
    const cluster = this.#cluster;
    const hasMoved = async (): Promise<boolean> => {
      const { header, leader } = await cluster.ask(member, Maintenance.Status, {});
      const targetID = header?.memberId ?? 0n;
      if (leader === targetID) return true;
      // Only the leader accepts this.
      const others = cluster.members.filter((other) => other !== member);
      await Promise.any(
        others.map((one) => cluster.ask(one, Maintenance.MoveLeader, { targetID })),
      );
      return false;
    };
    await until(`${member.name} leads`, hasMoved, { pauseMs: 200 });
  }

  /** Call it after `run`. Returns the hash that all members have. */
  async assertNothingIsMissing(): Promise<HashKVResponse> {
    return await Promise.race([this.#watching as Promise<never>, this.#assertSettled()]);
  }

  async #assertSettled(): Promise<HashKVResponse> {
    const { writer, informers } = this;
    const cluster = this.#cluster;
    this.#assertRunning(cluster.members);
    await until('all watchers have seen every transaction, and every lease end', () =>
      informers.every((one) => one.transactions === writer.transactions && one.leased.size === 0),
    );
    for (const { objects } of informers) assertSame(objects, writer.objects, "a watcher's copy");
    for (const member of cluster.members) {
      const { kvs } = await cluster.ask(member, KV.Range, prefixed(appPrefix));
      const stored = new Map(kvs.map(({ key, value }) => [utf8Text(key), crc32(value)]));
      stored.delete(counterKey.toString());
      assertSame(stored, writer.objects, member.name);
    }
    const haveOneHash = async (): Promise<HashKVResponse | undefined> => {
      const all = await Promise.all(
        cluster.members.map((member) => cluster.ask(member, Maintenance.HashKV, {})),
      );
      const states = all.map((one) => `${one.header?.revision}/${one.compactRevision}/${one.hash}`);
      assert.equal(new Set(states).size, 1, `revision/compacted/hash: ${states.join(', ')}`);
      return all[0];
    };
    return await until('all members have the same hash', haveOneHash, { pauseMs: 500 });
  }

  close(): void {
    this.#stopping.abort();
    this.#closing.abort();
    for (const connection of this.#connections) connection.close();
  }

  #assertRunning(members: readonly MemberProcess[]): void {
    for (const { name, isRunning } of members) assert.ok(isRunning, `${name} has ended by itself`);
  }

  #connect(members?: readonly MemberProcess[]): Connection {
    const connection = this.#cluster.connect('app', members);
    this.#connections.push(connection);
    return connection;
  }

  /** Runs `work` until the load ends, never twice at once. */
  async #every(apartMs: number, work: () => Promise<void> | void, firstMs = apartMs) {
    const { signal } = this.#stopping;
    for (let dueMs = performance.now() + firstMs; ; ) {
      await sleep(Math.max(0, dueMs - performance.now()), undefined, { signal }).catch(() => {});
      if (signal.aborted) return;
      await work();
      dueMs = Math.max(dueMs + apartMs, performance.now());
    }
  }
}

function assertSame(found: Map<string, number>, written: Map<string, number>, what: string): void {
  const keys = [...new Set([...found.keys(), ...written.keys()])];
  const wrong = keys.filter((key) => found.get(key) !== written.get(key));
  assert.equal(wrong.length, 0, `${what} has ${wrong.length} wrong keys, such as ${wrong[0]}`);
}
