import type { Log } from '../../base/log.ts';
import { type Message, MessageType } from '../proto/generated/raftpb.ts';
import { formatId } from '../proto/ids.ts';
import { isFromLeader, isVoteType } from '../raft/message.ts';
import type { Raft } from '../raft/raft.ts';
import type { Outage } from './consensus.ts';

type StallParts = {
  readonly memberId: bigint;
  readonly raft: Raft;
  readonly machine: { readonly appliedIndex: number; readonly slices?: number };
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly log: Log;
};

/** What a leader has seen of another voter's log. */
type FollowerLog = { readonly match: number; readonly stallMs: number; hasAnswered: boolean };

/** In election timeouts. Every follower of a dead leader has asked for votes by then. */
const OUTAGE_ELECTIONS = 2;
/** An election that peers take part in also gets the time for a split vote. */
const VOTING_ELECTIONS = 5;
/** A log or a quorum may stall for this share of the time before it counts as slow. */
const USUAL_STALL_SHARE = 0.05;
/** A saturated disk's next stall, as after a compaction, can be longer than all earlier ones. */
const STALL_FACTOR = 4;

/**
 * Notices when this member makes no progress, and makes a leader hand over if the others do.
 * Heartbeats do not wait for the disk, so no follower would campaign against such a leader.
 *
 * All times are counted in ticks, so that a pause of the whole process does not count.
 */
export class StallDetector {
  readonly #parts: StallParts;
  #progress = 0;
  #lastIndex = 0;
  /** The highest commit index that a leader has named. Raft's own stops at the end of its log. */
  #heardCommit = 0;
  /** How long entries have waited without any being applied. */
  #waitingMs = 0;
  /** The part of that time in which a quorum had committed some of them. */
  #behindMs = 0;
  /**
   * How long commits, or the log of each follower, have recently stalled beyond the usual. This
   * member's log then gets more time: where all disks are saturated, no member does better.
   */
  #quorumStallMs = 0;
  #followers = new Map<bigint, FollowerLog>();
  /** How long no leader was heard or, on the leader, no quorum. */
  #leaderlessMs = 0;
  #isVoting = false;
  /** The attempts to hand over in this stall. */
  #transfers = 0;

  constructor(parts: StallParts) {
    this.#parts = parts;
  }

  /** True if entries are not being applied, for whatever reason. */
  get isStalled(): boolean {
    return this.#waitingMs >= this.#parts.electionTimeoutMs / 2;
  }

  get expectsLeader(): boolean {
    return this.#leaderlessMs < this.#parts.electionTimeoutMs / 2;
  }

  /** A stall of all logs, or of the only voter, is no outage: no other member would do better. */
  get outage(): Outage | undefined {
    const { raft, electionTimeoutMs } = this.#parts;
    const elections = this.#isVoting ? VOTING_ELECTIONS : OUTAGE_ELECTIONS;
    if (this.#leaderlessMs >= elections * electionTimeoutMs) return 'it has no leader';
    if (this.#behindMs < this.#patienceMs(OUTAGE_ELECTIONS)) return undefined;
    if (raft.confState().voters.length === 1) return undefined;
    return this.#awaitsLog() ? 'its log does not sync' : 'it applies no entries';
  }

  /** Called after raft has stepped the message. */
  heard({ type, from, commit }: Message): void {
    if (isVoteType(type)) this.#isVoting = true;
    const follower = this.#followers.get(from);
    if (follower !== undefined) follower.hasAnswered = true;
    if (from !== this.#parts.raft.lead || !isFromLeader(type)) return;
    this.leaderHeard();
    if (type === MessageType.MsgApp) this.#heardCommit = Math.max(this.#heardCommit, commit);
  }

  /** Also called when this member is elected, and when a quorum has answered it. */
  leaderHeard(): void {
    this.#leaderlessMs = 0;
    this.#isVoting = false;
  }

  tick(): void {
    const { raft, machine, heartbeatMs } = this.#parts;
    const { appliedIndex, slices = 0 } = machine;
    const isStill = appliedIndex + slices === this.#progress;
    const isBehind = Math.max(raft.commitIndex, this.#heardCommit) > appliedIndex;
    const awaitsQuorum = isStill && !isBehind && this.#lastIndex > appliedIndex && raft.lead !== 0n;
    this.#quorumStallMs = this.#stallAfterTick(this.#quorumStallMs, awaitsQuorum);
    if (raft.role === 'leader') this.#watchFollowers();
    else this.#followers.clear();
    this.#progress = appliedIndex + slices;
    this.#lastIndex = raft.lastIndex;
    this.#leaderlessMs += heartbeatMs;
    this.#waitingMs = isStill && raft.lastIndex > appliedIndex ? this.#waitingMs + heartbeatMs : 0;
    this.#behindMs = isStill && isBehind ? this.#behindMs + heartbeatMs : 0;
    if (this.#behindMs === 0) this.#transfers = 0;
    else if (raft.role === 'leader') this.#handOverIfDue();
  }

  #stallAfterTick(stallMs: number, isStalled: boolean): number {
    const { heartbeatMs, requestTimeoutMs } = this.#parts;
    const changeMs = heartbeatMs * (Number(isStalled) - USUAL_STALL_SHARE);
    return Math.min(Math.max(0, stallMs + changeMs), requestTimeoutMs);
  }

  /** Disks that stall in turns delay no commit. A silent follower shows nothing about its disk. */
  #watchFollowers(): void {
    const { raft, memberId } = this.#parts;
    const followers = new Map<bigint, FollowerLog>();
    let leastMs: number | undefined;
    for (const id of raft.confState().voters) {
      if (id === memberId) continue;
      const before = this.#followers.get(id);
      const match = raft.progressOf(id)?.match ?? 0;
      const isStalled = match === before?.match && before.hasAnswered && match < this.#lastIndex;
      const stallMs = this.#stallAfterTick(before?.stallMs ?? 0, isStalled);
      followers.set(id, { match, stallMs, hasAnswered: false });
      leastMs = Math.min(leastMs ?? stallMs, stallMs);
    }
    this.#followers = followers;
    this.#quorumStallMs = Math.max(this.#quorumStallMs, leastMs ?? 0);
  }

  /** Only entries that are on this member's own disk are applied. */
  #awaitsLog(): boolean {
    const { raft, machine } = this.#parts;
    return raft.stableIndex === machine.appliedIndex && raft.lastIndex > raft.stableIndex;
  }

  /**
   * If the log stalls, a quorum of the others has synced what this member has not. If the store
   * stalls, theirs may be as busy, so it gets longer.
   */
  #patienceMs(elections: number): number {
    const { electionTimeoutMs, requestTimeoutMs } = this.#parts;
    if (!this.#awaitsLog()) return requestTimeoutMs;
    return Math.min(
      elections * electionTimeoutMs + STALL_FACTOR * this.#quorumStallMs,
      requestTimeoutMs,
    );
  }

  /**
   * A transfer holds all writes for up to an election timeout, so attempts leave a gap. They take
   * turns, because a voter may decline.
   */
  #handOverIfDue(): void {
    const { raft, machine, memberId, electionTimeoutMs, log } = this.#parts;
    if (this.#behindMs < this.#patienceMs(1) + 2 * this.#transfers * electionTimeoutMs) return;
    const matchOf = (id: bigint): number => raft.progressOf(id)?.match ?? 0;
    const ahead = raft
      .confState()
      .voters.filter((id) => id !== memberId && matchOf(id) >= raft.commitIndex);
    const target = ahead[this.#transfers % ahead.length];
    if (target === undefined) return;
    this.#transfers += 1;
    log.warn('applying entries has stalled; transferring leadership', {
      'waiting-for': this.#awaitsLog() ? 'log' : 'store',
      'applied-index': machine.appliedIndex,
      to: formatId(target),
    });
    raft.transferLeader(target);
  }
}
