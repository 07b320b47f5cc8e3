import type { Log } from '../../base/log.ts';
import { formatId } from '../../proto/ids.ts';
import type { MemberHealth } from './member-health.ts';
import type { Raft } from './raft/raft.ts';

type HandOverParts = {
  readonly memberId: bigint;
  readonly raft: Raft;
  readonly machine: { readonly appliedIndex: number };
  readonly electionTimeoutMs: number;
  readonly log: Log;
};

/**
 * Makes a leader transfer its leadership when it has fallen behind the quorum. Heartbeats do not
 * wait for the disk, so no follower would campaign against it.
 */
export class HandOver {
  readonly #parts: HandOverParts;
  readonly #health: MemberHealth;
  /** The attempts in this stall. */
  #attempts = 0;

  constructor(parts: HandOverParts, health: MemberHealth) {
    this.#parts = parts;
    this.#health = health;
  }

  /**
   * Called after the health's tick. A transfer holds all writes for up to an election timeout, so
   * attempts leave a gap. They take turns, because a voter may decline.
   */
  tick(): void {
    const { raft, machine, memberId, electionTimeoutMs, log } = this.#parts;
    const { behindMs } = this.#health;
    if (behindMs === 0) this.#attempts = 0;
    if (raft.role !== 'leader') return;
    if (behindMs < this.#health.patienceMs(1) + 2 * this.#attempts * electionTimeoutMs) return;
    const matchOf = (id: bigint): number => raft.progressOf(id)?.match ?? 0;
    const ahead = raft
      .confState()
      .voters.filter((id) => id !== memberId && matchOf(id) >= raft.commitIndex);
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
}
