import type { Clock } from '../../base/clock.ts';
import type { AppliedEntry, OwnRequest } from '../apply/applier.ts';
import type { Change } from '../mvcc/store.ts';
import type { AlarmRequest } from '../proto/generated/etcdserverpb.ts';
import type { ConfChange, Entry } from '../proto/generated/raftpb.ts';
import type { LiveState } from '../state/live-state.ts';
import type { RequestTiming } from '../timing/timing.ts';
import type { WatchHub } from '../watch/watch-hub.ts';
import { sumOfBytes } from './log-bytes.ts';
import type { StateMachine } from './loop.ts';
import type { Proposals } from './proposals.ts';
import type { SnapshotPolicy } from './snapshot-policy.ts';

/** Acts on the entries whose effects reach beyond the state; `ReplicatedLog` in a member. */
export interface PipelineOwner {
  /** A membership change was applied, or rejected if its node id is 0n. */
  confChangeApplied(change: ConfChange): void;
  /** The empty entry that starts a leader's term was applied. */
  leaderEntryApplied(term: number): void;
  compactionStarted(compaction: NonNullable<AppliedEntry['compaction']>): void;
  /** An entry exceeded the quota. Resolves once the alarm is raised or cannot be; never rejects. */
  raiseAlarm(alarm: AlarmRequest): Promise<void>;
}

type PipelineOptions = {
  readonly owner: PipelineOwner;
  readonly state: Pick<LiveState, 'current' | 'loading'>;
  readonly proposals: Proposals;
  readonly hub: Pick<WatchHub, 'publish'>;
  readonly policy: Pick<SnapshotPolicy, 'applied'>;
  readonly clock: Clock;
  readonly timing: RequestTiming;
};

/**
 * Committed entries → state machine → waiting callers → watchers, in that order and within one
 * call. The applier stores the applied index in the transaction that holds the entries' effects, so
 * after a crash anywhere in here an entry is either entirely applied or applied again from the log.
 */
export class ApplyPipeline implements StateMachine {
  readonly #options: PipelineOptions;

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

  apply(entries: readonly Entry[]): number {
    const { state, proposals, hub, policy, clock, timing } = this.#options;
    const startMs = clock.monotonicMs();
    timing.applyBegins(startMs);
    const { applier, store } = state.current;
    const isAwaited = (requestId: bigint): boolean => proposals.isAwaited(requestId);
    const ownRequest = (entry: Entry): OwnRequest | undefined => proposals.ownRequest(entry);
    const applied = applier.applyBatch(entries, isAwaited, startMs, ownRequest, timing);
    const changes: Change[] = [];
    for (const entry of applied) {
      this.#finish(entry);
      for (const change of entry.changes) changes.push(change);
    }
    if (changes.length > 0) hub.publish(changes, store.currentRevision);
    policy.applied(applier.appliedIndex, sumOfBytes(entries.slice(0, applied.length)));
    return applier.appliedIndex;
  }

  #finish(entry: AppliedEntry): void {
    const { owner } = this.#options;
    if (entry.confChange !== undefined) owner.confChangeApplied(entry.confChange.change);
    if (entry.leaderNoop) owner.leaderEntryApplied(entry.term);
    if (entry.compaction !== undefined) owner.compactionStarted(entry.compaction);
    if (entry.alarmToRaise === undefined) return this.#tellCaller(entry);
    // As in etcd, the alarm is already raised when the client gets its no-space error.
    void owner.raiseAlarm(entry.alarmToRaise).then(() => this.#tellCaller(entry));
  }

  #tellCaller(entry: AppliedEntry): void {
    const { proposals } = this.#options;
    if (entry.requestId === 0n) return;
    switch (entry.outcome.kind) {
      case 'answer':
        proposals.answer(entry.requestId, entry.outcome);
        return;
      case 'error':
        proposals.refuse(entry.requestId, entry.outcome.error);
        return;
      case 'none':
        return;
    }
  }
}
