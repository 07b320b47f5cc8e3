import type { Clock } from '../../base/clock.ts';
import { conditionIn } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { reconcileLimits } from '../core/limits.ts';
import { copyWaitReason } from '../core/operations/phases.ts';
import { namespaceOf } from '../kubernetes-client/resources.ts';

/**
 * A cluster holds one of a limited number of slots while it adds a member. A member that cannot be
 * added or started copies no data, so its slot is freed after this time.
 */
const STUCK_MS = 120_000;
/** The part of the slots that one namespace may hold. */
const NAMESPACE_SHARE = 3 / 4;

/**
 * Limits how many clusters add a member at once. Each new member copies the whole database over the
 * network, and after the loss of a zone every cluster needs a new member. The statuses say which
 * clusters copy and which wait, so a restarted operator continues with the same count.
 */
export class CopyLimit {
  readonly #max: number;
  readonly #share: number;
  readonly #clock: Clock;
  readonly #wake: (key: string) => void;
  /** The clusters that hold a slot, and until when. */
  readonly #copying = new Map<string, number>();
  /** The waiting clusters in the order of arrival, and whether each is degraded. */
  readonly #waiting = new Map<string, boolean>();

  constructor(max: number, clock: Clock, wake: (key: string) => void) {
    this.#max = max;
    this.#share = Math.max(1, Math.floor(max * NAMESPACE_SHARE));
    this.#clock = clock;
    this.#wake = wake;
  }

  /** Whether this cluster must wait before it adds a member. */
  holdsBack(key: string): boolean {
    return !this.#hasSlot(this.#slotsHeld(), key) && !this.#copying.has(key);
  }

  /** Gives the cluster a slot, unless another reconcile pass has taken the last slot meanwhile. */
  take(key: string): boolean {
    if (this.holdsBack(key)) return false;
    if (!this.#copying.has(key)) this.#copying.set(key, this.#clock.wallMs() + STUCK_MS);
    return true;
  }

  /** Learns a cluster's status, and passes free slots on. A deleted cluster has no status. */
  observeStatus(key: string, status: EtcdClusterStatus | undefined): void {
    const learner = status?.members.find((one) => one.isLearner && one.phase !== 'Removing');
    const heldMs = learner?.state === 'Down' ? STUCK_MS : reconcileLimits.phaseMsMax;
    const isJoining = status?.operation?.phase === 'Joining';
    if (learner?.since) this.#copying.set(key, Date.parse(learner.since) + heldMs);
    else if (!isJoining) this.#copying.delete(key);
    if (conditionIn(status, 'Progressing')?.reason === copyWaitReason)
      this.#waiting.set(key, conditionIn(status, 'Degraded')?.status === 'True');
    else this.#waiting.delete(key);
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      this.take(next);
      this.#waiting.delete(next);
      this.#wake(next);
    }
  }

  /**
   * The waiting cluster that gets a free slot. The namespace with the fewest slots comes first, and
   * then a degraded cluster. Degradation counts only second, because a tenant can degrade its
   * clusters at will.
   */
  #next(): string | undefined {
    const held = this.#slotsHeld();
    const heldBy = (key: string): number => held.get(namespaceOf(key)) ?? 0;
    const [first] = [...this.#waiting]
      .filter(([key]) => this.#hasSlot(held, key))
      .sort((a, b) => heldBy(a[0]) - heldBy(b[0]) || Number(b[1]) - Number(a[1]));
    return first?.[0];
  }

  #hasSlot(held: ReadonlyMap<string, number>, key: string): boolean {
    const all = [...held.values()].reduce((sum, slots) => sum + slots, 0);
    return all < this.#max && (held.get(namespaceOf(key)) ?? 0) < this.#share;
  }

  /**
   * The slots held by each namespace. Learners that a tenant adds by hand count only up to the
   * namespace's share.
   */
  #slotsHeld(): ReadonlyMap<string, number> {
    const nowMs = this.#clock.wallMs();
    const held = new Map<string, number>();
    for (const [key, untilMs] of this.#copying) {
      const namespace = namespaceOf(key);
      if (untilMs <= nowMs) this.#copying.delete(key);
      else held.set(namespace, Math.min(this.#share, (held.get(namespace) ?? 0) + 1));
    }
    return held;
  }
}
