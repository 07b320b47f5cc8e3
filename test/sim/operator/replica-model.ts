/**
 * A replica's record, its source and its follower. The record is part of the cluster's log, so a
 * lagging member has an earlier one, and a recovery from that member loses the later changes.
 *
 * The model leaves out leases, hashes, the source's TLS and logins, a source that is lost for good,
 * a second follower, and admission's refusal of the follower's pod.
 */
import { revisionBump } from '../../../src/base/revision-bump.ts';
import { seedOf } from '../../../src/operator/api/cluster/restore.ts';
import { Code } from '../../../src/proto/errors.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { PromotionRequest, ReplicaRecord } from '../../../src/proto/generated/replicapb.ts';
import { AuthModel } from './auth-model.ts';
import type { World } from './cluster-model.ts';
import type { Pod, Volume } from './objects.ts';
import { Follower, Source } from './replica-follower.ts';
import { ReplicaJudge } from './replica-judge.ts';
import { revisionOf } from './revisions.ts';
import { type Handler, on } from './rpc.ts';

export type Stored = {
  /** The last revision that has arrived. */
  readonly revision: number;
  readonly seededUsers: string;
  readonly seededMs: number;
  readonly report?: Partial<NonNullable<ReplicaRecord['report']>>;
  readonly stop?: { readonly reason: string; readonly message: string };
  readonly request?: PromotionRequest;
  readonly promotion?: { revision: number; atMs: number; isForced: boolean };
};

const sourceId = 0x50n;

export class ReplicaModel {
  readonly source = new Source();
  readonly follower: Follower;
  readonly judge: ReplicaJudge;
  readonly #world: World;
  /** Each record with the log index from which it holds. Empty if the cluster was not seeded. */
  #log: { readonly index: number; readonly stored: Stored }[] = [];

  constructor(world: World) {
    this.#world = world;
    this.follower = new Follower(world);
    this.judge = new ReplicaJudge(world);
  }

  /** The committed record. */
  get stored(): Stored | undefined {
    return this.#log.at(-1)?.stored;
  }

  /** Whether the cluster refuses writes. */
  get isActive(): boolean {
    return isActive(this.stored);
  }

  isActiveOn(volume: Volume | undefined): boolean {
    return isActive(this.#storedOn(volume));
  }

  revisionOf(volume: Volume | undefined): number {
    const stored = this.#storedOn(volume);
    return stored && isActive(stored) ? stored.revision : revisionOf(volume);
  }

  #storedOn(volume: Volume | undefined): Stored | undefined {
    return this.#log.findLast(({ index }) => index <= (volume?.index ?? 0))?.stored;
  }

  /** Whether a fault of the source or the follower lasts. */
  get isTroubled(): boolean {
    const endMs = Math.max(this.source.downUntilMs, this.follower.downUntilMs);
    return this.#world.clock.wallMs() < endMs;
  }

  /** Whether a new seed has replaced the cluster that the status still names. */
  get isUnrecorded(): boolean {
    const { clusterID, restoring } = this.#world.cluster.status ?? {};
    return (
      seedOf(restoring?.source) !== undefined && clusterID !== this.#world.clusterId.toString(16)
    );
  }

  get isSourceUp(): boolean {
    return this.#world.clock.wallMs() >= this.source.downUntilMs;
  }

  calm(): void {
    this.source.downUntilMs = 0;
    this.follower.downUntilMs = 0;
  }

  tick(): void {
    if (this.isSourceUp && this.source.hasClients) this.source.revision += 1;
    this.follower.tick();
  }

  /** A cluster begins: with a seed, a backup or no data. */
  found({ restore }: Pod, former: bigint | undefined): void {
    const world = this.#world;
    this.judge.judgeFounding(restore, former);
    this.#log = [];
    if (seedOf(restore) === undefined) return;
    const { revision, users: seededUsers } = this.source;
    const stored = { revision, seededUsers, seededMs: world.clock.wallMs() };
    this.#log = [{ index: 0, stored }];
    this.source.isReplaced = false;
    world.auth = new AuthModel();
    world.store.compact();
    world.revisions.beginHistory();
    world.events.push(former === undefined ? 'seeded' : 'seeded again');
  }

  /** The cluster goes on with this member's log. Returns whether it is a replica then. */
  recover(volume: Volume): boolean {
    const before = this.stored;
    this.#log = this.#log.filter(({ index }) => index <= volume.index);
    if (before?.promotion && this.isActive) this.#world.events.push('a recovery loses a promotion');
    this.judge.noteRecovery(this.stored);
    return this.isActive;
  }

  update(fields: Partial<Stored>): void {
    const { stored } = this;
    const index = this.#world.committed;
    if (stored === undefined) return;
    if (this.#log.length > 1 && this.#log.at(-1)?.index === index) this.#log.pop();
    this.#log.push({ index, stored: { ...stored, ...fields } });
  }

  /** Closes the record's request, if that is this one and still open. */
  refuse(refusal: PromotionRequest): void {
    const { request } = this.stored ?? {};
    if (request?.id !== refusal.id || request.reason !== '') return;
    this.update({ request: refusal });
    this.judge.noteRefusal(refusal);
    this.#world.events.push(`refused: ${refusal.reason}`);
  }

  /** `seenRevision` is given for a forced promotion. */
  promote(seenRevision?: number): void {
    const world = this.#world;
    const { revision = 0, report, request } = this.stored ?? {};
    const isForced = seenRevision !== undefined;
    this.judge.judgePromotion(isForced ? undefined : request);
    this.update({ promotion: { revision, atMs: world.clock.wallMs(), isForced } });
    const latest = Math.max(revision, report?.sourceRevision ?? 0, seenRevision ?? 0);
    const next = isForced ? latest + revisionBump : revision;
    for (const volume of world.volumes.values())
      if (volume.index >= world.committed) volume.bumps = next - world.committed;
    world.revisions.noteServed(this.source.revision);
    world.events.push(isForced ? 'forced promotion' : 'planned promotion');
    world.trace.push(`  the replica is promoted at revision ${next}`);
  }

  handlers(ownId: bigint): readonly Handler[] {
    const { Replica } = methods;
    return [
      [Replica.ReplicaState.path, (request: never) => this.#state(ownId, request)],
      on(Replica.Replay, (given) => {
        if (this.stored === undefined) fail('this cluster is not a replica');
        if (given.sourceId !== sourceId) fail('this is a replica of another cluster');
        for (const { request, refusal } of this.isActive ? given.steps : []) {
          if (request) this.#request(request as PromotionRequest);
          else if (refusal) this.refuse(refusal as PromotionRequest);
          else this.#world.accuse('replays what only the follower may');
        }
      }),
      on(Replica.Promote, ({ promotion }) => {
        if (this.stored === undefined) fail('this cluster is not a replica');
        if (!promotion.isForced) this.#world.accuse('promotes without comparing');
        if (this.isActive) this.promote(promotion.revision ?? 0);
      }),
    ];
  }

  #request(request: PromotionRequest): void {
    if (request.id === this.stored?.request?.id) return;
    this.judge.judgeRequest(request);
    this.update({ request });
  }

  #state(ownId: bigint, { serializable }: { readonly serializable: boolean }) {
    const world = this.#world;
    const volume = world.volumeOf(ownId);
    const stored = serializable ? this.#storedOn(volume) : this.stored;
    const header = { clusterId: world.clusterId, revision: this.revisionOf(volume) };
    const defaults = { sourceId, unverified: '', reportClockMs: 0, flagAdvice: [] };
    return { header, record: stored && { ...defaults, ...stored } };
  }
}

function isActive(stored: Stored | undefined): boolean {
  return stored !== undefined && stored.promotion === undefined;
}

/** Throws a failed precondition as the gRPC client does. */
export function fail(why: string): never {
  const code = Code.failedPrecondition;
  throw Object.assign(new Error(`${code} FAILED_PRECONDITION: etcdserver: ${why}`), { code });
}
