/** Clients that write, read, hold leases and watch. Each answer is checked as it arrives. */
import { isDeepStrictEqual } from 'node:util';
import { latin1Text, utf8Bytes } from '../../src/base/bytes.ts';
import { isEtcdError, OutageError, PrefixQuotaError } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { ResponseHeader, WatchResponse } from '../../src/proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../src/proto/generated/mvccpb.ts';
import type { Version } from '../support/member/kv-model.ts';
import { Client } from './client.ts';
import type { Cluster, Node } from './cluster.ts';

const { KV, Lease, Watch } = methods;
const prefixes = ['a', 'b', ''];

/** One text for a version, whether a member or the model has it. */
export function textOf({ key, value, createRevision, modRevision, version, lease }: KeyValue) {
  const numbers = [createRevision, modRevision, version, lease].join('/');
  return `${latin1Text(key)}=${latin1Text(value).trimEnd()} ${value.length} B ${numbers}`;
}

export function modelTextOf({ key, value, create, main, version, lease }: Version): string {
  return `${key}=${value.trimEnd()} ${value.length} B ${[create, main, version, lease].join('/')}`;
}

function rangeOf(prefix: string): { from: string; to: string } {
  return { from: prefix || 'a', to: prefix === 'a' ? 'b' : 'c' };
}

export class Workload {
  isRunning = true;
  /** The next revision that each watcher waits for. */
  readonly watched: { prefix: string; revision: number }[] = [];
  readonly #cluster: Cluster;
  /** The newest revision that any client has been told of. No later request may see an older. */
  #told = 0;
  #values = 0;
  /** Until when each lease is promised, unless its holder has revoked it. */
  readonly #promisedMs = new Map<bigint, number>();
  #lastLease = 0n;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Resolves when all but the watchers have stopped. */
  async run(): Promise<void> {
    const { world } = this.#cluster;
    for (let i = 0; i < 2; i += 1) void this.#watch(world.pick(prefixes), world.chance(0.5));
    await Promise.all([...['root', 'root', 'guest'].map((user) => this.#work(user)), this.#hold()]);
  }

  async #work(user: string): Promise<void> {
    const { world, plan } = this.#cluster;
    const client = new Client(this.#cluster, user);
    while (this.isRunning) {
      const node = this.#anyNode();
      const kind = world.below(20);
      if (kind < 9) await this.#put(client, node, 0n);
      else if (kind < 12) await this.#delete(client, node);
      else if (kind < 15) await this.#swap(client, node);
      else await this.read(client, node, world.pick(['newest', 'newest', 'local', 'past']));
      await world.sleep(world.between(0, 2 * plan.thinkMs));
    }
  }

  /** Mostly one that listens, so that the load goes on while some are down. */
  #anyNode(): Node {
    const { world, nodes } = this.#cluster;
    const node = world.pick(nodes);
    return node.life?.rpcs === undefined ? world.pick(nodes) : node;
  }

  #key(): string {
    const { world, plan } = this.#cluster;
    const number = world.below(plan.keys);
    return `${number % 2 === 0 ? 'a' : 'b'}${number}`;
  }

  /** No two are the same. */
  #value(): string {
    const { world, plan } = this.#cluster;
    return `v${this.#values++}`.padEnd(world.chance(0.2) ? world.below(plan.valueBytesMax) : 0);
  }

  #expect(what: string, found: unknown, expected: unknown): void {
    if (isDeepStrictEqual(found, expected)) return;
    const [got, wanted] = [found, expected].map((one) => JSON.stringify(one));
    this.#cluster.world.violate(`${what}: ${got}, and the log gives ${wanted}`);
  }

  /** Checks an answer's place in real time. `least` is the oldest revision that it may have. */
  #placed(what: string, header: ResponseHeader | undefined, least: number): number {
    const { world, oracle } = this.#cluster;
    const revision = header?.revision ?? 0;
    const { current } = oracle.catchUp();
    if (revision < least || revision > current) {
      world.violate(`${what} has revision ${revision}, outside of ${least} to ${current}`);
    }
    this.#told = Math.max(this.#told, revision);
    world.tell('client', `${what}: revision ${revision}`);
    world.count('answer');
    return revision;
  }

  /** The revisions at which the model has this value. More than one: it was applied twice. */
  #writesOf(value: string): number[] {
    const { versions } = this.#cluster.oracle.catchUp();
    return versions.filter((one) => one.value === value).map(({ main }) => main);
  }

  async #put(client: Client, node: Node, lease: bigint): Promise<void> {
    const [key, value, told] = [this.#key(), this.#value(), this.#told];
    const what = `put of ${key}=${value.trimEnd()} at ${node.name}`;
    const request = { key: utf8Bytes(key), value: utf8Bytes(value), lease };
    const answer = await client.call(node, KV.Put, request);
    if (answer instanceof Error) return this.#refused(what, answer, value);
    this.#expect(what, [this.#placed(what, answer.header, told + 1)], this.#writesOf(value));
  }

  /** Some errors promise that nothing was written. */
  #refused(what: string, error: Error, value: string): void {
    const names = ['LeaseNotFound', 'UserEmpty', 'PermissionDenied', 'AuthOldRevision'] as const;
    const isOverQuota = error instanceof PrefixQuotaError;
    if (isOverQuota) this.#cluster.world.count('write refused by a prefix quota');
    if (error instanceof OutageError || isOverQuota) this.#cluster.oracle.refusedValues.add(value);
    else if (!isEtcdError(error, ...names)) return;
    this.#expect(`refused ${what}`, [], this.#writesOf(value));
  }

  async #delete(client: Client, node: Node): Promise<void> {
    const { world, oracle } = this.#cluster;
    const { from, to } = world.chance(0.8) ? { from: this.#key(), to: '' } : rangeOf('a');
    const [what, told] = [`delete of ${from}…${to} at ${node.name}`, this.#told];
    const request = { key: utf8Bytes(from), rangeEnd: utf8Bytes(to), prevKv: true };
    const answer = await client.call(node, KV.DeleteRange, request);
    if (answer instanceof Error) return;
    const step = answer.deleted > 0 ? 1 : 0;
    const revision = this.#placed(what, answer.header, told + step);
    const before = oracle.model.liveAt(revision - step, from, to).map(modelTextOf);
    this.#expect(what, answer.prevKvs.map(textOf), before);
    this.#expect(`after ${what}`, [], oracle.model.liveAt(revision, from, to).map(modelTextOf));
  }

  /** Moves a value to one key and deletes another, if the first has the revision last heard of. */
  async #swap(client: Client, node: Node): Promise<void> {
    const { model } = this.#cluster.oracle;
    const [key, other, value, told] = [this.#key(), this.#key(), this.#value(), this.#told];
    const modRevisionAt = (revision: number): number =>
      model.liveAt(revision, key, '')[0]?.main ?? 0;
    const modRevision = modRevisionAt(told);
    const answer = await client.call(node, KV.Txn, {
      compare: [{ key: utf8Bytes(key), target: 2, modRevision }],
      success: [
        { requestRange: { key: utf8Bytes('a'), rangeEnd: utf8Bytes('b') } },
        { requestPut: { key: utf8Bytes(key), value: utf8Bytes(value) } },
        ...(other === key ? [] : [{ requestDeleteRange: { key: utf8Bytes(other) } }]),
        { requestRange: { key: utf8Bytes('b'), rangeEnd: utf8Bytes('c') } },
      ],
    });
    const what = `swap of ${key}=${value.trimEnd()} at ${node.name}`;
    if (answer instanceof Error) return this.#refused(what, answer, value);
    const step = answer.succeeded ? 1 : 0;
    const revision = this.#placed(what, answer.header, told + step);
    this.#expect(what, answer.succeeded, modRevisionAt(revision - step) === modRevision);
    this.#expect(what, answer.succeeded ? [revision] : [], this.#writesOf(value));
    if (!answer.succeeded) return;
    const read = [0, -1].map((at) => answer.responses.at(at)?.responseRange?.kvs.map(textOf));
    const live = [model.liveAt(revision - 1, 'a', 'b'), model.liveAt(revision, 'b', 'c')];
    this.#expect(
      `the ranges of ${what}`,
      read,
      live.map((keys) => keys.map(modelTextOf)),
    );
  }

  /** Returns true if the member answered. */
  async read(client: Client, node: Node, kind: 'newest' | 'local' | 'past'): Promise<boolean> {
    const { world, oracle } = this.#cluster;
    const { from, to } = world.chance(0.3)
      ? { from: this.#key(), to: '' }
      : rangeOf(world.pick(prefixes));
    const told = this.#told;
    const revision = kind === 'past' ? Math.max(1, told - world.below(15)) : 0;
    const what = `read of ${from}…${to} (${kind}) at ${node.name}`;
    const range = { key: utf8Bytes(from), rangeEnd: utf8Bytes(to) };
    const limit = told % 3 === 0 ? told % 7 : 0;
    const answer = await client.call(node, KV.Range, {
      ...range,
      revision,
      limit,
      serializable: kind === 'local',
    });
    if (answer instanceof Error) {
      const isWrong =
        (isEtcdError(answer, 'Compacted') && revision >= oracle.catchUp().compacted) ||
        isEtcdError(answer, 'FutureRev');
      if (isWrong) world.violate(`${what} of revision ${revision}: ${answer.message}`);
      return false;
    }
    const newest = this.#placed(what, answer.header, kind === 'local' ? 0 : told);
    const live = oracle.model.liveAt(revision || newest, from, to);
    const page = live.slice(0, limit || undefined).map(modelTextOf);
    this.#expect(what, [...answer.kvs.map(textOf), `${answer.count}`], [...page, `${live.length}`]);
    return true;
  }

  /** The readers must not answer without the write, whatever they know of its leader. */
  async readAfterPut(writer: Node, readers: readonly Node[]): Promise<void> {
    const client = new Client(this.#cluster);
    await this.#put(client, writer, 0n);
    await Promise.all(readers.map((node) => this.read(client, node, 'newest')));
  }

  /** Takes leases one after the other, renews each for a while, then revokes or forgets it. */
  async #hold(): Promise<void> {
    const { world, plan } = this.#cluster;
    const client = new Client(this.#cluster);
    while (this.isRunning) {
      const ID = await this.#grant(client, this.#anyNode());
      await world.sleep(plan.thinkMs);
      if (ID === undefined) continue;
      await this.#put(client, this.#anyNode(), ID);
      let node = this.#anyNode();
      for (let left = world.below(12); left > 0 && this.isRunning; left -= 1) {
        await world.sleep(world.between(0, plan.electionMs));
        if (!(await this.#renew(client, node, ID))) node = this.#anyNode();
      }
      if (world.chance(0.7)) continue;
      this.checkLeases();
      this.#promisedMs.delete(ID);
      await client.call(node, Lease.LeaseRevoke, { ID });
    }
  }

  /** Takes a lease. From then on renews it at this member only, for as long as that answers. */
  async clingTo(node: Node): Promise<void> {
    const { world, plan } = this.#cluster;
    const client = new Client(this.#cluster);
    const ID = await this.#grant(client, node);
    const renew = async (id: bigint): Promise<void> => {
      for (let left = 12; left > 0 && (await this.#renew(client, node, id)); left -= 1) {
        await world.sleep(plan.electionMs / 6);
      }
    };
    if (ID !== undefined) void renew(ID);
  }

  async #grant(client: Client, node: Node): Promise<bigint | undefined> {
    const [ID, sentMs] = [++this.#lastLease, this.#cluster.world.nowMs];
    const granted = await client.call(node, Lease.LeaseGrant, { ID, TTL: 1 });
    if (granted instanceof Error) return undefined;
    this.#promisedMs.set(ID, sentMs + 1_000 * granted.TTL);
    return ID;
  }

  async #renew(client: Client, node: Node, ID: bigint): Promise<boolean> {
    const { world, plan } = this.#cluster;
    const stream = await client.stream(node, Lease.LeaseKeepAlive, { ID });
    const sentMs = world.nowMs;
    const answer = await stream.next(plan.electionMs);
    stream.close();
    if (answer === undefined) return false;
    world.tell('client', `renewal of lease ${ID} at ${node.name}: ${answer.TTL} s`);
    const promisedMs = this.#promisedMs.get(ID) ?? 0;
    if (answer.TTL > 0) this.#promisedMs.set(ID, sentMs + 1_000 * answer.TTL);
    else if (world.nowMs < promisedMs) world.violate(`lease ${ID} is said to have ended early`);
    return true;
  }

  checkLeases(): void {
    const { world, oracle } = this.#cluster;
    oracle.catchUp();
    for (const [id, promisedMs] of this.#promisedMs) {
      const endMs = oracle.leaseEndsMs.get(id) ?? Number.POSITIVE_INFINITY;
      if (endMs >= promisedMs) continue;
      const [end, promised] = [endMs, promisedMs].map((ms) => (ms / 1_000).toFixed(3));
      world.violate(`lease ${id} was ended at ${end} and promised until ${promised}`);
    }
  }

  /** Watches for ever, and resumes on any member where it left off. */
  async #watch(prefix: string, isSlow: boolean): Promise<void> {
    const { world, plan } = this.#cluster;
    const client = new Client(this.#cluster);
    const next = { prefix, revision: 2 };
    const { from, to } = rangeOf(prefix);
    this.watched.push(next);
    for (;;) {
      const node = this.#anyNode();
      const range = { key: utf8Bytes(from), rangeEnd: utf8Bytes(to) };
      const stream = await client.stream(node, Watch.Watch, {
        createRequest: {
          ...range,
          startRevision: next.revision,
          progressNotify: true,
          prevKv: true,
        },
      });
      // A client leaves a member that has gone silent.
      for (let response = await stream.next(3_000); response !== undefined; ) {
        this.#watched(next, response, node);
        if (response.canceled && response.compactRevision === 0) client.logInAgain();
        if (response.canceled) break;
        if (isSlow && this.isRunning) await world.sleep(world.between(0, plan.electionMs));
        response = await stream.next(3_000);
      }
      stream.close();
      await world.sleep(plan.thinkMs);
    }
  }

  #watched(next: { prefix: string; revision: number }, response: WatchResponse, node: Node): void {
    const { world, oracle } = this.#cluster;
    const model = oracle.catchUp();
    const what = `watch of ${next.prefix}… from ${next.revision} at ${node.name}`;
    const { events, compactRevision } = response;
    if (compactRevision > 0) {
      if (compactRevision <= next.revision || compactRevision > model.compacted) {
        world.violate(`${what} is told of a compaction at ${compactRevision}`);
      }
      world.count('compacted watch');
      next.revision = compactRevision;
    }
    if (response.created || response.canceled) return;
    const last = events.at(-1)?.kv?.modRevision ?? response.header?.revision ?? 0;
    const due = model
      .changes(next.revision)
      .filter(({ key, main }) => main <= last && key.startsWith(next.prefix));
    this.#expect(
      what,
      events.map(({ kv }) => kv && textOf(kv)),
      due.map(modelTextOf),
    );
    for (const { kv, prevKv } of events) {
      if (kv === undefined || prevKv === undefined) continue;
      const before = model.liveAt(kv.modRevision - 1, latin1Text(kv.key), '');
      this.#expect(`previous value in ${what}`, [textOf(prevKv)], before.map(modelTextOf));
    }
    next.revision = Math.max(next.revision, last + 1);
  }
}
