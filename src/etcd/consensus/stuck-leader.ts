import type { Log } from '../../base/log.ts';
import type { Member } from '../membership/member.ts';
import { formatId } from '../proto/ids.ts';
import type { Raft } from '../raft/raft.ts';

type StuckParts = {
  readonly memberId: bigint;
  readonly raft: Pick<Raft, 'role' | 'commitIndex' | 'progressOf' | 'transferLeader'>;
  readonly machine: { readonly appliedIndex: number; readonly slices?: number };
  readonly owner: { members(): readonly Pick<Member, 'id' | 'isLearner'>[] };
  readonly heartbeatMs: number;
  readonly requestTimeoutMs: number;
  readonly log: Log;
};

/**
 * Transfers leadership when applying committed entries makes no progress for a whole request
 * timeout, for example because the store's disk hangs. Heartbeats continue meanwhile, so no
 * follower would campaign.
 */
export class StuckLeader {
  readonly #parts: StuckParts;
  #progress = 0;
  /** Counted in ticks, so that a pause of the whole process does not count. */
  #stuckMs = 0;

  constructor(parts: StuckParts) {
    this.#parts = parts;
  }

  tick(): void {
    const { raft, machine, owner, memberId, heartbeatMs, requestTimeoutMs, log } = this.#parts;
    const progress = machine.appliedIndex + (machine.slices ?? 0);
    const isDue = raft.role === 'leader' && raft.commitIndex > machine.appliedIndex;
    this.#stuckMs = isDue && progress === this.#progress ? this.#stuckMs + heartbeatMs : 0;
    this.#progress = progress;
    if (this.#stuckMs < requestTimeoutMs) return;
    this.#stuckMs = 0;
    const matchOf = (id: bigint): number => raft.progressOf(id)?.match ?? 0;
    const [best] = owner
      .members()
      .filter(({ id, isLearner }) => id !== memberId && !isLearner)
      .sort((a, b) => matchOf(b.id) - matchOf(a.id));
    if (best === undefined) return;
    log.warn('applying entries has stalled; transferring leadership', {
      'applied-index': machine.appliedIndex,
      to: formatId(best.id),
    });
    raft.transferLeader(best.id);
  }
}
