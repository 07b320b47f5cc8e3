import type { Log } from '../../base/log.ts';
import { formatId } from '../../proto/ids.ts';
import type { MemberHealth } from './member-health.ts';
import type { Raft } from './raft/raft.ts';

type HandOverParts = {
  readonly memberId: bigint;
  readonly raft: Raft;
  readonly machine: { readonly appliedIndex: number };
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly log: Log;
};

/** The gap between a damaged leader's attempts doubles up to this many election timeouts. */
const DAMAGE_GAP_MAX = 16;

/**
 * Makes a leader transfer its leadership when it has fallen behind the quorum, or when its store is
 * damaged, so that it cannot send a snapshot. Such a leader still sends heartbeats, so no follower
 * would campaign by itself.
 */
export class HandOver {
  readonly #parts: HandOverParts;
  readonly #health: MemberHealth;
  /** The number of transfers that were attempted during the current stall. */
  #attempts = 0;
  /**
   * The number of transfers attempted for damage since this member was elected, and the time until
   * the next attempt.
   */
  #damageAttempts = 0;
  #damageGapMs = 0;
  /**
   * Counts the transfers for damage, to choose the next target in rotation. It is not reset with
   * the term, because two damaged members could then choose each other forever.
   */
  #damageTurn = 0;

  constructor(parts: HandOverParts, health: MemberHealth) {
    this.#parts = parts;
    this.#health = health;
  }

  /**
   * Called after `MemberHealth.tick`. A transfer holds up all writes for up to an election timeout,
   * so there is a gap between attempts. Each attempt chooses the next target, because a voter may
   * decline.
   */
  tick(): void {
    const { behindMs, substitutes } = this.#health;
    const { raft, heartbeatMs, electionTimeoutMs } = this.#parts;
    if (behindMs === 0) this.#attempts = 0;
    this.#damageGapMs -= heartbeatMs;
    if (raft.role !== 'leader') {
      this.#damageAttempts = 0;
      // A new leader waits for fresh answers from its peers, because the previous leader may have
      // handed over in order to stop.
      this.#damageGapMs = electionTimeoutMs / 2;
    } else if (substitutes.length > 0) this.#leaveDamaged(substitutes);
    else if (this.#holdsUpQuorum()) this.#leaveDamaged(this.#votersAhead());
    else this.#leaveStalled(behindMs);
  }

  /**
   * True if nothing commits while a voter needs a snapshot, which a damaged leader cannot send. No
   * voter can serve then, so `MemberHealth` lists no substitute (a voter that serves and has found
   * no damage). Yet in a cluster of five, one of the voters may have a sound store.
   */
  #holdsUpQuorum(): boolean {
    const { raft } = this.#parts;
    if (!this.#health.isDamaged || this.#health.outage?.cause !== 'CommitStalled') return false;
    return raft.confState().voters.some((id) => this.#matchOf(id) + 1 < raft.firstIndex);
  }

  /**
   * Transfers the leadership away from a damaged store. A substitute has found no damage, so a
   * working cluster never passes the leadership back and forth.
   */
  #leaveDamaged(candidates: readonly bigint[]): void {
    const { raft, electionTimeoutMs, log } = this.#parts;
    if (this.#damageGapMs > 0 || candidates.length === 0) return;
    const target = candidates[this.#damageTurn++ % candidates.length] as bigint;
    this.#damageAttempts += 1;
    this.#damageGapMs = Math.min(2 ** this.#damageAttempts, DAMAGE_GAP_MAX) * electionTimeoutMs;
    log.warn('the store is damaged; transferring leadership', { to: formatId(target) });
    raft.transferLeader(target);
  }

  #leaveStalled(behindMs: number): void {
    const { raft, machine, electionTimeoutMs, log } = this.#parts;
    if (behindMs < this.#health.patienceMs(1) + 2 * this.#attempts * electionTimeoutMs) return;
    const ahead = this.#votersAhead();
    const target = ahead[this.#attempts % ahead.length];
    if (target === undefined) return;
    this.#attempts += 1;
    log.warn('applying entries has stalled; transferring leadership', {
      'waiting-for': this.#health.awaitsLog ? 'log' : 'store',
      'applied-index': machine.appliedIndex,
      to: formatId(target),
    });
    raft.transferLeader(target);
  }

  /** The other voters that have every committed entry. */
  #votersAhead(): bigint[] {
    const { raft, memberId } = this.#parts;
    const { voters } = raft.confState();
    return voters.filter((id) => id !== memberId && this.#matchOf(id) >= raft.commitIndex);
  }

  #matchOf(id: bigint): number {
    return this.#parts.raft.progressOf(id)?.match ?? 0;
  }
}
