import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { type Message, MessageType } from '../../proto/generated/raftpb.ts';
import { formatId } from '../../proto/ids.ts';
import { isFromLeader } from './raft/message.ts';
import type { Raft } from './raft/raft.ts';
import { SuspicionTimeout } from './suspicion-timeout.ts';

/** `refused`: the leader's streams broke and its port is closed. `silent`: it sends nothing. */
export type SuspicionReason = 'refused' | 'silent';

type FailureDetectorOptions = {
  readonly raft: Raft;
  readonly clock: Clock;
  readonly log: Log;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** This member's CPU limit in cores; infinite without one. */
  readonly cpus: number;
  /** Runs an input to raft, and then the work that follows from it. */
  readonly handIn: (input: () => void) => void;
  readonly stopping: AbortSignal;
};

/** The leader that this member follows in one term, and when it was last heard. */
type Followed = {
  readonly id: bigint;
  readonly term: number;
  heardMs: number;
  heartbeatMs: number | undefined;
  /** The time since `heardMs` in which this member did not run, and so could not hear. */
  stalledMs: number;
  /** The silence after which the leader asks to be suspected, or infinity if it states none. */
  askedMs: number;
  refusedMs: number;
  suspectedOf: SuspicionReason | undefined;
};

/** Checks per heartbeat while the leader is overdue. At other times the ticks are enough. */
const CHECKS_PER_HEARTBEAT = 10;
const OVERDUE_HEARTBEATS = 1.25;

/**
 * Implements `--fast-failover`. It gathers this member's own evidence that the leader is dead. With
 * such evidence the member "suspects" the leader: it tells raft, which may then elect another
 * without waiting for the election timeout.
 *
 * Silence counts as evidence only if the leader's heartbeats state the timeout that it needs. Go
 * etcd sends no heartbeats while it waits for its disk, and only the leader knows its CPU limit.
 */
export class LeaderFailureDetector {
  /** For metrics: the number of suspicions, and of those that were followed by an election. */
  readonly suspected = { refused: 0, silent: 0 };
  readonly forgotten = { refused: 0, silent: 0 };
  readonly #options: FailureDetectorOptions;
  readonly #timeout: SuspicionTimeout;
  #leader: Followed | undefined;
  /** The last leader that was replaced for its silence. */
  #deposed: Followed | undefined;
  #tickMs: number | undefined;
  /** When this member's next tick or check is due. If it runs later, this member has stalled. */
  #dueMs: number;
  #isChecking = false;

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    this.#timeout = new SuspicionTimeout(options.heartbeatMs, options.electionTimeoutMs);
    this.#dueMs = options.clock.monotonicMs() + options.heartbeatMs;
  }

  /** The silence after which the current leader is suspected; infinite if it never is. */
  get suspicionTimeoutMs(): number {
    const askedMs = this.#leader?.askedMs ?? Number.POSITIVE_INFINITY;
    return this.#timeout.grantedMs(askedMs, this.#options.clock.monotonicMs());
  }

  /** Called after raft has stepped the message. */
  heard(message: Message): void {
    const { raft, clock } = this.#options;
    this.#noteElection();
    if (message.from === this.#deposed?.id) this.#learnFromDeposed(this.#deposed);
    const { from: id, term, type } = message;
    if (id !== raft.lead || term !== raft.term || !isFromLeader(type)) return;
    const nowMs = clock.monotonicMs();
    this.#noteStall(nowMs);
    this.#leader ??= followed(id, term, nowMs);
    const leader = this.#leader;
    const silentMs = silenceOf(leader, nowMs);
    // A silence that exceeded the leader's own timeout and led to no election was caused by this
    // member's bad link. It does not count as a pause of the leader.
    const isPause = silentMs > this.#options.heartbeatMs && silentMs < leader.askedMs;
    if (isPause && Number.isFinite(leader.askedMs)) this.#timeout.sawPause(silentMs, nowMs);
    if (type === MessageType.MsgHeartbeat) {
      this.#timeout.sawInterval(nowMs - (leader.heartbeatMs ?? nowMs), nowMs);
      leader.heartbeatMs = nowMs;
      leader.askedMs = message.rejectHint || Number.POSITIVE_INFINITY;
    }
    leader.heardMs = nowMs;
    leader.stalledMs = 0;
    leader.suspectedOf = undefined;
  }

  /** A dial to this peer was refused after its streams broke. */
  refused(id: bigint): void {
    this.#noteElection();
    if (id !== this.#leader?.id) return;
    this.#leader.refusedMs = this.#options.clock.monotonicMs();
    this.#suspect(this.#leader, 'refused');
    void this.#checkWhileOverdue();
  }

  /** Called before raft's tick. */
  tick(nowMs: number): void {
    const { raft, heartbeatMs, cpus } = this.#options;
    this.#noteElection();
    this.#noteStall(nowMs);
    this.#timeout.sawInterval(nowMs - (this.#tickMs ?? nowMs), nowMs);
    this.#tickMs = nowMs;
    raft.askForSuspicionTimeout(this.#timeout.askedMs(cpus, nowMs));
    if (this.#isChecking) return;
    this.#dueMs = nowMs + heartbeatMs;
    if (this.#isOverdue(nowMs)) void this.#checkWhileOverdue();
  }

  /**
   * The silence is measured before a wait and judged after it. Node runs timers before it reads
   * sockets, so after a stall the leader's messages may still lie unread.
   */
  async #checkWhileOverdue(): Promise<void> {
    if (this.#isChecking) return;
    const { clock, heartbeatMs, stopping } = this.#options;
    this.#isChecking = true;
    for (let nowMs = clock.monotonicMs(); this.#isOverdue(nowMs); ) {
      const leader = this.#leader as Followed;
      const { heardMs } = leader;
      const leftMs = this.suspicionTimeoutMs - silenceOf(leader, nowMs);
      const stepMs = heartbeatMs / CHECKS_PER_HEARTBEAT;
      const waitMs = leftMs > 0 ? Math.min(Math.ceil(leftMs), stepMs) : 1;
      this.#dueMs = nowMs + waitMs;
      await clock.after(leader.suspectedOf ? stepMs : waitMs, stopping).catch(() => {});
      if (stopping.aborted) return;
      nowMs = clock.monotonicMs();
      this.#noteStall(nowMs);
      if (leader !== this.#leader || leader.heardMs !== heardMs) continue;
      // The last messages of a dead process may be read after its port has refused a connection.
      if (nowMs - leader.refusedMs < heartbeatMs) this.#suspect(leader, 'refused');
      else if (leftMs <= 0) this.#suspect(leader, 'silent');
    }
    this.#isChecking = false;
    this.#dueMs = (this.#tickMs ?? clock.monotonicMs()) + heartbeatMs;
  }

  #isOverdue(nowMs: number): boolean {
    const { raft, heartbeatMs } = this.#options;
    const leader = this.#leader;
    if (leader?.id !== raft.lead) return false;
    if (nowMs - leader.refusedMs < heartbeatMs) return true;
    const mayBeSuspected = leader.suspectedOf === undefined && Number.isFinite(leader.askedMs);
    return mayBeSuspected && nowMs - leader.heardMs > OVERDUE_HEARTBEATS * heartbeatMs;
  }

  #noteStall(nowMs: number): void {
    if (nowMs <= this.#dueMs) return;
    if (this.#leader !== undefined) this.#leader.stalledMs += nowMs - this.#dueMs;
    this.#dueMs = nowMs;
  }

  #suspect(leader: Followed, reason: SuspicionReason): void {
    const { raft, clock, log, handIn } = this.#options;
    if (leader.suspectedOf !== undefined || leader.id !== raft.lead) return;
    leader.suspectedOf = reason;
    this.suspected[reason] += 1;
    handIn(() => raft.suspectLeader());
    log.warn('suspects that the leader is dead', {
      'leader-id': formatId(leader.id),
      term: leader.term,
      reason,
      'silent-ms': Math.round(clock.monotonicMs() - leader.heardMs),
    });
  }

  #noteElection(): void {
    const leader = this.#leader;
    if (leader === undefined || leader.term === this.#options.raft.term) return;
    this.#leader = undefined;
    const reason = leader.suspectedOf;
    if (reason === undefined) return;
    this.forgotten[reason] += 1;
    this.#deposed = reason === 'silent' ? leader : undefined;
    const fields = { 'leader-id': formatId(leader.id), term: leader.term, reason };
    this.#options.log.warn('forgot the suspected leader: an election has begun', fields);
  }

  /**
   * A deposed leader that is back so soon had only paused. The timeout grows, so that the next such
   * pause causes no election.
   */
  #learnFromDeposed({ heardMs }: Followed): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#timeout.sawPause(nowMs - heardMs, nowMs);
    this.#deposed = undefined;
  }
}

function followed(id: bigint, term: number, nowMs: number): Followed {
  return {
    id,
    term,
    heardMs: nowMs,
    heartbeatMs: undefined,
    stalledMs: 0,
    askedMs: Number.POSITIVE_INFINITY,
    refusedMs: Number.NEGATIVE_INFINITY,
    suspectedOf: undefined,
  };
}

function silenceOf({ heardMs, stalledMs }: Followed, nowMs: number): number {
  return nowMs - heardMs - stalledMs;
}
