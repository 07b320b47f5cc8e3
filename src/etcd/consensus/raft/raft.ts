import { assert } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import {
  type ConfChange,
  type ConfChangeInit,
  type ConfState,
  type Entry,
  EntryType,
  encodeConfChange,
  type HardState,
  type Message,
  MessageType,
  type Snapshot,
} from '../../../proto/generated/raftpb.ts';
import { applyConfChange } from './conf-change.ts';
import { confStateOf, restoreConfState } from './conf-state.ts';
import { assertConfig, type RaftConfig, type RestoredState } from './config.ts';
import { Core } from './core.ts';
import { countVote, startElection } from './election.ts';
import { forgetLeader, tickElection } from './follower.ts';
import { ownEntriesStable, reportSnapshot, reportUnreachable, tickLeader } from './leader.ts';
import { RaftLog } from './log/raft-log.ts';
import { buildMessage } from './message.ts';
import { releaseBytes } from './proposals.ts';
import type { AppendWork, Ready, StepResult } from './ready.ts';
import { ReadyBuilder } from './ready-builder.ts';
import { broadcastAppends, replicatedIndexOf, sentIndexOf } from './replication.ts';
import { snapshotInstalled } from './restore.ts';
import { becomeFollower } from './roles.ts';
import { type ProgressStatus, progressStatus, type RaftStatus, raftStatus } from './status.ts';
import { step, stepRemote } from './step.ts';
import { suspectLeader } from './suspicion.ts';

/**
 * One member of a raft cluster as a pure state machine, compatible on the wire with etcd's. It does
 * no I/O and has no clock: `tick` is time, `step` is the network, and all the work for the caller
 * comes out of `takeReady`.
 *
 * In each turn, the caller passes in the ticks, messages and proposals that have arrived, and then
 * calls `takeReady` until it returns undefined. For each `Ready`, the caller:
 *
 * - sends `send` at once;
 * - writes `append`, and after the sync calls `appendDone` and sends `append.thenSend`;
 * - applies `apply`, with `applyConfChange` for conf changes, and then calls `appliedTo`.
 */
export class Raft {
  readonly #core: Core;
  readonly #ready: ReadyBuilder;

  constructor(config: RaftConfig, restored: RestoredState) {
    assertConfig(config);
    const { hardState, appliedIndex } = restored;
    const log = new RaftLog({
      snapshotIndex: restored.snapshotIndex,
      snapshotTerm: restored.snapshotTerm,
      entries: restored.entries,
      // What was applied was committed, even if the commit index did not reach the disk.
      committed: Math.max(hardState.commit, appliedIndex),
      applied: appliedIndex,
    });
    this.#core = new Core(config, log);
    const { tracker } = this.#core;
    restoreConfState(tracker, restored.confState, log.lastIndex, config);
    becomeFollower(this.#core, hardState.term, 0n);
    this.#core.vote = hardState.vote;
    this.#core.stableTerm = hardState.term;
    this.#ready = new ReadyBuilder(this.#core, hardState);
  }

  tick(): void {
    this.#ready.ticked();
    if (this.#core.role === 'leader') tickLeader(this.#core);
    else tickElection(this.#core);
  }

  /**
   * Lets `count` ticks pass at once. A starting member uses this to shorten its wait for a leader
   * that may not exist (etcd's initial-election-tick-advance).
   */
  advanceTicks(count: number): void {
    for (let i = 0; i < count; i += 1) this.tick();
  }

  /** Handles a message from another member. Stale and invalid messages are ignored. */
  step(m: Message): StepResult {
    return stepRemote(this.#core, m);
  }

  /**
   * A follower forwards the proposals to the leader, so `accepted` does not mean that they will
   * commit. They enter the log in the current term or never, because their message names that term,
   * and every raft, including etcd's, ignores a message from an earlier term.
   */
  propose(data: readonly Uint8Array[]): StepResult {
    const { role, term, log } = this.#core;
    const isLeader = role === 'leader';
    const entries: Entry[] = [];
    for (const bytes of data) {
      // A leader creates its entries with their final term and index; see appendAsLeader.
      const index = isLeader ? log.lastIndex + entries.length + 1 : 0;
      const entry = { type: EntryType.EntryNormal, term: isLeader ? term : 0, index, data: bytes };
      entries.push(entry);
    }
    return this.#propose(entries);
  }

  /**
   * If an earlier conf change is not applied yet, this one is accepted but becomes an empty entry.
   */
  proposeConfChange(change: ConfChangeInit): StepResult {
    const type = EntryType.EntryConfChange;
    return this.#propose([{ type, term: 0, index: 0, data: encodeConfChange(change) }]);
  }

  /**
   * Asks for an index that is safe to read at. The answer appears in `Ready.reads` under this id.
   * It may never come, and the caller then asks again with a new id. Ids must not be reused.
   */
  readIndex(requestId: Uint8Array): StepResult {
    const request = { type: EntryType.EntryNormal, term: 0, index: 0, data: requestId };
    const { id, term } = this.#core;
    const fields = { type: MessageType.MsgReadIndex, to: id, entries: [request], logTerm: term };
    return step(this.#core, buildMessage(fields, id, 0));
  }

  /** Stands for election now, unless this member leads, does not vote, or cannot apply yet. */
  campaign(): void {
    // This member has just given way to a better candidate (suspicion.ts), and would split the vote
    // by campaigning now.
    if ((this.#core.suspicion?.waitTicks ?? 0) > 0) return;
    if (this.#core.isLoading) return;
    startElection(this.#core, this.#core.config.preVote ? 'pre-election' : 'election');
  }

  /** True if this member leads, and a quorum has answered it since this was last true. */
  takeQuorumHeard(): boolean {
    return this.#core.role === 'leader' && this.#core.tracker.takeQuorumHeard(this.#core.id);
  }

  /** Tells raft whether the caller is loading a snapshot; see `Core.isLoading`. */
  setLoading(isLoading: boolean): void {
    this.#core.isLoading = isLoading;
  }

  /** True if this snapshot was accepted and is not installed yet. */
  isPending(snapshot: Snapshot): boolean {
    return this.#core.log.pendingSnapshot === snapshot;
  }

  /**
   * Forgets the leader, so that this member may vote for another one at once (see follower.ts).
   * Returns true if there was a leader to forget.
   */
  forgetLeader(): boolean {
    return forgetLeader(this.#core);
  }

  /**
   * Tells raft that the leader is probably dead. An election starts if a quorum believes that too
   * (see suspicion.ts).
   */
  suspectLeader(): boolean {
    return suspectLeader(this.#core);
  }

  get suspectsLeader(): boolean {
    return this.#core.suspicion !== undefined;
  }

  /**
   * Sets the silence after which followers may suspect that this leader is dead. Heartbeats carry
   * the value.
   */
  askForSuspicionTimeout(ms: number): void {
    this.#core.suspicionTimeoutMs = ms;
  }

  /** On a follower the request goes to the leader. Learners and unknown members are ignored. */
  transferLeader(to: bigint): void {
    this.#stepLocal(MessageType.MsgTransferLeader, to, []);
  }

  /**
   * Returns all the work that has arisen since the last call, or undefined if there is none. If
   * `mayApply` is false, committed entries are kept for a later call.
   */
  takeReady(mayApply = true): Ready | undefined {
    return this.#ready.take(mayApply);
  }

  /** True if committed entries are waiting to be handed out in a `Ready`. */
  get hasEntriesToApply(): boolean {
    return this.#core.log.hasCommitted;
  }

  /** True if a follower has not been told the latest commit index. Call `sendCommit` soon. */
  get hasUnsentCommit(): boolean {
    return this.#core.hasUnsentCommit;
  }

  /**
   * Sends the commit index to the followers that have not yet been told that `index` is committed.
   */
  sendCommit(index: number): void {
    const core = this.#core;
    core.hasUnsentCommit = false;
    if (core.role !== 'leader') return;
    core.commitToTell = Math.max(core.commitToTell, index);
    broadcastAppends(core, 'news');
  }

  /**
   * Identifies an unconfirmed read for which only the quickest followers were asked, or is 0 if
   * there is none. If the value stays the same for long, call `askAllFollowers`.
   */
  get partlyAskedRead(): number {
    return this.#core.readOnly.partlyAsked;
  }

  askAllFollowers(): void {
    const core = this.#core;
    if (core.readOnly.giveUpOnQuickest()) core.readsWaiting = true;
  }

  /**
   * Reports that `work` is on disk, and that its snapshot is installed. `work` must be the last one
   * that a `Ready` has handed out.
   */
  appendDone(work: AppendWork): void {
    const stable = this.#ready.appendDone(work);
    const core = this.#core;
    core.stableTerm = stable.term;
    core.log.wroteUnstable(work.snapshot);
    if (work.snapshot !== undefined) snapshotInstalled(core, work.snapshot);
    if (core.role === 'leader') {
      ownEntriesStable(core);
    } else if (core.role === 'candidate' && stable.term === core.term && stable.vote === core.id) {
      countVote(core, core.id, true);
    }
  }

  /** False if the entries were handed out to be applied, and a snapshot has replaced them since. */
  startsAtNextUnapplied(entries: readonly Entry[]): boolean {
    return this.#core.log.startsAtNextUnapplied(entries);
  }

  /** Everything up to `index` is applied. */
  appliedTo(index: number): void {
    releaseBytes(this.#core, index);
    this.#core.log.appliedTo(index);
    // A leader does not copy its applied entries into shared buffers (entry-pack.ts), because it
    // still sends them to followers, and drops them soon.
    if (this.#core.role !== 'leader') this.#core.log.packApplied();
  }

  /** Applies a committed conf change in log order. Its node id is 0 if it was rejected. */
  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#core, change);
  }

  /**
   * Drops entries up to `index`, which must be applied; followers that need them get a snapshot.
   */
  compactLog(index: number): void {
    this.#core.log.compact(index);
  }

  /** A message to `id` could not be delivered. */
  reportUnreachable(id: bigint): void {
    reportUnreachable(this.#core, id);
  }

  /** The snapshot sent to `id` was delivered, or not. Must be called for each one sent. */
  reportSnapshot(id: bigint, ok: boolean): void {
    reportSnapshot(this.#core, id, ok);
  }

  status(): RaftStatus {
    return raftStatus(this.#core);
  }

  /** Leader, term and role without the cost of a whole status. */
  get term(): number {
    return this.#core.term;
  }
  get lead(): bigint {
    return this.#core.lead;
  }
  get role(): Core['role'] {
    return this.#core.role;
  }
  /** True if local reads are linearizable without contacting any other member. */
  get canReadAlone(): boolean {
    const { role, log, tracker, id, hasCommittedInTerm } = this.#core;
    if (role !== 'leader' || !tracker.isQuorum(id)) return false;
    return log.applied >= log.committed && hasCommittedInTerm;
  }
  get commitIndex(): number {
    return this.#core.log.committed;
  }
  /** The first entry still in memory. */
  get firstIndex(): number {
    return this.#core.log.firstIndex;
  }
  get lastIndex(): number {
    return this.#core.log.lastIndex;
  }
  /** The last entry that is on this member's disk. */
  get stableIndex(): number {
    return this.#core.log.stableIndex;
  }
  get lastTerm(): number {
    return this.#core.log.lastTerm;
  }

  /**
   * The highest index that every member has. A follower knows it only from the leader. It is 0 if
   * it is unknown.
   */
  get replicatedIndex(): number {
    const core = this.#core;
    return core.role === 'leader' ? replicatedIndexOf(core) : core.heardReplicatedIndex;
  }

  /**
   * On a leader, the index up to which the log has been sent to every follower that accepts
   * entries.
   */
  get sentIndex(): number {
    return this.#core.role === 'leader' ? sentIndexOf(this.#core) : this.lastIndex;
  }

  /** The leader's view of a member's progress. */
  progressOf(id: bigint): ProgressStatus | undefined {
    const progress = this.#core.role === 'leader' ? this.#core.tracker.progress.get(id) : undefined;
    return progress === undefined ? undefined : progressStatus(progress);
  }

  /** The configuration in force: as of the last conf change given to `applyConfChange`. */
  confState(): ConfState {
    return confStateOf(this.#core.tracker);
  }

  /**
   * The current term, vote and commit index. The WAL may lag behind them, because a change of only
   * the commit index is not written at once. A snapshot record in the WAL is valid only with a hard
   * state whose commit index has reached it.
   */
  hardState(): HardState {
    const { term, vote, log } = this.#core;
    return { term, vote, commit: log.committed };
  }

  /** The term of the entry at `index`, if it is still in the log. */
  termAt(index: number): number | undefined {
    return this.#core.log.termAt(index);
  }

  #propose(entries: readonly Entry[]): StepResult {
    assert(entries.length > 0, 'a proposal has an entry');
    return this.#stepLocal(MessageType.MsgProp, this.#core.id, entries, this.#core.term);
  }

  #stepLocal(type: MessageType, from: bigint, entries: readonly Entry[], term = 0): StepResult {
    const m = buildMessage({ type, to: this.#core.id, entries, context: emptyBytes }, from, term);
    return step(this.#core, m);
  }
}
