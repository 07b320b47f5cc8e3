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

/**
 * Without a leader for this many election timeouts, the member reports an outage, which means that
 * it cannot serve. Every follower of a dead leader has asked for votes by then.
 */
const OUTAGE_ELECTIONS = 2;
/** If peers are taking part in an election, the member waits longer, to allow for a split vote. */
const VOTING_ELECTIONS = 5;
/** A log or a quorum may stall for this fraction of the time before it counts as slow. */
const USUAL_STALL_SHARE = 0.05;
/**
 * The time for which the member may be behind (`patienceMs`) grows by this multiple of the length
 * of recent stalls. On a saturated disk the next stall, for example after a compaction, can be
 * longer than all earlier ones.
 */
const STALL_FACTOR = 4;

/**
 * Says whether this member can serve, why not, and since when. It reads only raft and the applied
 * index, and says nothing about the other members, which may be no better off. A damaged store is
 * the exception. Damage fails only some calls, so it counts as an outage only while another voter
 * can serve.
 *
 * All times are counted in ticks, so that a pause of the whole process does not count.
 */
export class MemberHealth implements Health {
  missedCommits = 0;
  /**
   * Whether this member has found damage in its store. `DamageOutage` sets this and `substitutes`.
   */
  isDamaged = false;
  /** The other voters that can serve while this member's store is damaged. */
  substitutes: readonly bigint[] = [];
  readonly #parts: HealthParts;
  #progress = 0;
  #lastIndex = 0;
  #stableIndex = 0;
  #quorumCommit = 0;
  /**
   * The highest commit index that a leader has sent. Raft's own commit index stops at the end of
   * this member's log.
   */
  #heardCommit = 0;
  /** How long entries have waited without any being applied. */
  #waitingMs = 0;
  /** The part of `#waitingMs` during which a quorum had already committed some of those entries. */
  #behindMs = 0;
  /** How long entries have waited without any reaching this member's disk. */
  #unsyncedMs = 0;
  /**
   * How long commits, or the logs of all followers, have recently stalled beyond
   * `USUAL_STALL_SHARE`. This member's log may then stall for longer before that counts as an
   * outage, because no other member does better if all disks are saturated.
   */
  #quorumStallMs = 0;
  #followers = new Map<bigint, FollowerLog>();
  /** How long no leader was heard or, on the leader, no quorum. */
  #leaderlessMs = 0;
  #isVoting = false;
  /**
   * Whether the last heartbeat said that the leader has not heard this member for an election
   * timeout.
   */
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
    // A quorum has committed nothing more, so this member can serve reads. Only writes time out.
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

  /**
   * True if applying waits for the WAL, because an entry is applied only once it is on this disk.
   */
  get awaitsLog(): boolean {
    const { raft, machine } = this.#parts;
    return raft.stableIndex === machine.appliedIndex && raft.lastIndex > raft.stableIndex;
  }

  /**
   * How long this member may be behind before that counts as a problem. If its log stalls, a quorum
   * of the others has synced what this member has not, so the wait is short. If its store stalls,
   * the other stores may be just as busy, so the wait is longer.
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

  /**
   * Notes a sign of a leader. It is also called when this member is elected, and when a quorum has
   * answered it as the leader.
   */
  leaderHeard(): void {
    this.#leaderlessMs = 0;
    this.#isVoting = false;
  }

  tick(): void {
    const { raft, heartbeatMs, electionTimeoutMs } = this.#parts;
    this.#leaderlessMs += heartbeatMs;
    if (raft.role !== 'follower') this.#isUnheard = false;
    // The leader has already waited for one election timeout before it reports this.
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

  /**
   * Measures the stalls of each follower's log, because disks that stall one after another delay no
   * commit. A follower that does not answer shows nothing about its disk.
   */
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
