import { EtcdError } from '../../../proto/errors.ts';
import {
  AlarmRequest_AlarmAction as Action,
  AlarmType,
} from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Consensus } from '../../consensus/consensus.ts';
import { checkPendingLimits, type PendingLimits } from '../../consensus/too-many-requests.ts';
import { hasSpace } from '../../state/alarm/quota.ts';

/** The same bound as for pending proposals. */
export const waitingBound: PendingLimits = {
  pendingMax: limits.pendingProposalsMax,
  pendingBytesMax: limits.pendingProposalBytesMax,
};

export type SpaceGuardOptions = {
  readonly consensus: Consensus;
  readonly sizeBytes: () => number;
  /** Undefined if there is no quota. */
  readonly quotaBytes: number | undefined;
  /** This member's NOSPACE alarm is set already. */
  readonly hasAlarm: () => boolean;
  /** Defined while the volume has no room for a write, whatever the quota says. */
  readonly volumeRefusal?: () => 'NoSpace' | 'RequestTooManyRequests' | undefined;
};

/**
 * Refuses a request that would exceed the quota or the volume before it reaches the log, and raises
 * the alarm that stops writes on all members. The applier checks the quota again, because requests
 * race.
 */
export class SpaceGuard {
  readonly #options: SpaceGuardOptions;
  /** The pending attempt to raise the alarm; never rejects. */
  #raising: Promise<void> | undefined;
  /** The requests waiting for that attempt, which lasts a full timeout if there is no leader. */
  #waiting = 0;
  #waitingCost = 0;

  constructor(options: SpaceGuardOptions) {
    this.#options = options;
  }

  /**
   * Returns undefined if there is room, and throws NoSpace if the alarm is already set. Otherwise
   * it raises the alarm and only then rejects with NoSpace, as etcd does, so that the client finds
   * the alarm set. Throws RequestTooManyRequests if too many requests are waiting for that.
   */
  ensureSpace(cost: number): Promise<never> | undefined {
    const { quotaBytes, sizeBytes, hasAlarm, volumeRefusal } = this.#options;
    const refusal = cost === 0 ? undefined : volumeRefusal?.();
    if (refusal === 'RequestTooManyRequests') throw new EtcdError(refusal);
    const fitsQuota = quotaBytes === undefined || hasSpace(sizeBytes(), cost, quotaBytes);
    if (fitsQuota && refusal === undefined) return undefined;
    if (hasAlarm()) throw new EtcdError('NoSpace');
    this.#enter(cost);
    this.#raising ??= this.#raiseAlarm();
    return this.#raising.then(() => {
      throw new EtcdError('NoSpace');
    });
  }

  /** A request's quota cost approximates the memory that it holds. */
  #enter(cost: number): void {
    checkPendingLimits(waitingBound, this.#waiting, this.#waitingCost, cost);
    this.#waiting += 1;
    this.#waitingCost += cost;
  }

  /** One attempt at a time; a failed one is repeated by the next refused request. */
  async #raiseAlarm(): Promise<void> {
    const { consensus } = this.#options;
    const alarm = {
      action: Action.ACTIVATE,
      memberID: consensus.memberId,
      alarm: AlarmType.NOSPACE,
    };
    await consensus.propose({ alarm }).catch(() => undefined);
    this.#raising = undefined;
    this.#waiting = 0;
    this.#waitingCost = 0;
  }
}
