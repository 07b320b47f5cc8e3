import type { Clock } from '../../base/clock.ts';
import { conditionIn } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { reconcileLimits } from '../core/limits.ts';
import { copyWaitReason } from '../core/operations/phases.ts';

/** A member that cannot be added or started copies nothing, so it soon lets the next one go. */
const STUCK_MS = 120_000;

/**
 * Limits how many clusters add a member at once. Each new member gets a whole store over the
 * network, and the loss of a zone asks for that in every cluster. The statuses say who copies and
 * who waits, so a restarted operator goes on with the same count.
 */
export class CopyLimit {
  readonly #max: number;
  readonly #clock: Clock;
  readonly #wake: (key: string) => void;
  /** Until when each cluster counts. */
  readonly #copying = new Map<string, number>();
  /** In the order of arrival, with whether the cluster is degraded. Those go first. */
  readonly #waiting = new Map<string, boolean>();

  constructor(max: number, clock: Clock, wake: (key: string) => void) {
    this.#max = max;
    this.#clock = clock;
    this.#wake = wake;
  }

  /** Whether this cluster must wait before it adds a member. */
  holdsBack(key: string): boolean {
    return this.#isFull() && !this.#copying.has(key);
  }

  /** Counts the cluster from now on, unless another pass has taken the last place meanwhile. */
  take(key: string): boolean {
    if (this.holdsBack(key)) return false;
    if (!this.#copying.has(key)) this.#copying.set(key, this.#clock.wallMs() + STUCK_MS);
    return true;
  }

  /** Learns a cluster's status, and passes free places on. A deleted cluster has no status. */
  note(key: string, status: EtcdClusterStatus | undefined): void {
    const learner = status?.members.find((one) => one.isLearner && one.phase !== 'Removing');
    const heldMs = learner?.state === 'Down' ? STUCK_MS : reconcileLimits.phaseMsMax;
    const isJoining = status?.operation?.phase === 'Joining';
    if (learner?.since) this.#copying.set(key, Date.parse(learner.since) + heldMs);
    else if (!isJoining) this.#copying.delete(key);
    if (conditionIn(status, 'Progressing')?.reason === copyWaitReason)
      this.#waiting.set(key, conditionIn(status, 'Degraded')?.status === 'True');
    else this.#waiting.delete(key);
    if (this.#waiting.size === 0 || this.#isFull()) return;
    for (const [next] of [...this.#waiting].sort((a, b) => Number(b[1]) - Number(a[1]))) {
      if (!this.take(next)) return;
      this.#waiting.delete(next);
      this.#wake(next);
    }
  }

  #isFull(): boolean {
    const nowMs = this.#clock.wallMs();
    for (const [key, untilMs] of this.#copying) if (untilMs <= nowMs) this.#copying.delete(key);
    return this.#copying.size >= this.#max;
  }
}
