import { type Message, MessageType } from '../../proto/generated/raftpb.ts';
import type { Health, Outage } from './consensus.ts';
import { isFromLeader, isVoteType } from './raft/message.ts';
import type { Raft } from './raft/raft.ts';

type HealthParts = {
  readonly memberId: bigint;
  readonly raft: Raft;
  readonly machine: { readonly appliedIndex: number; readonly slices?: number };
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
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
 * Says whether this member can serve, why not, and since when. It only reads raft and the applied
 * index, and it says nothing about the other members: they may be no better off. A damaged store is
 * the exception: it fails only some calls, so it is an outage only while another voter serves.
 *
 * All times are counted in ticks, so that a pause of the whole process does not count.
 */
export class MemberHealth implements Health {
  missedCommits = 0;
  /** Whether this member has a finding of damage. `DamageOutage` sets it, and `substitutes`. */
  isDamaged = false;
  /** The voters that serve while this member has a finding. */
  substitutes: readonly bigint[] = [];
  readonly #parts: HealthParts;
  #progress = 0;
  #lastIndex = 0;
  #stableIndex = 0;
  #quorumCommit = 0;
  /** The highest commit index that a leader has named. Raft's own stops at the end of its log. */
  #heardCommit = 0;
  /** How long entries have waited without any being applied. */
  #waitingMs = 0;
  /** The part of that time in which a quorum had committed some of them. */
  #behindMs = 0;
  /** How long entries have waited without any reaching this member's disk. */
  #unsyncedMs = 0;
  /**
   * How long commits, or the log of each follower, have recently stalled beyond the usual. This
   * member's log then gets more time: where all disks are saturated, no member does better.
   */
  #quorumStallMs = 0;
  #followers = new Map<bigint, FollowerLog>();
  /** How long no leader was heard or, on the leader, no quorum. */
  #leaderlessMs = 0;
  #isVoting = false;
  /** Whether the last heartbeat said that the leader has not heard this member for a timeout. */
  #isUnheard = false;
  #unheardMs = 0;
  #substitutedMs = 0;

  constructor(parts: HealthParts) {
    this.#parts = parts;
  }

  get outage(): Outage | undefined {
    const outage = this.#raftOutage;
    if (outage?.blocksReads === true || this.substitutes.length === 0) return outage;
    return { cause: 'Damaged', forMs: this.#substitutedMs, blocksReads: true };
  }

  get #raftOutage(): Outage | undefined {
    const { electionTimeoutMs, requestTimeoutMs } = this.#parts;
    const elections = this.#isVoting ? VOTING_ELECTIONS : OUTAGE_ELECTIONS;
    if (this.#leaderlessMs >= elections * electionTimeoutMs) {
      return { cause: 'NoLeader', forMs: this.#leaderlessMs, blocksReads: true };
    }
    if (this.#unheardMs >= OUTAGE_ELECTIONS * electionTimeoutMs) {
      return { cause: 'Unheard', forMs: this.#unheardMs, blocksReads: true };
    }
    if (this.#behindMs >= this.patienceMs(OUTAGE_ELECTIONS)) {
      const cause = this.awaitsLog ? 'LogStalled' : 'ApplyStalled';
      return { cause, forMs: Math.max(this.#behindMs, this.#waitingMs), blocksReads: true };
    }
    // No quorum is ahead, so this member has all that is committed. Its writes time out.
    if (this.#waitingMs < requestTimeoutMs) return undefined;
    const cause = this.#unsyncedMs >= requestTimeoutMs / 2 ? 'LogStalled' : 'CommitStalled';
    return { cause, forMs: this.#waitingMs, blocksReads: false };
  }

  get isInDoubt(): boolean {
    const longestMs = Math.max(this.#leaderlessMs, this.#unheardMs, this.#behindMs);
    return longestMs >= this.#parts.electionTimeoutMs || this.#raftOutage !== undefined;
  }

  get isStalled(): boolean {
    return this.#waitingMs >= this.#parts.electionTimeoutMs / 2;
  }

  get expectsLeader(): boolean {
    return this.#leaderlessMs < this.#parts.electionTimeoutMs / 2;
  }

  /** How long committed entries have waited without any being applied. */
  get behindMs(): number {
    return this.#behindMs;
  }

  /** Only entries that are on this member's own disk are applied. */
  get awaitsLog(): boolean {
    const { raft, machine } = this.#parts;
    return raft.stableIndex === machine.appliedIndex && raft.lastIndex > raft.stableIndex;
  }

  /**
   * How long this member may be behind. If the log stalls, a quorum of the others has synced what
   * this member has not. If the store stalls, theirs may be as busy, so it gets longer.
   */
  patienceMs(elections: number): number {
    const { electionTimeoutMs, requestTimeoutMs } = this.#parts;
    if (!this.awaitsLog) return requestTimeoutMs;
    return Math.min(
      elections * electionTimeoutMs + STALL_FACTOR * this.#quorumStallMs,
      requestTimeoutMs,
    );
  }

  /** Called after raft has stepped the message. */
  heard({ type, from, commit, reject }: Message): void {
    if (isVoteType(type)) this.#isVoting = true;
    const follower = this.#followers.get(from);
    if (follower !== undefined) follower.hasAnswered = true;
    if (from !== this.#parts.raft.lead || !isFromLeader(type)) return;
    this.leaderHeard();
    if (type === MessageType.MsgHeartbeat) this.#isUnheard = reject;
    if (type === MessageType.MsgApp) this.#heardCommit = Math.max(this.#heardCommit, commit);
  }

  /** Also called when this member is elected, and when a quorum has answered it. */
  leaderHeard(): void {
    this.#leaderlessMs = 0;
    this.#isVoting = false;
  }

  tick(): void {
    const { raft, heartbeatMs, electionTimeoutMs } = this.#parts;
    this.#leaderlessMs += heartbeatMs;
    if (raft.role !== 'follower') this.#isUnheard = false;
    // The leader has waited for one timeout before it says so.
    const unheardMs = Math.max(this.#unheardMs + heartbeatMs, electionTimeoutMs);
    this.#unheardMs = this.#isUnheard ? unheardMs : 0;
    this.#substitutedMs = this.substitutes.length > 0 ? this.#substitutedMs + heartbeatMs : 0;
    this.#watchEntries();
  }

  #watchEntries(): void {
    const { raft, machine, heartbeatMs } = this.#parts;
    const { appliedIndex, slices = 0 } = machine;
    const quorumCommit = Math.max(raft.commitIndex, this.#heardCommit);
    const isStill = appliedIndex + slices === this.#progress;
    const isBehind = quorumCommit > appliedIndex;
    const isUnsynced = raft.stableIndex === this.#stableIndex && raft.lastIndex > raft.stableIndex;
    const awaitsQuorum = isStill && !isBehind && this.#lastIndex > appliedIndex && raft.lead !== 0n;
    this.#quorumStallMs = this.#stallAfterTick(this.#quorumStallMs, awaitsQuorum);
    if (raft.role === 'leader') this.#watchFollowers();
    else this.#followers.clear();
    const isLeftOut = (isStill && this.awaitsLog) || this.#isUnheard;
    if (isLeftOut && quorumCommit > this.#quorumCommit) this.missedCommits += 1;
    this.#quorumCommit = quorumCommit;
    this.#progress = appliedIndex + slices;
    this.#lastIndex = raft.lastIndex;
    this.#stableIndex = raft.stableIndex;
    this.#waitingMs = isStill && raft.lastIndex > appliedIndex ? this.#waitingMs + heartbeatMs : 0;
    this.#behindMs = isStill && isBehind ? this.#behindMs + heartbeatMs : 0;
    this.#unsyncedMs = isUnsynced ? this.#unsyncedMs + heartbeatMs : 0;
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
}
