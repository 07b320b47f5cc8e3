import type { Clock } from '../../base/clock.ts';
import type { Turns } from '../../base/end-of-turn.ts';
import { DamageError, EtcdError, isEtcdError, MemoryLimitError } from '../../proto/errors.ts';
import type { AlarmRequest } from '../../proto/generated/etcdserverpb.ts';
import type { ConfChange, Entry } from '../../proto/generated/raftpb.ts';
import { responseParts } from '../../proto/kv-response.ts';
import { requestKindOf } from '../../proto/request-kind.ts';
import { limits } from '../config/limits.ts';
import { unrefusableJob } from '../scheduling/job.ts';
import type { Scheduler } from '../scheduling/scheduler.ts';
import type { AppliedEntry, Outcome, OwnRequest } from '../state/apply/applier.ts';
import type { Bump } from '../state/apply/bump.ts';
import type { LiveState } from '../state/live-state.ts';
import type { Change } from '../state/mvcc/store.ts';
import type { WatchHub } from '../state/watch/watch-hub.ts';
import type { RequestTiming } from '../telemetry/timing/timing.ts';
import { sumOfBytes } from './log-bytes.ts';
import type { StateMachine } from './loop.ts';
import type { Proposals } from './proposals.ts';
import type { SnapshotPolicy } from './snapshot-policy.ts';

/** Acts on the entries that affect more than the store. In a member, this is `ReplicatedLog`. */
export interface PipelineOwner {
  /** A membership change was applied, or rejected if its node id is 0n. */
  confChangeApplied(change: ConfChange): void;
  /** The empty entry that starts a leader's term was applied. */
  leaderEntryApplied(term: number): void;
  compactionStarted(compaction: NonNullable<AppliedEntry['compaction']>): void;
  revisionBumped(bump: Bump): void;
  /** An entry exceeded the quota. Resolves once the alarm is raised or cannot be; never rejects. */
  raiseAlarm(alarm: AlarmRequest): Promise<void>;
}

type PipelineOptions = {
  readonly owner: PipelineOwner;
  readonly state: Pick<LiveState, 'current' | 'loading'>;
  readonly proposals: Proposals;
  readonly hub: Pick<
    WatchHub,
    'followRights' | 'publish' | 'prepare' | 'publishPrepared' | 'restored'
  >;
  readonly policy: Pick<SnapshotPolicy, 'applied' | 'bumped'>;
  readonly clock: Clock;
  readonly turns: Pick<Turns, 'yieldToLoop'>;
  readonly scheduler: Scheduler;
  readonly sliceKeysMax: number;
  readonly timing: RequestTiming;
};

/**
 * A long entry, such as a deletion of many keys, is applied in slices, one per turn of the event
 * loop. If a slice takes longer than this, for example because the store waits for its disk, the
 * next slice gets half as many keys.
 */
const SLICE_MS = 8;

/**
 * Applies committed entries to the state, answers the waiting callers and notifies the watchers, in
 * that order and within one call. The applier stores the applied index in the transaction that
 * holds the entries' effects, so after a crash anywhere in here an entry is either entirely applied
 * or applied again from the log. A long entry is applied over many turns of the event loop, and its
 * caller and watchers are told in the last turn.
 */
export class ApplyPipeline implements StateMachine {
  slices = 0;
  readonly #options: PipelineOptions;
  readonly #job = unrefusableJob('a batch of committed entries');

  constructor(options: PipelineOptions) {
    this.#options = options;
  }

  get appliedIndex(): number {
    return this.#options.state.current.applier.appliedIndex;
  }

  get isLoading(): boolean {
    return this.#options.state.loading !== undefined;
  }

  room(): Promise<void> | undefined {
    const { state } = this.#options;
    return state.loading ?? state.current.backend.room();
  }

  readAhead(entries: readonly Entry[]): Promise<void> | undefined {
    return this.#options.state.current.applier.readAhead(entries);
  }

  apply(entries: readonly Entry[]): number | Promise<number> {
    const { state, proposals, clock, timing, scheduler, sliceKeysMax } = this.#options;
    const nowMs = clock.monotonicMs();
    timing.applyBegins(nowMs);
    const { applier } = state.current;
    const isAwaited = (requestId: bigint): boolean => proposals.isAwaited(requestId);
    const own = (entry: Entry): OwnRequest | undefined => proposals.ownRequest(entry);
    const long = scheduler.first(this.#job, () => {
      const applied = applier.applyBatch(entries, isAwaited, nowMs, own, timing, sliceKeysMax);
      if (applied.length > 0) this.#announce(entries, applied);
      return applied.length === 0 ? entries[0] : undefined;
    });
    return long === undefined ? applier.appliedIndex : this.#applyLong(long, nowMs);
  }

  async #applyLong(entry: Entry, nowMs: number): Promise<number> {
    const { state, proposals, hub, clock, turns, timing, scheduler, sliceKeysMax } = this.#options;
    const { applier, backend } = state.current;
    // Yield first, so that checkpoints (syncs of the store) and snapshots that waited for the
    // previous long entry can begin before this one does.
    await turns.yieldToLoop();
    const long = applier.beginLong(entry, {
      isAwaited: (requestId) => proposals.isAwaited(requestId),
      nowMs,
      timing,
      changesMax: sliceKeysMax,
      spilled: (changes) => hub.prepare(changes),
    });
    const what = `entry ${entry.index} (${requestKindOf(long.request)})`;
    const job = unrefusableJob(what, proposals.applying(long.requestId));
    try {
      for (let keys = sliceKeysMax; ; this.slices += 1) {
        const startMs = clock.monotonicMs();
        const applied = scheduler.first(job, () => long.slice(keys));
        if (applied !== undefined) {
          this.#announce([entry], [applied]);
          return entry.index;
        }
        const isSlow = clock.monotonicMs() - startMs > SLICE_MS;
        keys = Math.min(
          isSlow ? Math.max(keys >> 1, limits.slowReadKeysMax) : 2 * keys,
          sliceKeysMax,
        );
        await backend.room();
        await turns.yieldToLoop();
      }
    } catch (error) {
      long.fail(error as Error);
      throw error;
    }
  }

  #announce(entries: readonly Entry[], applied: readonly AppliedEntry[]): void {
    const { state, hub, policy } = this.#options;
    const { applier, store, auth } = state.current;
    const changes: Change[] = [];
    let hasBumped = false;
    for (const entry of applied) {
      this.#finish(entry);
      if (entry.bump !== undefined) policy.bumped(entry.index);
      hasBumped ||= entry.bump !== undefined;
      for (const change of entry.changes) changes.push(change);
    }
    hub.followRights(auth);
    if (hasBumped) hub.restored(store);
    else if (applied[0]?.hasSpilled === true) hub.publishPrepared(store.currentRevision);
    else if (changes.length > 0) hub.publish(changes, store.currentRevision);
    policy.applied(applier.appliedIndex, sumOfBytes(entries.slice(0, applied.length)));
  }

  #finish(entry: AppliedEntry): void {
    const { owner } = this.#options;
    if (entry.confChange !== undefined) owner.confChangeApplied(entry.confChange.change);
    if (entry.leaderNoop) owner.leaderEntryApplied(entry.term);
    if (entry.compaction !== undefined) owner.compactionStarted(entry.compaction);
    if (entry.bump !== undefined) owner.revisionBumped(entry.bump);
    if (entry.alarmToRaise === undefined) return this.#tellCaller(entry);
    this.#options.proposals.appliedWithoutAnswer(entry.requestId);
    // As in etcd, the alarm is already raised when the client gets its no-space error.
    void owner.raiseAlarm(entry.alarmToRaise).then(() => this.#tellCaller(entry));
  }

  #readAnswer(
    { index, requestId }: AppliedEntry,
    { read, revision }: Outcome & { kind: 'unread' },
  ): void {
    const { proposals, state } = this.#options;
    const caller = proposals.takeCaller(requestId, revision);
    if (caller === undefined) return;
    const job = unrefusableJob(`the response of entry ${index}`, caller.client);
    caller.waitsFor(job);
    state.current.store.readAnswer(read, job).then(
      (body) => caller.answered({ ...responseParts(body), revision }),
      (error: unknown) => caller.failed(afterWrite(error)),
    );
  }

  #tellCaller(entry: AppliedEntry): void {
    const { proposals } = this.#options;
    if (entry.requestId === 0n) return;
    switch (entry.outcome.kind) {
      case 'answer':
        proposals.answer(entry.requestId, entry.outcome);
        return;
      case 'unread':
        this.#readAnswer(entry, entry.outcome);
        return;
      case 'error':
        proposals.refuse(entry.requestId, entry.outcome.error);
        return;
      case 'none':
        proposals.appliedWithoutAnswer(entry.requestId);
        return;
    }
  }
}

/**
 * The write has been applied, and only reading its response has failed. The error must not make the
 * client think that the write was refused.
 */
function afterWrite(error: unknown): unknown {
  if (error instanceof MemoryLimitError) return error.wordedFor('write');
  if (error instanceof DamageError) return error.afterWrite();
  return isEtcdError(error, 'RequestTooManyRequests') ? new EtcdError('Timeout') : error;
}
