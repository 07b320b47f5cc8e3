import type { Clock } from '../../base/clock.ts';
import type { Turns } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import { everyShared } from '../../base/shared-timer.ts';
import { StepSize } from '../../base/step-size.ts';
import { EtcdError, type EtcdErrorName, type OutageError } from '../../proto/errors.ts';
import { type InternalRaftRequestInit } from '../../proto/generated/etcdserverpb.ts';
import {
  type ConfChangeInit,
  type Entry,
  type Message,
  MessageType,
} from '../../proto/generated/raftpb.ts';
import { limits } from '../config/limits.ts';
import type { DecodedRequest } from '../state/apply/applier.ts';
import type { Member } from '../state/membership/member.ts';
import type { Wal } from '../storage/wal/wal.ts';
import { type Caller, callAsPromise } from './caller.ts';
import type {
  Answer,
  Consensus,
  ConsensusStatus,
  ForgetLeaderOutcome,
  ForgetLeaderRequest,
} from './consensus.ts';
import { encodeAnonymous, encodeEntry } from './entry-encoding.ts';
import { HandOver } from './hand-over.ts';
import { LateMessages } from './late-messages.ts';
import { LeaderFailureDetector } from './leader-failure-detector.ts';
import { LeaderLease } from './leader-lease.ts';
import { MemberHealth } from './member-health.ts';
import type { PeerTransport } from './peer/transport.ts';
import { ProposalQueue } from './proposal-queue.ts';
import type { Proposal, Proposals } from './proposals.ts';
import { isFromLeader } from './raft/message.ts';
import type { Raft } from './raft/raft.ts';
import type { AppendWork, Ready, SoftState } from './raft/ready.ts';
import type { ReadIndexOptions } from './read-barrier.ts';
import { ReadIndex } from './read-barrier.ts';
import type { SnapshotExchange } from './snapshot-exchange.ts';
import { exceedsApplyBacklog } from './too-many-requests.ts';

/** What the loop applies committed entries to; `ApplyPipeline` in a member. */
export interface StateMachine {
  readonly appliedIndex: number;
  /** True while the state at `appliedIndex` cannot be read yet. */
  readonly isLoading?: boolean;
  /** Counts the steps (slices) of entries that take several turns of the event loop to apply. */
  readonly slices?: number;
  /** Applies at least the first entry, at once unless it is long; returns the new applied index. */
  apply(entries: readonly Entry[]): number | Promise<number>;
  /** Prefetches what the entries touch; undefined if that is in memory. Never rejects. */
  readAhead(entries: readonly Entry[]): Promise<void> | undefined;
  /** Backpressure: undefined if `apply` may be called now. Rejects if the store has failed. */
  room(): Promise<void> | undefined;
}

/** The loop's owner; `ReplicatedLog` in a member. */
export interface LoopOwner {
  members(): readonly Member[];
  isLearner(): boolean;
  /** Called after the leader or this member's role changed, before the `onChange` listeners. */
  softStateChanged(now: SoftState, before: SoftState | undefined): void;
  /** The disk or the state machine failed, so the member must stop. Called at most once. */
  fail(error: Error): void;
}

type LoopOptions = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly owner: LoopOwner;
  readonly proposals: Proposals;
  readonly raft: Raft;
  readonly wal: Pick<Wal, 'append'>;
  readonly peers: Pick<PeerTransport, 'send'>;
  readonly machine: StateMachine;
  readonly snapshots: Pick<SnapshotExchange, 'send' | 'install' | 'appended' | 'isBacklogFull'>;
  readonly clock: Clock;
  readonly turns: Turns;
  readonly log: Log;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly requestBytesMax: number;
  /** etcd's PriorityRequest feature gate. */
  readonly prefersRevokes: boolean;
  /** Set with `--fast-failover`. */
  readonly fastFailover?: { readonly cpus: number } | undefined;
};

/** etcd retries an unanswered ReadIndex after this time. */
const READ_INDEX_RETRY_MS = 500;

/**
 * Drives raft and decides when its work happens. Everything that arrives in one turn of the event
 * loop (proposals, peer messages, ticks) is stepped into raft. At the end of the turn `#drive`
 * takes raft's output: it sends messages, starts one synced WAL write and applies committed
 * entries. The sync runs off the event loop while the next batch accumulates.
 */
export class ConsensusLoop implements Consensus {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly #options: LoopOptions;
  readonly #readIndex: ReadIndex;
  /** ReadIndex rounds that only confirm the leadership with a quorum, and do not wait for apply. */
  readonly #confirmations: ReadIndex;
  readonly #rounds: readonly ReadIndex[];
  /** For metrics: the number of late ticks while leading. */
  lateHeartbeats = 0;
  refusal: OutageError | undefined;
  readonly health: MemberHealth;
  readonly failureDetector: LeaderFailureDetector | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #queue: ProposalQueue;
  readonly #stopping = new AbortController();
  readonly #slowApply = new StepSize(limits.slowApplyEntries);
  readonly #late: LateMessages;
  #soft: SoftState | undefined;
  #leaderSinceMs = 0;
  #leaderHeardMs: number;
  /** When each follower last answered this leader. */
  readonly #answeredMs = new Map<bigint, number>();
  readonly #leaderLease: LeaderLease;
  /** Cached, because every request reads it and only `#drive` changes the membership. */
  #isLearner: boolean | undefined;
  #driveScheduled = false;
  #driving = false;
  #awaitsRoom = false;
  #appending: Promise<void> | undefined;
  /**
   * Resolves when the latest long entry is applied. The state must not be replaced or closed before
   * that.
   */
  #applying: Promise<unknown> | undefined;
  readonly #handOver: HandOver;
  #stopTicks: (() => void) | undefined;
  #stopped = false;
  #refusing = false;
  #ended: Promise<void> | undefined;

  constructor(options: LoopOptions) {
    this.#options = options;
    this.memberId = options.memberId;
    this.clusterId = options.clusterId;
    const nowMs = options.clock.monotonicMs();
    this.#leaderHeardMs = nowMs;
    this.#leaderLease = new LeaderLease(nowMs, options.heartbeatMs, options.electionTimeoutMs);
    this.health = new MemberHealth(options);
    this.#handOver = new HandOver(options, this.health);
    this.#queue = new ProposalQueue(options);
    this.#late = new LateMessages(options.raft, options.clock, (input) => this.#handIn(input));
    this.failureDetector =
      options.fastFailover &&
      new LeaderFailureDetector({
        ...options,
        ...options.fastFailover,
        handIn: (input) => this.#handIn(input),
        stopping: this.#stopping.signal,
      });
    const asking: ReadIndexOptions = {
      clock: options.clock,
      timeoutMs: options.requestTimeoutMs,
      retryMs: READ_INDEX_RETRY_MS,
      nextRequestId: () => options.proposals.nextRequestId(),
      ask: (requestId) => {
        options.raft.readIndex(requestId);
      },
    };
    this.#readIndex = new ReadIndex(asking);
    this.#confirmations = new ReadIndex(asking);
    this.#rounds = [this.#readIndex, this.#confirmations];
  }

  start(): void {
    const { clock, heartbeatMs } = this.#options;
    this.#stopTicks = everyShared(clock, heartbeatMs, () => this.#tick(), { isExact: true });
    this.#schedule();
  }

  /** Stops ticking and fails all waiting callers. Resolves when the last WAL write has finished. */
  stop(): Promise<void> {
    this.#ended ??= this.#end();
    return this.#ended;
  }

  async #end(): Promise<void> {
    this.#stopped = true;
    this.#stopTicks?.();
    this.#late.stop();
    this.#stopping.abort();
    this.refuseRequests();
    await this.#appending;
    await this.#applying;
  }

  /**
   * Rejects all requests but keeps running raft. A removed member cannot commit anything, so its
   * clients should move on at once.
   */
  refuseRequests(): void {
    this.#refusing = true;
    this.#options.proposals.failAll(new EtcdError('Stopped'));
    for (const rounds of this.#rounds) rounds.failAll(new EtcdError('Stopped'));
  }

  refuse(refusal: OutageError | undefined): void {
    this.refusal = refusal;
    for (const listener of this.#listeners) listener();
    if (refusal === undefined || this.health.outage?.cause === 'Damaged') return;
    this.#options.proposals.refuseAll(refusal);
    this.#readIndex.failAll(refusal);
  }

  /**
   * Advances raft's clock by `count` ticks at once, if no leader is known; see `Raft.advanceTicks`.
   */
  advanceTicks(count: number): void {
    if (this.#options.raft.lead !== 0n) return;
    this.#handIn(() => this.#options.raft.advanceTicks(count));
  }

  /** Starts an election now, if raft allows it. */
  campaign(): void {
    if (this.#options.raft.lead !== 0n || this.#options.raft.role !== 'follower') return;
    this.#handIn(() => this.#options.raft.campaign());
  }

  /** Handles a message from a peer. */
  step(message: Message): void {
    if (this.#stopped) return;
    if (this.#options.snapshots.isBacklogFull && bringsEntries(message)) return;
    if (message.from === this.#soft?.lead && isFromLeader(message.type)) {
      this.#leaderHeardMs = this.#options.clock.monotonicMs();
    } else if (isFollowersAnswer(message) && this.matchIndexOf(message.from) !== undefined) {
      this.#answeredMs.set(message.from, this.#options.clock.monotonicMs());
    }
    this.#handIn(() => {
      const isTaken = this.#options.raft.step(message) === 'accepted';
      this.failureDetector?.heard(message);
      this.health.heard(message);
      if (!isTaken && message.type === MessageType.MsgProp) this.#queue.hold(message);
    });
  }

  get readCounts(): { readonly slow: number; readonly failed: number } {
    return this.#readIndex.counts;
  }

  reportUnreachable(member: bigint): void {
    this.#handIn(() => this.#options.raft.reportUnreachable(member));
  }

  reportSnapshot(member: bigint, ok: boolean): void {
    this.#handIn(() => this.#options.raft.reportSnapshot(member, ok));
  }

  status(): ConsensusStatus {
    const { raft } = this.#options;
    return {
      term: raft.term,
      leader: raft.lead,
      role: raft.role,
      isLearner: this.#options.owner.isLearner(),
      lastIndex: raft.lastIndex,
      lastTerm: raft.lastTerm,
      commitIndex: raft.commitIndex,
      appliedIndex: this.#options.machine.appliedIndex,
      millisSinceLeaderHeard:
        raft.role === 'leader'
          ? 0
          : Math.round(this.#options.clock.monotonicMs() - this.#leaderHeardMs),
    };
  }

  get term(): number {
    return this.#options.raft.term;
  }

  get leader(): bigint {
    return this.#options.raft.lead;
  }

  get isLearner(): boolean {
    this.#isLearner ??= this.#options.owner.isLearner();
    return this.#isLearner;
  }

  get canReadNow(): boolean {
    return !this.#refusing && this.#options.raft.canReadAlone;
  }

  propose(request: InternalRaftRequestInit, signal?: AbortSignal): Promise<Answer> {
    return callAsPromise(signal, (caller) => this.proposeFor(request, caller));
  }

  proposeFor(
    request: InternalRaftRequestInit,
    caller: Caller<Answer>,
    decoded?: DecodedRequest,
  ): void {
    this.#assertAccepting(request);
    this.#enqueue(request, caller, decoded);
  }

  /**
   * Like `propose`, but works while clients are refused. The member uses it to clean up after them.
   */
  proposeOwn(request: InternalRaftRequestInit): Promise<Answer> {
    if (this.#refusing) return Promise.reject(new EtcdError('Stopped'));
    return callAsPromise(undefined, (caller) => this.#enqueue(request, caller));
  }

  #enqueue(request: InternalRaftRequestInit, caller: Caller<Answer>, decoded?: DecodedRequest) {
    const requestId = this.#options.proposals.nextRequestId();
    const bytes = decoded ? encodeAnonymous(decoded, requestId) : encodeEntry(request, requestId);
    const { proposals, requestBytesMax } = this.#options;
    // A replica (a copy of another cluster) replays any revision that the transport can carry.
    if (bytes.length > requestBytesMax && !request.replay) throw proposals.tooLarge(request);
    this.#queue.add(proposals.wait(requestId, caller, request, bytes, decoded));
    this.#schedule();
  }

  /**
   * As `propose`, but only while this member leads: never forwarded, so a leader that was paused
   * and deposed cannot push old decisions (lease revokes) into its successor's log.
   */
  proposeAsLeader(request: InternalRaftRequestInit, term: number): Promise<Answer> {
    if (this.#refusing) return Promise.reject(new EtcdError('Stopped'));
    // Ask raft, not the cached soft state: a message in this turn may have deposed this leader.
    const { raft } = this.#options;
    if (raft.role !== 'leader' || raft.term !== term) {
      return Promise.reject(new EtcdError('NotLeader'));
    }
    const requestId = this.#options.proposals.nextRequestId();
    const bytes = encodeEntry(request, requestId);
    return callAsPromise(undefined, (caller) => {
      const proposal = this.#options.proposals.wait(requestId, caller, request);
      const isAccepted = this.#options.raft.propose([bytes]) === 'accepted';
      this.#handedIn(proposal, isAccepted, 'NotLeader');
    });
  }

  async proposeConfChange(
    change: ConfChangeInit,
    signal?: AbortSignal,
  ): Promise<readonly Member[]> {
    this.#assertAccepting();
    await callAsPromise<Answer>(signal, (caller) => {
      const requestId = this.#options.proposals.nextRequestId();
      const proposal = this.#options.proposals.wait(requestId, caller);
      const result = this.#options.raft.proposeConfChange({ ...change, id: requestId });
      this.#handedIn(proposal, result === 'accepted', 'NoLeader');
    });
    return this.#options.owner.members();
  }

  #handedIn(proposal: Proposal, isAccepted: boolean, refusal: EtcdErrorName): void {
    if (isAccepted) proposal.sentInTerm = this.#options.raft.term;
    else this.#options.proposals.refuse(proposal.requestId, new EtcdError(refusal));
    this.#schedule();
  }

  readBarrier(signal?: AbortSignal): Promise<void> {
    return callAsPromise(signal, (caller) => this.readBarrierFor(caller));
  }

  readBarrierFor(caller: Caller<void>): void {
    if (this.refusal !== undefined) throw this.refusal;
    this.#join(this.#readIndex, caller);
  }

  #join(rounds: ReadIndex, caller: Caller<void>): void {
    if (this.#refusing) throw new EtcdError('Stopped');
    rounds.join(caller);
    this.#schedule();
  }

  async transferLeadership(target: bigint, signal?: AbortSignal): Promise<void> {
    if (this.#options.raft.role !== 'leader') throw new EtcdError('NotLeader');
    this.#options.raft.transferLeader(target);
    this.#schedule();
    const deadlineMs = this.#options.clock.monotonicMs() + this.#options.requestTimeoutMs;
    while (this.#soft?.lead !== target) {
      const late = this.#options.clock.monotonicMs() > deadlineMs;
      if (late || signal?.aborted === true || this.#stopped) {
        throw new EtcdError('TimeoutLeaderTransfer');
      }
      await this.#waitForChange(this.#options.heartbeatMs);
    }
  }

  /** Resolves at the next change of leader or role, or after `timeoutMs`. */
  #waitForChange(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        stopListening();
        timer.abort();
        resolve();
      };
      const timer = new AbortController();
      const stopListening = this.onChange(done);
      this.#options.clock.after(timeoutMs, timer.signal).then(done, () => undefined);
    });
  }

  forgetLeader(request: ForgetLeaderRequest): ForgetLeaderOutcome {
    const { role, lead, term } = this.#options.raft;
    if (role === 'leader') return { did: 'is-leader', campaigning: false };
    const follows = lead !== 0n;
    if (term !== request.term || (follows && lead !== request.leaderId)) {
      return { did: 'no-longer-so', campaigning: false };
    }
    // The candidate that the caller has chosen may have a shorter log by now, and lose. This member
    // therefore suspects the leader, so that it can stand for election itself in that case.
    if (this.failureDetector !== undefined) this.#options.raft.suspectLeader();
    if (follows) this.#options.raft.forgetLeader();
    // Raft refuses to campaign on a learner, and while a conf change is committed but not applied.
    if (request.campaign) this.#options.raft.campaign();
    const campaigning = request.campaign && this.#options.raft.role !== 'follower';
    this.#drive();
    return { did: follows ? 'forgotten' : 'already-leaderless', campaigning };
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  hasLeaderLease(nowMs: number): boolean {
    return this.#options.raft.role === 'leader' && this.#leaderLease.isValid(nowMs);
  }

  async ensureLeadership(signal?: AbortSignal): Promise<boolean> {
    if (this.#options.raft.role !== 'leader') return false;
    const askedMs = this.#options.clock.monotonicMs();
    if (this.hasLeaderLease(askedMs)) return true;
    try {
      // This round does not wait for apply. A lease renewal must not wait behind a long entry,
      // which can take longer than the lease's TTL.
      await callAsPromise<void>(signal, (caller) => this.#join(this.#confirmations, caller));
    } catch {
      return false;
    }
    this.#leaderLease.confirmed(askedMs);
    return this.#options.raft.role === 'leader';
  }

  matchIndexOf(member: bigint): number | undefined {
    return this.#options.raft.progressOf(member)?.match;
  }

  missedPeers(ms: number): readonly bigint[] {
    const { raft, clock } = this.#options;
    const sinceMs = clock.monotonicMs() - ms;
    if (raft.lead === 0n || this.#leaderHeardMs > sinceMs) return [];
    if (raft.role !== 'leader') return [raft.lead];
    const { voters, learners } = raft.confState();
    const isHeard = (id: bigint) => (this.#answeredMs.get(id) ?? sinceMs) > sinceMs;
    return [...voters, ...learners].filter((id) => id !== this.memberId && !isHeard(id));
  }

  /**
   * Called when a term's first entry is applied. Proposals and reads that were sent to an earlier
   * leader and are still unanswered are lost by then, so they are sent again.
   */
  leaderEntryApplied(term: number): void {
    for (const rounds of this.#rounds) rounds.askAgain();
    this.#queue.requeueLost(term);
    this.#schedule();
  }

  #assertAccepting(request?: InternalRaftRequestInit): void {
    if (this.#refusing) throw new EtcdError('Stopped');
    if (this.refusal !== undefined) throw this.refusal;
    if (exceedsApplyBacklog(this.#options, request)) throw new EtcdError('RequestTooManyRequests');
  }

  #tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const isQuorumHeard = this.#options.raft.takeQuorumHeard();
    if (isQuorumHeard) this.health.leaderHeard();
    const isLate = this.#leaderLease.ticked(nowMs, isQuorumHeard);
    if (isLate && this.#options.raft.role === 'leader') this.lateHeartbeats += 1;
    this.failureDetector?.tick(nowMs);
    for (const rounds of this.#rounds) rounds.tick();
    this.#options.proposals.expire(this.#leaderSinceMs, this.#options.electionTimeoutMs);
    this.#queue.refresh();
    this.#run(() => this.health.tick());
    this.#run(() => this.#handOver.tick());
    this.#run(() => this.#options.raft.tick());
    this.#drive();
  }

  #handIn(input: () => void): void {
    this.#run(input);
    this.#schedule();
  }

  /** Runs an input to raft. A throw means a broken invariant and is fatal. */
  #run(input: () => void): void {
    if (this.#stopped) return;
    try {
      input();
    } catch (error) {
      this.#fail(error);
    }
  }

  #schedule(): void {
    if (this.#driveScheduled || this.#stopped) return;
    this.#driveScheduled = true;
    this.#options.turns.atEndOfTurn(() => {
      this.#driveScheduled = false;
      this.#drive();
    });
  }

  #drive(): void {
    if (this.#stopped) return;
    // A listener has called `#drive` from within `#drive`, so it runs again afterwards.
    if (this.#driving) return this.#schedule();
    this.#driving = true;
    try {
      this.#queue.flush();
      for (const rounds of this.#rounds) rounds.requestBatch();
      const { raft, machine } = this.#options;
      // One bounded batch per turn, so that heartbeats and reads go on while a member catches up.
      let hasApplied = false;
      while (!this.#stopped) {
        const ready = raft.takeReady(!hasApplied && this.#mayApply());
        if (ready === undefined) break;
        this.#perform(ready);
        if (ready.apply !== undefined) hasApplied = true;
      }
      if (machine.isLoading !== true) this.#readIndex.applied(machine.appliedIndex);
      this.#confirmations.applied(Number.POSITIVE_INFINITY);
      const canAsk = this.#readIndex.canAsk || this.#confirmations.canAsk;
      if ((hasApplied && raft.hasEntriesToApply) || canAsk) this.#schedule();
      if (!this.#stopped) this.#late.update();
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#driving = false;
      this.#isLearner = undefined;
    }
  }

  /** Backpressure from the state pauses only applying. Heartbeats and WAL writes continue. */
  #mayApply(): boolean {
    if (this.#awaitsRoom) return false;
    const room = this.#options.machine.room();
    if (room === undefined) return true;
    this.#awaitsRoom = true;
    room
      .then(() => {
        this.#awaitsRoom = false;
        this.#schedule();
      })
      .catch((error: unknown) => this.#fail(error));
    return false;
  }

  #perform(ready: Ready): void {
    // Send and append first, because during an election every write waits for these two steps.
    if (ready.send.length > 0) this.#send(ready.send);
    if (ready.append !== undefined) this.#append(ready.append);
    for (const note of ready.notes) this.#options.log.info(note);
    if (ready.soft !== undefined) this.#softChanged(ready.soft);
    for (const { requestId, index } of ready.reads) {
      for (const rounds of this.#rounds) rounds.confirmed(requestId, index);
    }
    if (ready.apply !== undefined) this.#apply(ready.apply.entries);
  }

  #send(messages: readonly Message[]): void {
    const direct = messages.filter((message) => message.type !== MessageType.MsgSnap);
    if (direct.length > 0) this.#options.peers.send(direct);
    if (direct.length === messages.length) return;
    for (const message of messages) {
      if (message.type === MessageType.MsgSnap) this.#options.snapshots.send(message);
    }
  }

  /**
   * Writes to the WAL. Votes and acknowledgements wait for the sync, so a crash cannot undo them.
   */
  #append(work: AppendWork): void {
    this.#appending = this.#persist(work)
      .then(() => {
        if (this.#stopped) return;
        this.#options.raft.appendDone(work);
        this.#send(work.thenSend);
        this.#drive();
      })
      .catch((error: unknown) => this.#fail(error));
  }

  async #persist(work: AppendWork): Promise<void> {
    if (work.snapshot !== undefined) {
      this.#options.proposals.snapshotReceived();
      await this.#applying;
      await this.#options.snapshots.install(work.snapshot);
    }
    this.#options.snapshots.appended(work.entries);
    if (work.entries.length > 0 || work.hardState !== undefined) {
      await this.#options.wal.append(work.entries, work.hardState, work.mustSync);
    }
  }

  /**
   * Applies committed entries at once. If that would block on the disk, applies a few at a time,
   * each batch after its pages were prefetched, so that heartbeats still go out.
   */
  #apply(entries: readonly Entry[]): void {
    const { machine, clock } = this.#options;
    const batch = entries.slice(0, this.#slowApply.count);
    const loading = machine.readAhead(batch);
    if (loading === undefined) return this.#applyBatch(entries, entries);
    const startMs = clock.monotonicMs();
    this.#resumeApply(loading, entries, () => {
      this.#slowApply.took(batch.length, clock.monotonicMs() - startMs);
      this.#applyBatch(batch, entries);
    });
  }

  /** Applies `batch`, which is the start of `entries`. The state machine may apply only a part. */
  #applyBatch(batch: readonly Entry[], entries: readonly Entry[]): void {
    const index = this.#options.machine.apply(batch);
    if (typeof index === 'number') return this.#applied(index, batch, entries);
    this.#applying = index.catch(() => {});
    this.#resumeApply(index, entries, (last) => this.#applied(last, batch, entries));
  }

  #applied(index: number, batch: readonly Entry[], entries: readonly Entry[]): void {
    const { raft, turns } = this.#options;
    raft.appliedTo(index);
    const count = index - (entries[0] as Entry).index + 1;
    if (count === entries.length) return;
    const rest = entries.slice(count);
    if (count === batch.length) this.#applyRest(rest);
    else this.#resumeApply(turns.yieldToLoop(), rest, () => this.#applyRest(rest));
  }

  /**
   * Waits until the state machine has room, because a few large deletions together could exceed the
   * memory limit.
   */
  #applyRest(entries: readonly Entry[]): void {
    const room = this.#options.machine.room();
    if (room === undefined) this.#apply(entries);
    else this.#resumeApply(room, entries, () => this.#applyRest(entries));
  }

  /** Runs `apply` after `wait`, unless a snapshot has superseded the entries meanwhile. */
  #resumeApply<T>(wait: Promise<T>, entries: readonly Entry[], apply: (value: T) => void): void {
    const resume = (value: T): void => {
      if (this.#options.raft.startsAtNextUnapplied(entries)) apply(value);
    };
    wait.then(
      (value) => this.#handIn(() => resume(value)),
      (error: unknown) => this.#fail(error),
    );
  }

  #softChanged(soft: SoftState): void {
    const before = this.#soft;
    this.#soft = soft;
    if (soft.lead !== before?.lead && soft.lead !== 0n) {
      this.#leaderSinceMs = this.#options.clock.monotonicMs();
      this.#leaderHeardMs = this.#leaderSinceMs;
      this.#answeredMs.clear();
      this.health.leaderHeard();
      this.#leaderLease.elected(this.#leaderSinceMs);
      // etcd fails the waiting reads here; asking the new leader is as safe and spares the retry.
      for (const rounds of this.#rounds) rounds.askAgain();
    }
    this.#options.owner.softStateChanged(soft, before);
    for (const listener of this.#listeners) listener();
    // The next `#drive` passes the waiting proposals, own and forwarded, to the new leader.
    this.#queue.refresh();
    this.#schedule();
  }

  #fail(error: unknown): void {
    if (this.#stopped) return;
    void this.stop();
    this.#options.owner.fail(error instanceof Error ? error : new Error(String(error)));
  }
}

function bringsEntries({ type }: Message): boolean {
  return type === MessageType.MsgApp || type === MessageType.MsgProp;
}

function isFollowersAnswer({ type }: Message): boolean {
  return type === MessageType.MsgHeartbeatResp || type === MessageType.MsgAppResp;
}
