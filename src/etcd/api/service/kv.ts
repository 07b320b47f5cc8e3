import { ReplicaError } from '../../../proto/errors.ts';
import type {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { type Caller, type Cancelable } from '../../consensus/caller.ts';
import type { Answer, Consensus } from '../../consensus/consensus.ts';
import { Job } from '../../scheduling/job.ts';
import { putCost, txnCost } from '../../state/alarm/quota.ts';
import { checkRangeAllowed, checkTxnAllowed } from '../../state/auth/request-permission.ts';
import type { RangeResult, ReadSteps } from '../../state/mvcc/store.ts';
import { escapedName } from '../../telemetry/calls/names.ts';
import { type RequestTiming, untimed } from '../../telemetry/timing/timing.ts';
import type { Access, ServiceCall } from './access.ts';
import type { CostlyWrites } from './costly-writes.ts';
import type { SpaceGuard } from './space-guard.ts';
import { checkDeleteRange, checkPut, checkRange, checkTxn } from './txn-check.ts';
import {
  isReadOnly,
  isSerializable,
  type StoreState,
  type TxnAnswer,
  txnSteps,
} from './txn-read.ts';

export type { RangeResult };

/** Long reads yield to the event loop between slices; short ones return synchronously. */
export interface ReadableStore extends StoreState {
  readonly isLoading: boolean;
  readonly counts: { ranges: number };
  mayQueue(request: RangeRequest): boolean;
  rangeInSlices(request: RangeRequest, job?: Job): RangeResult | Promise<RangeResult>;
  readInSlices<T>(steps: () => ReadSteps<T>, job?: Job): T | Promise<T>;
}

export type KvServiceOptions = {
  readonly consensus: Consensus;
  readonly access: Access;
  /** Returns the current store; a snapshot from the leader replaces it. */
  readonly store: () => ReadableStore;
  /** Resolves when the store is no longer loading a snapshot, or rejects after a timeout. */
  readonly loaded: () => Promise<void>;
  /**
   * Whether this cluster is a replica, a read-only copy of another cluster. It is checked after the
   * read barrier, so that no read is refused once the replica has been promoted.
   */
  readonly isReplica: () => boolean;
  readonly space: SpaceGuard;
  readonly writes: CostlyWrites;
  readonly txnOpsMax: number;
  /** Resolves when the revisions below a compaction that was applied here are gone. */
  readonly compactionDone: (revision: number) => Promise<void>;
  readonly timing?: RequestTiming;
};

/**
 * Reads and writes keys: validates the request, then reads locally or proposes it. The hot methods
 * deliver their result to `caller` instead of returning a promise.
 */
export class KvService {
  readonly #options: KvServiceOptions;
  readonly #timing: RequestTiming;

  constructor(options: KvServiceOptions) {
    this.#options = options;
    this.#timing = options.timing ?? untimed;
  }

  /** A short read that needs no barrier is answered synchronously. */
  range(request: RangeRequest, call: ServiceCall, caller: Caller<RangeResult>): void {
    checkRange(request);
    const { consensus, access, store } = this.#options;
    const startedMs = this.#timing.nowMs();
    const isNow = request.serializable || consensus.canReadNow;
    if (isNow && store().isLoading) {
      return this.#afterLoad(() => this.range(request, call, caller), caller);
    }
    if (isNow && !access.isEnabled) return this.#rangeNow(request, call, caller, startedMs);
    const timed = new TimedRange(caller, request, startedMs, this.#timing);
    timed.attempt(() => {
      if (isNow) return this.#readRange(request, call, timed);
      consensus.readBarrierFor(
        new ReadAfterBarrier(timed, () => this.#readRange(request, call, timed)),
      );
    });
  }

  /**
   * Adds `reads` reads to the metrics. For a RangeStream etcd reads each page separately, while
   * this server reads several pages at once. The metrics count the reads that etcd would make.
   */
  countReads(request: RangeRequest, result: RangeResult, reads: number): void {
    this.#options.store().counts.ranges += reads;
    const nowMs = this.#timing.exactMs();
    for (let n = 0; n < reads; n += 1) {
      this.#timing.rangeEnded(request, nowMs, nowMs, result, undefined);
    }
  }

  put(request: PutRequest, call: ServiceCall, caller: Caller<Answer>): void {
    const bytes = putCost(request);
    const refusal = this.#options.space.ensureSpace(bytes);
    if (refusal !== undefined) return failLater(refusal, caller);
    checkPut(request);
    this.#options.writes.proposeFor({ put: request }, bytes, call, caller);
  }

  deleteRange(request: DeleteRangeRequest, call: ServiceCall, caller: Caller<Answer>): void {
    checkDeleteRange(request);
    const bytes = request.key.length + request.rangeEnd.length;
    this.#options.writes.proposeFor({ deleteRange: request }, bytes, call, caller);
  }

  txn(request: TxnRequest, call: ServiceCall, caller: Caller<TxnAnswer>): void {
    const { consensus, space, writes } = this.#options;
    const bytes = txnCost(request);
    const refusal = space.ensureSpace(bytes);
    if (refusal !== undefined) return failLater(refusal, caller);
    checkTxn(request, this.#options.txnOpsMax);
    if (!isReadOnly(request)) return writes.proposeFor({ txn: request }, bytes, call, caller);
    if (this.#options.store().isLoading) {
      return this.#afterLoad(() => this.txn(request, call, caller), caller);
    }
    const timed = new TimedTxn(caller, request, this.#timing);
    const read = (): void => timed.attempt(() => this.#readTxn(request, call, timed));
    if (isSerializable(request) || consensus.canReadNow) return read();
    consensus.readBarrierFor(new ReadAfterBarrier(caller, read));
  }

  /** With `physical` the answer waits until the old revisions are gone from this member's disk. */
  async compact(request: CompactionRequest, { signal }: ServiceCall): Promise<Answer> {
    const answer = await this.#options.consensus.propose({ compaction: request }, signal);
    if (request.physical) await this.#options.compactionDone(request.revision);
    return { body: answer.body, revision: this.#options.store().currentRevision };
  }

  #afterLoad<T>(read: () => void, caller: Caller<T>): void {
    failLater(this.#options.loaded().then(read), caller);
  }

  #jobFor(request: RangeRequest, call: ServiceCall): Job | undefined {
    const { access, store } = this.#options;
    return store().mayQueue(request)
      ? new Job(access.clientOf(call), () => rangeTitle(request))
      : undefined;
  }

  #readTxn(request: TxnRequest, call: ServiceCall, caller: Caller<TxnAnswer>): void {
    const { access } = this.#options;
    if (this.#options.isReplica() && !isSerializable(request)) throw new ReplicaError();
    const tell = (to: Caller<TxnAnswer>): void => {
      const store = this.#options.store();
      const job = new Job(access.clientOf(call), () => 'a read-only Txn');
      tellWhenRead(
        store.readInSlices(() => txnSteps(request, store), job),
        to,
        job,
      );
    };
    if (!access.isEnabled) return tell(caller);
    access.readFor(call, (asking) => checkTxnAllowed(asking, request), caller, tell);
  }

  /** The fast path, which allocates no closure or wrapper for a single key. */
  #rangeNow(
    request: RangeRequest,
    call: ServiceCall,
    caller: Caller<RangeResult>,
    startedMs: number,
  ): void {
    if (!request.serializable && this.#options.isReplica()) throw new ReplicaError();
    let read: RangeResult | Promise<RangeResult>;
    const job = this.#jobFor(request, call);
    try {
      read = this.#options.store().rangeInSlices(request, job);
    } catch (error) {
      this.#timing.rangeEnded(request, startedMs, startedMs, undefined, error);
      throw error;
    }
    if (read instanceof Promise) {
      const timed = new TimedRange(caller, request, startedMs, this.#timing);
      timed.readMs = startedMs;
      return tellWhenRead(read, timed, job);
    }
    this.#timing.rangeEnded(request, startedMs, startedMs, read, undefined);
    caller.answered(read);
  }

  /**
   * Checks permissions after the read barrier, so that a permission that was revoked before the
   * request began cannot allow it.
   */
  #readRange(request: RangeRequest, call: ServiceCall, caller: TimedRange): void {
    const { access } = this.#options;
    if (!request.serializable && this.#options.isReplica()) throw new ReplicaError();
    const tell = (to: Caller<RangeResult>): void => {
      caller.readMs = this.#timing.nowMs();
      const job = this.#jobFor(request, call);
      tellWhenRead(this.#options.store().rangeInSlices(request, job), to, job);
    };
    if (!access.isEnabled) return tell(caller);
    access.readFor(call, (asking) => checkRangeAllowed(asking, request), caller, tell);
  }
}

function rangeTitle({ key, rangeEnd, limit, sortOrder }: RangeRequest): string {
  const [from, to] = [key, rangeEnd].map(escapedName);
  return `Range from ${from} to ${to}, limit ${limit}${sortOrder === 0 ? '' : ', sorted'}`;
}

/** Delivers a result, synchronously if it is already available. */
function tellWhenRead<T>(read: T | Promise<T>, caller: Caller<T>, job: Job | undefined): void {
  if (!(read instanceof Promise)) return caller.answered(read);
  if (job !== undefined) caller.waitsFor(job);
  read.then(
    (result) => caller.answered(result),
    (error: unknown) => caller.failed(error),
  );
}

/** Records the duration of a read before passing on its outcome. */
abstract class TimedRead<T> implements Caller<T> {
  readonly #caller: Caller<T>;

  constructor(caller: Caller<T>) {
    this.#caller = caller;
  }

  answered(value: T): void {
    this.ended(value, undefined);
    this.#caller.answered(value);
  }

  failed(error: unknown): void {
    this.ended(undefined, error);
    this.#caller.failed(error);
  }

  waitsFor(work: Cancelable): void {
    this.#caller.waitsFor(work);
  }

  /** Runs `read`; an exception is recorded as the end of the read and rethrown. */
  attempt(read: () => void): void {
    try {
      read();
    } catch (error) {
      this.ended(undefined, error);
      throw error;
    }
  }

  protected abstract ended(value: T | undefined, error: unknown): void;
}

class TimedRange extends TimedRead<RangeResult> {
  readonly #request: RangeRequest;
  readonly #startedMs: number;
  readonly #timing: RequestTiming;
  /** When reading began. */
  readMs = Number.POSITIVE_INFINITY;

  constructor(
    caller: Caller<RangeResult>,
    request: RangeRequest,
    startedMs: number,
    timing: RequestTiming,
  ) {
    super(caller);
    this.#request = request;
    this.#startedMs = startedMs;
    this.#timing = timing;
  }

  protected ended(result: RangeResult | undefined, error: unknown): void {
    this.#timing.rangeEnded(this.#request, this.#startedMs, this.readMs, result, error);
  }
}

/** etcd times a read-only transaction from the moment its read barrier is passed. */
class TimedTxn extends TimedRead<TxnAnswer> {
  readonly #request: TxnRequest;
  readonly #startedMs: number;
  readonly #timing: RequestTiming;
  #readMs = 0;

  constructor(caller: Caller<TxnAnswer>, request: TxnRequest, timing: RequestTiming) {
    super(caller);
    this.#request = request;
    this.#startedMs = timing.nowMs();
    this.#timing = timing;
  }

  override attempt(read: () => void): void {
    this.#readMs = this.#timing.nowMs();
    super.attempt(read);
  }

  protected ended(answer: TxnAnswer | undefined, error: unknown): void {
    this.#timing.readTxnEnded(this.#request, this.#startedMs, this.#readMs, answer, error);
  }
}

/** Starts the read once the barrier is passed. */
class ReadAfterBarrier implements Caller<void> {
  readonly #caller: Caller<never>;
  readonly #read: () => void;

  constructor(caller: Caller<never>, read: () => void) {
    this.#caller = caller;
    this.#read = read;
  }

  answered(): void {
    try {
      this.#read();
    } catch (error) {
      this.#caller.failed(error);
    }
  }

  failed(error: unknown): void {
    this.#caller.failed(error);
  }

  waitsFor(work: Cancelable): void {
    this.#caller.waitsFor(work);
  }
}

/** Tells the caller if `work` rejects. */
function failLater(work: Promise<void>, caller: Caller<never>): void {
  work.catch((error: unknown) => caller.failed(error));
}
