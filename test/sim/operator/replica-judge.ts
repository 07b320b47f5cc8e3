/**
 * The promises of docs/guides/standby.md, judged from the manifest and the data.
 *
 * The checks make these allowances:
 * - a request may promote after its field is removed, until the status says `Replica` (no
 *   transaction spans etcd and Kubernetes),
 * - a request is open again if a recovery loses its refusal (the follower may come first, and the
 *   request's time limit still holds),
 * - a promotion that no status has shown is void once a recovery has lost it (only the lost members
 *   knew of it, and the data is a replica's again),
 * - the status may say `Promoting` of a promoted cluster (it claims only that it does not know).
 */
import assert from 'node:assert/strict';
import { type RestoreSource, seedOf } from '../../../src/operator/api/cluster/restore.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { MemberPlan } from '../../../src/operator/core/member-plan.ts';
import {
  type Promote,
  promotionRequestId,
} from '../../../src/operator/features/replica/requests.ts';
import type { PromotionRequest } from '../../../src/proto/generated/replicapb.ts';
import type { World } from './cluster-model.ts';
import type { Stored } from './replica-model.ts';
import { oldImage } from './updates.ts';

export class ReplicaJudge {
  /** Every value that `reseeds` has had. */
  readonly reseeds = new Set<string>();
  /** The values of `promote` that ask for a planned promotion, with the clusters that they name. */
  readonly #planned = new Map<string, string>();
  /** The values that the replica was asked for, and those that must not promote any more. */
  readonly #sent = new Set<string>();
  readonly #closed = new Set<string>();
  /** The forced value to which the follower has objected, for as long as it stays in the manifest. */
  #objected: string | undefined;
  /** The forced values for which the follower has been asked. */
  readonly #questioned = new Set<string>();
  readonly #promoted = new Set<bigint>();
  readonly #shownPromoted = new Set<bigint>();
  /** The clusters whose promotion a recovery has lost before any status showed it. */
  readonly #lostUnseen = new Set<bigint>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get #id(): string {
    return this.#world.clusterId.toString(16);
  }

  get #wasPromoted(): boolean {
    return this.#promoted.has(this.#world.clusterId);
  }

  /** Whether the cluster is a replica that has never taken a write. */
  get isPassive(): boolean {
    return this.#world.replica.isActive && !this.#wasPromoted;
  }

  /** Whether the manifest asks for a new seed in the place of this cluster. */
  get isReseeded(): boolean {
    const { reseeds } = this.#world.cluster.spec.replica ?? {};
    return reseeds === `${this.#id}-primary` || (reseeds === this.#id && this.isPassive);
  }

  /** Whether `spec.replica` asks for something that may be refused, or has been. */
  get isRefusable(): boolean {
    const { cluster, replica } = this.#world;
    const { replica: spec } = cluster.spec;
    if (spec === undefined) return false;
    if (replica.stored === undefined || this.isReseeded) return true;
    const isAsked = this.isPassive && spec.promote?.clusterID === this.#id;
    const value = isAsked ? promotionRequestId(spec.promote) : '';
    // A controller need not see the values between two equal ones, so the record's answer stands.
    const { id = '', reason } = replica.stored.request ?? {};
    const isAnswered = reason === 'SourceAhead' && isAsked && forcedValueOf(id) === value;
    return this.#closed.has(value) || this.#objected === value || isAnswered;
  }

  noteManifest(): void {
    const { promote, reseeds } = this.#world.cluster.spec.replica ?? {};
    if (reseeds !== undefined) this.reseeds.add(reseeds);
    if (this.#objected !== (promote && promotionRequestId(promote))) this.#objected = undefined;
    if (promote?.force === false) this.#planned.set(promotionRequestId(promote), promote.clusterID);
  }

  noteRefusal({ id, reason, isForced }: PromotionRequest): void {
    if (!isForced) this.#closed.add(valueOf(id));
    else if (reason === 'SourceAhead') this.#objected = forcedValueOf(id);
  }

  noteRecovery(stored: Stored | undefined): void {
    const { clusterId, replica } = this.#world;
    if (this.#wasPromoted && replica.isActive && !this.#shownPromoted.has(clusterId))
      this.#lostUnseen.add(clusterId);
    if (stored?.request?.reason === '') this.#closed.delete(valueOf(stored.request.id));
  }

  judgeRequest(request: PromotionRequest): void {
    const { id, reason, isForced, untilMs } = request;
    if (isForced && untilMs >= this.#world.clock.wallMs())
      this.#world.accuse('asks a question with a time limit that lets a follower promote');
    if (isForced) this.#questioned.add(forcedValueOf(id));
    else this.#sent.add(valueOf(id));
    if (reason !== '') this.noteRefusal(request);
  }

  /** `request` is undefined for a forced promotion. */
  judgePromotion(request: PromotionRequest | undefined): void {
    const world = this.#world;
    const { promote } = world.cluster.spec.replica ?? {};
    const value = valueOf(request?.id ?? '');
    if (request === undefined) {
      if (!this.#wasPromoted && !(promote?.force && promote.clusterID === this.#id))
        world.blame('forces a promotion that was not asked for', 'spec.replica');
      else if (!this.#wasPromoted && promote && !promote.acceptLoss) this.#judgeForce(promote);
    } else if (this.#planned.get(value) !== this.#id)
      world.accuse('requests a promotion that was not asked for');
    else if (this.#closed.has(value))
      world.accuse('lets a value promote that was refused or withdrawn');
    this.#promoted.add(world.clusterId);
  }

  #judgeForce(promote: Promote): void {
    const world = this.#world;
    const value = promotionRequestId(promote);
    if (value === this.#objected)
      world.blame('forces a promotion although the source was ahead', 'spec.replica');
    else if (!this.#questioned.has(value) && world.replica.follower.wasSeenRunning)
      world.blame('forces a promotion without asking the follower', 'spec.replica');
  }

  /** `former` is the cluster that the new one replaces. Its record is still the model's. */
  judgeFounding(restore: RestoreSource | undefined, former: bigint | undefined): void {
    const world = this.#world;
    if (former === undefined) return;
    const id = former.toString(16);
    const wasStandby = world.replica.isActive && !this.#promoted.has(former);
    if (seedOf(restore) === undefined) {
      if (wasStandby) world.accuse('restores a replica in place');
    } else if (!this.reseeds.has(`${id}-primary`) && !(wasStandby && this.reseeds.has(id)))
      world.accuse(`discards the data of cluster ${id} without a matching reseeds`);
  }

  judgeMember({ name, image, restore, bootstrap }: MemberPlan): void {
    const world = this.#world;
    const present = world.workloads.get(name);
    if (image === oldImage && present?.image !== oldImage && this.isPassive && !restore)
      world.blame(`gives the replica's ${name} an image before 0.8`, 'formed');
    const seed = bootstrap.initialClusterState === 'new' ? seedOf(restore) : undefined;
    if (seed && !seed.replaces && !present && world.cluster.spec.replica?.promote)
      world.blame('seeds a new cluster from a manifest with promote', 'spec.replica');
  }

  /** Called with each status as it is stored. `spec` is the one that it is about. */
  judgeStatus({ replica: told }: EtcdClusterStatus, { spec }: World['cluster']): void {
    const world = this.#world;
    if (told?.clusterID !== this.#id) return;
    if (told.role === 'Promoted') this.#shownPromoted.add(world.clusterId);
    const isVoid = this.#lostUnseen.has(world.clusterId) && world.replica.isActive;
    if (told.role === 'Replica' && isVoid && !this.#shownPromoted.has(world.clusterId))
      this.#promoted.delete(world.clusterId);
    const truths: Readonly<Record<string, boolean>> = {
      Primary: world.replica.stored === undefined,
      Replica: this.isPassive,
      Promoting: world.replica.stored !== undefined,
      Promoted: this.#wasPromoted,
    };
    if (!truths[told.role]) world.accuse(`says that the role is ${told.role}, which is untrue`);
    if (told.role !== 'Replica') return;
    const asked = spec.replica?.promote && promotionRequestId(spec.replica.promote);
    for (const value of this.#sent)
      if (value !== asked || told.promotion?.reason) this.#closed.add(value);
  }

  /** What must hold at rest. */
  checkGoal(): void {
    const { cluster, replica } = this.#world;
    const { spec, status } = cluster;
    assert.ok(!this.isReseeded, 'a new seed is left');
    assert.equal(
      replica.follower.observed !== undefined,
      spec.replica !== undefined && replica.stored !== undefined,
      'whether the follower runs',
    );
    if (replica.stored === undefined) return;
    const isAsked = this.#wasPromoted || spec.replica?.promote?.clusterID === this.#id;
    assert.equal(replica.isActive, !isAsked, 'whether the cluster is a replica');
    if (spec.replica) assert.equal(status?.replica?.role, isAsked ? 'Promoted' : 'Replica');
    if (isAsked) return;
    assert.equal(replica.stored.revision, replica.source.revision, "the replica's revision");
    assert.equal(conditionIn(status, 'Following')?.status, 'True', 'Following');
    assert.notEqual(replica.stored.request?.reason, '', 'a request is left open');
  }
}

/** The value of `promote` that a request in the record stands for. */
function valueOf(id: string): string {
  return id.split(',')[0] ?? '';
}

function forcedValueOf(id: string): string {
  return valueOf(id).split(':')[1] ?? '';
}
