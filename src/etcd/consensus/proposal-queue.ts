import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Message } from '../../proto/generated/raftpb.ts';
import { HeldProposals } from './held-proposals.ts';
import type { Proposal, Proposals } from './proposals.ts';
import type { Raft } from './raft/raft.ts';

type QueueParts = {
  readonly raft: Raft;
  readonly proposals: Proposals;
  readonly clock: Clock;
  readonly log: Log;
  readonly electionTimeoutMs: number;
};

/** The proposals that no leader has taken yet: this member's, and those that peers forward. */
export class ProposalQueue {
  readonly #parts: QueueParts;
  readonly #held: HeldProposals;
  #queued: Proposal[] = [];
  #retryIsDue = false;

  constructor(parts: QueueParts) {
    this.#parts = parts;
    this.#held = new HeldProposals(parts.electionTimeoutMs);
  }

  add(proposal: Proposal): void {
    this.#queued.push(proposal);
  }

  /** Keeps a peer's proposal that raft has dropped. */
  hold(message: Message): void {
    this.#held.hold(message, this.#parts.clock.monotonicMs());
  }

  /**
   * Queues again the proposals that earlier leaders have lost. All entries of earlier terms than
   * `term` must be applied.
   */
  requeueLost(term: number): void {
    const lost = this.#parts.proposals.takeLost(term);
    if (lost.length === 0) return;
    this.#queued = [...lost, ...this.#queued];
    this.#parts.log.info('proposing requests again that an earlier leader did not commit', {
      requests: lost.length,
    });
  }

  /**
   * Drops the requests whose callers have left, and makes the next `flush` retry the forwarded
   * proposals.
   */
  refresh(): void {
    if (this.#queued.length > 0) this.#queued = this.#stillAwaited();
    this.#retryIsDue = true;
  }

  /** Passes the queue to raft as one batch, if a leader can take it. */
  flush(): void {
    const { raft, proposals, clock } = this.#parts;
    if (this.#retryIsDue) {
      this.#retryIsDue = false;
      this.#held.retry(clock.monotonicMs(), (message) => raft.step(message) === 'accepted');
    }
    // A leader that `--fast-failover` suspects is probably dead, so the proposals wait for the
    // next.
    if (this.#queued.length === 0 || raft.lead === 0n || raft.suspectsLeader) return;
    const batch = this.#stillAwaited();
    this.#queued = [];
    if (batch.length === 0) return;
    if (raft.propose(batch.map(({ bytes }) => bytes)) !== 'accepted') {
      // A transfer is under way. The proposals wait for the next leader until their deadline.
      this.#queued = batch;
      return;
    }
    for (const proposal of batch) {
      proposal.sentInTerm = raft.term;
      proposal.isRepeatable = true;
    }
    if (raft.role === 'leader') proposals.appended(batch, raft.lastIndex);
  }

  #stillAwaited(): Proposal[] {
    return this.#queued.filter(({ isOver }) => !isOver);
  }
}
