import type { Clock } from '../../../src/base/clock.ts';
import { type Log, silentLog } from '../../../src/base/log.ts';
import type { Sharing } from '../../../src/etcd/scheduling/sharing.ts';
import { type AppliedEntry, Applier } from '../../../src/etcd/state/apply/applier.ts';
import { loadState, type State } from '../../../src/etcd/state/apply/state.ts';
import { SimpleTokens } from '../../../src/etcd/state/auth/simple-token.ts';
import type { LeaseCheckpoints } from '../../../src/etcd/state/lease/lessor.ts';
import type { BlockCacheBounds } from '../../../src/etcd/state/mvcc/block-cache.ts';
import type { CompactionBatch, CompactionMeter } from '../../../src/etcd/state/mvcc/compaction.ts';
import type { ReadBounds } from '../../../src/etcd/state/mvcc/store.ts';
import type { Backend } from '../../../src/etcd/storage/backend/backend.ts';
import {
  encodeInternalRaftRequest,
  type InternalRaftRequestInit,
} from '../../../src/proto/generated/etcdserverpb.ts';
import {
  type ConfChangeInit,
  type Entry,
  encodeConfChange,
} from '../../../src/proto/generated/raftpb.ts';

/** A log entry whose waiter is `id`. */
export function requestEntry(index: number, id: bigint, request: InternalRaftRequestInit): Entry {
  const data = encodeInternalRaftRequest({ ...request, header: { ...request.header, ID: id } });
  return { type: 0, term: 1, index, data };
}

export function confChangeEntry(index: number, change: ConfChangeInit): Entry {
  return { type: 1, term: 1, index, data: encodeConfChange(change) };
}

export type StateMachineOptions = {
  readonly quotaBytes?: number;
  readonly memberId?: bigint;
  readonly log?: Log;
  readonly listCache?: BlockCacheBounds;
  /** Without a clock, compactions do not pause between batches. */
  readonly clock?: Clock;
  readonly readBounds?: ReadBounds;
  readonly yieldToLoop?: () => Promise<void>;
  readonly answerBytesMax?: number;
  readonly leaseCheckpoints?: LeaseCheckpoints;
  readonly compactionBatch?: CompactionBatch;
  readonly rereadsHistory?: boolean;
  readonly compactionMeter?: CompactionMeter;
  readonly sharing?: Sharing;
  readonly waitsForDisk?: () => boolean;
};

/** The applier with everything under it, fed one request after the other. */
export class StateMachine {
  state: State;
  applier: Applier;
  nowMs = 0;
  readonly #options: StateMachineOptions;

  constructor(backend: Backend, options: StateMachineOptions = {}) {
    this.#options = options;
    this.state = this.#load(backend);
    this.applier = this.#newApplier();
  }

  /** Simulates a process restart over the same backend. */
  restart(): Promise<void> {
    this.state = this.#load(this.state.backend);
    this.applier = this.#newApplier();
    return this.state.store.resumeCompaction() ?? Promise.resolve();
  }

  apply(request: InternalRaftRequestInit): AppliedEntry {
    const index = this.applier.appliedIndex + 1;
    return this.applyEntry(requestEntry(index, BigInt(index), request));
  }

  applyEntry(entry: Entry): AppliedEntry {
    const [applied] = this.applier.applyBatch([entry], () => true, this.nowMs);
    return applied as AppliedEntry;
  }

  #load(backend: Backend): State {
    const { listCache, clock, readBounds, yieldToLoop, leaseCheckpoints } = this.#options;
    const { compactionBatch, compactionMeter, waitsForDisk } = this.#options;
    return loadState(backend, {
      ...stateOptions,
      sharing: this.#options.sharing,
      rereadsHistory: this.#options.rereadsHistory === true,
      ...(listCache && { listCache }),
      ...(clock && { clock }),
      ...(readBounds && { readBounds }),
      ...(yieldToLoop && { yieldToLoop }),
      ...(leaseCheckpoints && { leaseCheckpoints }),
      ...(compactionBatch && { compactionBatch }),
      ...(compactionMeter && { compactionMeter }),
      ...(waitsForDisk && { waitsForDisk }),
    });
  }

  #newApplier(): Applier {
    const { quotaBytes, memberId = 1n, answerBytesMax, log = silentLog } = this.#options;
    return new Applier(this.state, {
      memberId,
      log,
      quotaBytes,
      ...(answerBytesMax !== undefined && { answerBytesMax }),
    });
  }
}

export const stateOptions = {
  leaseTtlSecondsMin: 2,
  yieldToLoop: () => Promise.resolve(),
  tokens: new SimpleTokens({ ttlMs: 300_000, tokensMax: 100 }),
};
