import { type Entry, type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import type { RaftConfig } from './config.ts';
import type { RaftLog } from './log/raft-log.ts';
import { buildMessage, isForwardedType, type MessageFields } from './message.ts';
import { Progress } from './progress/progress.ts';
import { Tracker } from './progress/tracker.ts';
import { ReadOnly } from './read-only.ts';
import type { ReadState, Role } from './ready.ts';

/**
 * Log lines kept for the next Ready. Events are rare, so more would mean they are not collected.
 */
const NOTES_MAX = 64;

/** A follower's belief that its leader is dead; see suspicion.ts. */
type Suspicion = {
  ticksLeft: number;
  /** The term that `waitTicks` refers to. A newer one means that an election is under way. */
  term: number;
  /** Ticks until this member may ask for pre-votes again. */
  waitTicks: number;
  /** True if this member, still a follower, has asked for pre-votes and counts the answers. */
  isAsking: boolean;
};

/**
 * One member's raft state and pending output. The role modules modify it; only `Raft` exposes it.
 */
export class Core {
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly tracker = new Tracker();

  term = 0;
  /** The candidate this member voted for in this term, or 0n. */
  vote = 0n;
  /** The term that is on disk. */
  stableTerm = 0;
  /** The end of the last append that this member has accepted from its leader. */
  acceptedIndex = 0;
  /** The leader, or 0n if it is unknown or was forgotten. */
  lead = 0n;
  role: Role = 'follower';

  /** Ticks since the leader was heard or a vote was given (leader: since the last quorum check). */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  electionTimeout = 0;
  ticksSinceLeaderHeard = 0;
  /**
   * True while the state is loading a snapshot. The member votes and accepts entries, but could not
   * serve as a leader. It still campaigns if no other member wins for a while, because its log may
   * be the longest.
   */
  isLoading = false;
  /** A suspicion survives changes of term. It ends when a leader is heard or this member leads. */
  suspicion: Suspicion | undefined;
  /**
   * The silence after which this leader asks its followers to suspect it. It is sent in the
   * otherwise unused `rejectHint` of heartbeats; see `Raft.askForSuspicionTimeout`.
   */
  suspicionTimeoutMs = 0;
  /** The `replicatedIndex` of the leader's last heartbeat; 0 if it does not send one. */
  heardReplicatedIndex = 0;

  /** The target of the current leadership transfer, or 0n. */
  transferee = 0n;
  /** No conf change may be proposed until this index is applied. */
  pendingConfIndex = 0;
  /** Bytes proposed in this leadership and not yet applied. */
  uncommittedBytes = 0;
  /** Followers are told at once when entries up to this index commit; see `tellsCommitAtOnce`. */
  commitToTell = 0;
  /** True if a follower has committed entries, and has not been told that they are committed. */
  hasUnsentCommit = false;
  readOnly: ReadOnly;
  /** A read was accepted: the next flush sends heartbeats with its number. */
  readsWaiting = false;

  /** Messages that may be sent at once. */
  send: Message[] = [];
  /** Messages to send once everything now unstable is on disk. */
  sendAfterAppend: Message[] = [];
  /** The entries sent to the previous follower in the current flush. */
  sharedEntries: readonly Entry[] = [];
  reads: ReadState[] = [];
  notes: string[] = [];

  constructor(config: RaftConfig, log: RaftLog) {
    this.config = config;
    this.log = log;
    this.readOnly = new ReadOnly(config.maxPendingReads);
  }

  get id(): bigint {
    return this.config.id;
  }

  /** A learner, a removed member and one that is installing a snapshot do not campaign. */
  get isPromotable(): boolean {
    return this.tracker.isVoter(this.id) && this.log.pendingSnapshot === undefined;
  }

  get hasCommittedInTerm(): boolean {
    return this.log.termAt(this.log.committed) === this.term;
  }

  /**
   * True while this member hears a leader: it then ignores candidates, so that a member that was
   * cut off cannot disturb the others (dissertation section 4.2.3).
   */
  get isInLease(): boolean {
    return (
      this.config.checkQuorum &&
      this.lead !== 0n &&
      this.suspicion === undefined &&
      this.electionElapsed < this.config.electionTicks
    );
  }

  emit(fields: MessageFields): void {
    const term = isForwardedType(fields.type) && fields.type !== TRANSFER ? 0 : this.term;
    this.send.push(buildMessage(fields, this.id, term));
  }

  /**
   * Queues a vote or acknowledgement until the state behind it is durable. Acknowledgements to the
   * same leader are merged into the last one, which implies the others.
   */
  emitAfterAppend(fields: MessageFields): void {
    const m = buildMessage(fields, this.id, this.term);
    const queue = this.sendAfterAppend;
    const last = queue[queue.length - 1];
    if (
      last?.type === MessageType.MsgAppResp &&
      m.type === MessageType.MsgAppResp &&
      last.to === m.to &&
      last.term === m.term &&
      last.index <= m.index
    ) {
      queue[queue.length - 1] = m;
    } else {
      queue.push(m);
    }
  }

  note(text: string): void {
    if (this.notes.length < NOTES_MAX) this.notes.push(text);
  }

  /** Resets the volatile state on every change of role or term. */
  reset(term: number): void {
    if (this.term !== term) {
      this.term = term;
      this.vote = 0n;
    }
    this.lead = 0n;
    this.acceptedIndex = 0;
    this.heardReplicatedIndex = 0;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.electionTimeout =
      this.config.electionTicks + this.config.random.below(this.config.electionTicks);
    this.transferee = 0n;
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.commitToTell = 0;
    this.hasUnsentCommit = false;
    this.readOnly = new ReadOnly(this.config.maxPendingReads);
    this.readsWaiting = false;
    if (this.suspicion !== undefined) this.suspicion.isAsking = false;
    this.tracker.resetVotes();
    for (const [id, progress] of this.tracker.progress) {
      this.tracker.progress.set(id, this.#freshProgress(id, progress.isLearner));
    }
  }

  /** The leader's own entries count from the moment they are on its own disk. */
  #freshProgress(id: bigint, isLearner: boolean): Progress {
    return new Progress({
      match: id === this.id ? this.log.stableIndex : 0,
      next: this.log.lastIndex + 1,
      isLearner,
      recentActive: false,
      limits: this.config,
    });
  }
}

const TRANSFER = MessageType.MsgTransferLeader;

/** Ids in etcd's log lines are hexadecimal. */
export function idText(id: bigint): string {
  return id.toString(16);
}
