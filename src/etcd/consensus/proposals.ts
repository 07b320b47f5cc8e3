import { emptyBytes } from '../../base/bytes.ts';
import { Chain, type Link } from '../../base/chain.ts';
import type { Clock } from '../../base/clock.ts';
import { SlotTable } from '../../base/slot-table.ts';
import { EtcdError } from '../../proto/errors.ts';
import type { InternalRaftRequestInit } from '../../proto/generated/etcdserverpb.ts';
import type { Entry } from '../../proto/generated/raftpb.ts';
import { type RequestKind, requestKindOf } from '../../proto/request-kind.ts';
import { lowHalf } from '../../proto/wire.ts';
import { limits } from '../config/limits.ts';
import type { DecodedRequest, OwnRequest } from '../state/apply/applier.ts';
import type { Client } from '../telemetry/calls/client.ts';
import { type RequestTiming, type TimedProposal, untimed } from '../telemetry/timing/timing.ts';
import type { Caller, Cancelable } from './caller.ts';
import type { Answer } from './consensus.ts';
import { OwnEntries } from './own-entries.ts';
import { SequentialIds } from './sequential-ids.ts';
import { checkPendingLimits, type PendingLimits } from './too-many-requests.ts';

/** A local request on its way through the log, with its waiting caller. */
export class Proposal implements Cancelable, Link<Proposal>, TimedProposal {
  readonly requestId: bigint;
  /** The low bits of `requestId`: a small integer is the fastest lookup key. */
  readonly id: number;
  next: Proposal | undefined;
  previous: Proposal | undefined;
  readonly caller: Caller<Answer>;
  readonly bytes: Uint8Array;
  readonly startedMs: number;
  readonly kind: RequestKind | undefined;
  /** The decoded request, kept while the caller waits so that apply need not decode it again. */
  request: DecodedRequest | undefined;
  /** The term whose leader got the proposal; undefined while it still waits for a leader. */
  sentInTerm: number | undefined;
  /**
   * True if the proposal may go to the next leader when its term ends without an answer. Membership
   * changes and a leader's own decisions may not, because their checks are outdated by then.
   */
  isRepeatable = false;
  /** True once the caller has its outcome. The entry may still be applied later. */
  isOver = false;
  readonly #proposals: Proposals;

  constructor(
    proposals: Proposals,
    requestId: bigint,
    caller: Caller<Answer>,
    bytes: Uint8Array,
    startedMs: number,
    request: DecodedRequest | undefined,
    kind: RequestKind | undefined,
  ) {
    this.#proposals = proposals;
    this.requestId = requestId;
    this.id = lowBits(requestId);
    this.caller = caller;
    this.bytes = bytes;
    this.startedMs = startedMs;
    this.request = request;
    this.kind = kind;
  }

  cancel(): void {
    this.#proposals.fail(this, new EtcdError('Canceled'));
  }
}

export type ProposalsOptions = PendingLimits & {
  readonly memberId: bigint;
  readonly clock: Clock;
  /** etcd's request timeout: 5 s + 2 × election timeout. */
  readonly timeoutMs: number;
  readonly timing?: RequestTiming;
};

/**
 * Callers that wait for their entry. Only the member that proposed an entry waits for it; the entry
 * carries a request id that no other member and no earlier run of this member can have used.
 */
export class Proposals {
  readonly #options: ProposalsOptions;
  readonly #timing: RequestTiming;
  /** In order of registration, so in order of deadline too. */
  readonly #waiting = new Chain<Proposal>();
  readonly #byId = new SlotTable<Proposal>();
  readonly #own: OwnEntries<Proposal>;
  #waitingBytes = 0;
  #applyingId = 0n;
  /** For metrics: callers that got no answer from the log. */
  failedCount = 0;
  readonly #ids: SequentialIds;

  constructor(options: ProposalsOptions) {
    this.#options = options;
    this.#timing = options.timing ?? untimed;
    this.#own = new OwnEntries(options.pendingMax);
    this.#ids = new SequentialIds(options.memberId, options.clock.wallMs());
  }

  get pendingCount(): number {
    return this.#waiting.size;
  }

  get pendingBytes(): number {
    return this.#waitingBytes;
  }

  nextRequestId(): bigint {
    return this.#ids.next();
  }

  isAwaited(requestId: bigint): boolean {
    return this.#find(requestId) !== undefined;
  }

  /**
   * Registers a caller. `asked` is the entry's request, if it has one. Throws
   * RequestTooManyRequests at the limit, rather than building a queue that cannot drain.
   */
  wait(
    requestId: bigint,
    caller: Caller<Answer>,
    asked?: InternalRaftRequestInit,
    bytes: Uint8Array = emptyBytes,
    decoded?: DecodedRequest,
  ): Proposal {
    checkPendingLimits(this.#options, this.#waiting.size, this.#waitingBytes, bytes.length);
    const startedMs = this.#options.clock.monotonicMs();
    // Only small requests are kept decoded: a large one would double its memory to save little.
    const request = bytes.length <= limits.decodedRequestBytesMax ? decoded : undefined;
    const kind = asked && requestKindOf(asked);
    const proposal = new Proposal(this, requestId, caller, bytes, startedMs, request, kind);
    this.#waiting.add(proposal);
    this.#byId.add(proposal);
    this.#waitingBytes += bytes.length;
    caller.waitsFor(proposal);
    return proposal;
  }

  /** Records proposals that have just become the last entries of this member's log. */
  appended(proposals: readonly Proposal[], lastIndex: number): void {
    this.#own.appended(proposals, lastIndex);
  }

  /** The decoded request of an entry proposed here, if it was kept and its caller still waits. */
  ownRequest(entry: Entry): OwnRequest | undefined {
    const proposal = this.#own.take(entry);
    return proposal?.request === undefined ? undefined : (proposal as OwnRequest);
  }

  answer(requestId: bigint, answer: Answer): void {
    const proposal = this.#find(requestId);
    if (proposal === undefined) return;
    this.#timing.proposalEnded(proposal, true, answer);
    this.#forget(proposal);
    proposal.caller.answered(answer);
  }

  /**
   * Marks a long entry (one that takes several turns of the event loop) as being applied, and
   * returns its client. The caller does not time out from now on, because the entry is committed
   * and its outcome is certain.
   */
  applying(requestId: bigint): Client | undefined {
    this.#applyingId = requestId;
    return this.#find(requestId)?.caller.client;
  }

  /** Ends a proposal that is applied, and returns its caller, who still needs the response. */
  takeCaller(requestId: bigint, revision: number): Caller<Answer> | undefined {
    const proposal = this.#find(requestId);
    if (proposal === undefined) return undefined;
    this.#timing.proposalEnded(proposal, true, { body: emptyBytes, revision });
    this.#forget(proposal);
    return proposal.caller;
  }

  /** Gives the caller the error that raft or apply returned. */
  refuse(requestId: bigint, error: Error): void {
    const proposal = this.#find(requestId);
    if (proposal === undefined) return;
    this.#timing.proposalEnded(proposal, true, undefined);
    this.#forget(proposal);
    proposal.caller.failed(error);
  }

  /** Returns the error for an oversized request, and counts it as a proposal as etcd does. */
  tooLarge(asked: InternalRaftRequestInit): EtcdError {
    const startedMs = this.#timing.nowMs();
    const kind = requestKindOf(asked);
    this.#timing.proposalEnded({ kind, startedMs, bytes: emptyBytes }, true, undefined);
    return new EtcdError('RequestTooLarge');
  }

  /** Fails a proposal that got no answer from the log. */
  fail(proposal: Proposal, error: Error): void {
    if (proposal.isOver) return;
    this.failedCount += 1;
    this.#timing.proposalEnded(proposal, proposal.sentInTerm !== undefined, undefined);
    this.#forget(proposal);
    proposal.caller.failed(error);
  }

  /**
   * Fails timed-out proposals. `leaderSinceMs` selects etcd's error for a failed or a slow leader.
   */
  expire(leaderSinceMs: number, electionTimeoutMs: number): number {
    const now = this.#options.clock.monotonicMs();
    let expired = 0;
    for (;;) {
      const { first } = this.#waiting;
      const proposal = first?.requestId === this.#applyingId ? first.next : first;
      if (proposal === undefined || proposal.startedMs + this.#options.timeoutMs > now) break;
      const startedBefore = leaderSinceMs - proposal.startedMs;
      const leaderFailed = startedBefore > 0 && startedBefore < 2 * electionTimeoutMs;
      const name = leaderFailed ? 'TimeoutDueToLeaderFail' : 'Timeout';
      this.fail(proposal, new EtcdError(name));
      expired += 1;
    }
    return expired;
  }

  /** Records that a proposal is applied although its caller still waits. */
  appliedWithoutAnswer(requestId: bigint): void {
    const proposal = this.#find(requestId);
    if (proposal !== undefined) proposal.isRepeatable = false;
  }

  /**
   * A snapshot does not show which requests it includes. Any proposal that was sent may be in it,
   * so none of them may be repeated.
   */
  snapshotReceived(): void {
    for (const proposal of this.#waiting.all()) proposal.isRepeatable = false;
  }

  /**
   * Called when an entry of `term` is applied. A proposal can enter the log only in the term in
   * which it was sent. So a proposal of an earlier term that has not been applied by now never will
   * be. Returns the lost proposals that may be repeated, and fails the others.
   */
  takeLost(term: number): readonly Proposal[] {
    const lost: Proposal[] = [];
    for (const proposal of this.#waiting.all()) {
      if (proposal.sentInTerm === undefined || proposal.sentInTerm >= term) continue;
      if (proposal.isRepeatable) {
        proposal.sentInTerm = undefined;
        lost.push(proposal);
      } else {
        this.fail(proposal, new EtcdError('TimeoutDueToLeaderFail'));
      }
    }
    return lost;
  }

  /**
   * Fails all waiting proposals. Clients retry when they get `refusal`, so only the proposals that
   * were never sent to a leader get it. The others may still be committed, and get a timeout.
   */
  refuseAll(refusal: Error): void {
    for (const proposal of this.#waiting.all()) {
      if (proposal.sentInTerm === undefined) this.fail(proposal, refusal);
      else this.fail(proposal, new EtcdError('Timeout'));
    }
  }

  failAll(error: Error): void {
    for (const proposal of this.#waiting.all()) this.fail(proposal, error);
  }

  #find(requestId: bigint): Proposal | undefined {
    const proposal = this.#byId.get(lowBits(requestId));
    return proposal?.requestId === requestId ? proposal : undefined;
  }

  #forget(proposal: Proposal): void {
    proposal.isOver = true;
    proposal.request = undefined;
    this.#waiting.delete(proposal);
    this.#byId.delete(proposal.id);
    this.#waitingBytes -= proposal.bytes.length;
  }
}

/** Ids are sequential, so the low bits are unique among pending proposals. */
function lowBits(requestId: bigint): number {
  return lowHalf(requestId) & 0x3fff_ffff;
}
