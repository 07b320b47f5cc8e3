/** Checks the promises that hold at every moment, and notes the state at the promotion. */
import { join } from 'node:path';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { revisionBump } from '../../../src/base/revision-bump.ts';
import type { OpenState } from '../../../src/etcd/state/open-state.ts';
import { ReplicaError } from '../../../src/proto/errors.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { Promotion, Stop } from '../../../src/proto/generated/replicapb.ts';
import { lagMsOf } from '../../../src/proto/replica-text.ts';
import { Client } from '../client.ts';
import type { Node } from '../cluster.ts';
import { modelTextOf, textOf } from '../workload.ts';
import { rangeOf } from './load.ts';
import { memberFolder, type Pair } from './pair.ts';

const { KV, Lease } = methods;
const lookMs = 50;

export type Promoted = Promotion & {
  /** When its entry was first sent. */
  readonly heardMs: number;
  /** The replica's leases, with their TTLs in seconds. */
  readonly ttls: Map<bigint, number>;
  /** The leases that the source had ended by that revision. */
  readonly endedLeases: ReadonlySet<bigint>;
};

export function hasFormatFile({ volume }: Node): boolean {
  return volume.files.sizes().has(join(memberFolder, 'format'));
}

export class Witness {
  /** The newest revision of the source that a member of the replica has applied. */
  revision = 1;
  stop: Stop | undefined;
  promoted: Promoted | undefined;
  /** True once the command has returned. */
  isPromotionKnown = false;
  isProbing = true;
  readonly #pair: Pair;
  /** The source's revision just before each of its leases ended. */
  readonly #leaseEnds = new Map<bigint, number>();
  /** When each report was first seen at its member. */
  readonly #reportsSeenMs = new WeakMap<object, number>();

  constructor(pair: Pair) {
    this.#pair = pair;
    const { world, source, replica } = pair;
    const model = source.oracle.catchUp();
    source.oracle.onCommitted = ({ leaseRevoke }) => {
      if (leaseRevoke !== undefined && model.leases.has(leaseRevoke.ID))
        this.#leaseEnds.set(leaseRevoke.ID, model.current);
    };
    replica.oracle.onCommitted = ({ promotion, leaseGrant, leaseRevoke }, heardMs) => {
      if (promotion !== undefined) this.#notePromotion(heardMs);
      // The member that showed the leases may have applied later entries in the same batch.
      if (leaseGrant !== undefined) this.promoted?.ttls.delete(leaseGrant.ID);
      if (leaseRevoke !== undefined) this.#checkExpiry(leaseRevoke.ID, heardMs);
    };
    const look = (): void => {
      this.look();
      world.at(world.nowMs + lookMs, look);
    };
    look();
  }

  look(): void {
    const { world, source, replica } = this.#pair;
    replica.oracle.catchUp();
    for (const node of replica.nodes) {
      const { store, replica: role } = node.life?.state?.current ?? {};
      if (store === undefined || role === undefined) continue;
      if (role.record === undefined) world.violate(`${node.name} has lost the replica's record`);
      if (role.isActive && !hasFormatFile(node)) world.violate(`${node.name} has no format file`);
      this.#checkLag(node);
      const revision = role.record?.promotion?.revision ?? store.currentRevision;
      this.revision = Math.max(this.revision, revision);
      if (this.stop !== undefined || role.record?.stop === undefined) continue;
      this.stop = role.record.stop;
      world.count('stop after a gap');
      const { compacted } = source.oracle.catchUp();
      if (this.stop.reason === 'Gap' && compacted > revision) continue;
      const where = `at revision ${revision}, with the source compacted at ${compacted}`;
      world.violate(`the replica has stopped ${where}: ${this.stop.message}`);
    }
  }

  /** Whatever the clocks say, a member shows at least the time since the last report as its lag. */
  #checkLag({ name, life }: Node): void {
    const { world } = this.#pair;
    const record = life?.state?.current.replica.recordAt(world.nowMs);
    if (life === undefined || record?.report === undefined) return;
    const seenMs = this.#reportsSeenMs.get(record.report) ?? world.nowMs;
    this.#reportsSeenMs.set(record.report, seenMs);
    const [lagMs, silentMs] = [lagMsOf(record, life.process.clock.wallMs()), world.nowMs - seenMs];
    if (lagMs < silentMs - 1) world.violate(`${name} shows a lag of ${lagMs} ms after ${silentMs}`);
  }

  /** The oracle reads an entry while a member that has applied it still runs. */
  #notePromotion(heardMs: number): void {
    const { world, source, replica } = this.#pair;
    const hasIt = (state?: OpenState) =>
      state?.replica.record?.promotedIndex === replica.oracle.index;
    const state = replica.nodes.map(({ life }) => life?.state?.current).find(hasIt);
    const promotion = state?.replica.record?.promotion;
    if (state === undefined || promotion === undefined) return;
    const ttlOf = (id: bigint) => [id, state.lessor.status(id, 0)?.ttlSeconds ?? 0] as const;
    const ttls = new Map(state.lessor.list(0).map(({ id }) => ttlOf(id)));
    source.oracle.catchUp();
    const ended = [...this.#leaseEnds].flatMap(([id, at]) => (at < promotion.revision ? id : []));
    this.promoted = { ...promotion, heardMs, ttls, endedLeases: new Set(ended) };
    world.tell('run', 'the replica is promoted', promotion);
  }

  /** No client revokes a lease on the replica, so each revocation is an expiry. */
  #checkExpiry(id: bigint, heardMs: number): void {
    const { world } = this.#pair;
    if (this.promoted === undefined) return world.violate(`lease ${id} expires on a replica`);
    const [livedMs, ttl = 0] = [heardMs - this.promoted.heardMs, this.promoted.ttls.get(id)];
    world.count('expiry after the promotion');
    if (livedMs >= 1_000 * ttl) return;
    world.violate(`lease ${id} of ${ttl} s expires ${Math.round(livedMs)} ms after the promotion`);
  }

  /** Compares a member of either cluster with the source's log. Returns true if it answered. */
  async read(client: Client, node: Node, asked = 0): Promise<boolean> {
    const { world, source, replica } = this.#pair;
    const request = { ...rangeOf('\0', '\0'), revision: asked, serializable: true };
    const answer = await client.call(node, KV.Range, request);
    if (answer instanceof Error) return false;
    replica.oracle.catchUp();
    const revision = asked || (answer.header?.revision ?? 0);
    const last = replica.nodes.includes(node) ? this.promoted?.revision : undefined;
    if (revision > (last ?? revisionBump)) return true;
    const model = source.oracle.catchUp();
    const found = answer.kvs.map(textOf).join(', ');
    const expected = model.liveAt(revision, '', '\0').map(modelTextOf).join(', ');
    if (revision > model.current || found !== expected)
      world.violate(
        `${node.name} has ${found} at revision ${revision}, and the source ${expected}`,
      );
    return true;
  }

  /** Reads from the replica, and asks it for what only a promoted cluster may do. */
  async probe(): Promise<void> {
    const { world, replica } = this.#pair;
    const client = new Client(replica);
    while (this.isProbing) {
      const node = world.pick(replica.nodes);
      await this.read(client, node, world.pick([0, Math.max(0, this.revision - world.below(8))]));
      await this.ask(client, node, world.pick(forbidden));
      await world.sleep(world.between(0, 300));
    }
  }

  /** Returns true if the member has served the request. */
  async ask(client: Client, node: Node, kind: (typeof forbidden)[number]): Promise<boolean> {
    const { world, replica } = this.#pair;
    const wasKnown = this.isPromotionKnown;
    const answer = await send(client, node, kind);
    replica.oracle.catchUp();
    if (answer instanceof ReplicaError) {
      world.count(`${kind} refused`);
      if (wasKnown) world.violate(`${node.name} refuses a ${kind} after the promotion`);
    }
    if (answer instanceof Error) return false;
    if (this.promoted === undefined) world.violate(`${node.name} serves a ${kind} as a replica`);
    return true;
  }
}

export const forbidden = ['put', 'deletion', 'grant', 'renewal', 'read', 'reading txn'] as const;

async function send(client: Client, node: Node, kind: (typeof forbidden)[number]) {
  const key = utf8Bytes('probe');
  switch (kind) {
    case 'put':
      return await client.call(node, KV.Put, { key });
    case 'deletion':
      return await client.call(node, KV.DeleteRange, { key });
    case 'grant':
      return await client.call(node, Lease.LeaseGrant, { TTL: 1 });
    case 'read':
      return await client.call(node, KV.Range, { key });
    case 'reading txn':
      return await client.call(node, KV.Txn, { success: [{ requestRange: { key } }] });
    case 'renewal': {
      const ID = node.life?.state?.current.lessor.list(0)[0]?.id ?? 1n;
      const stream = await client.stream(node, Lease.LeaseKeepAlive, { ID });
      const answer = (await stream.next(2_000)) ?? stream.error ?? new Error('no answer');
      stream.close();
      return answer;
    }
  }
}
