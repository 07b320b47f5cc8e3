import { assert } from '../../base/assert.ts';
import { emptyBytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { Pace } from '../../base/pace.ts';
import { StepSize } from '../../base/step-size.ts';
import type { Backend, PinnedRead, WriteTxn } from '../backend/backend.ts';
import { isAttached } from '../backend/lease-keys.ts';
import { type Limits, limits } from '../config/limits.ts';
import { EtcdError, LoadingError } from '../errors.ts';
import { BlockCache, type BlockCacheBounds } from './block-cache.ts';
import { type Change, changeOf, growthOf } from './change.ts';
import {
  type CompactionBatch,
  type CompactionJob,
  type CompactionMeter,
  mayHoldOrphans,
  readMarks,
  runCompaction,
  scheduledCompactKey,
} from './compaction.ts';
import { type HashKvAnswer, type HashKvResult, hashKvOf } from './hash-kv.ts';
import { keyValueOf, readHistoryHeader } from './history-record.ts';
import { KeyIndex } from './key-index.ts';
import type { Census } from './range-census.ts';
import { ReadAhead } from './read-ahead.ts';
import type { AnswerRoom, RangeQuery, ReadPoint } from './read-point.ts';
import { isPointRead, type RangeResult, readKey, readRange } from './read-view.ts';
import { etcdRevisionKey, historyKey, mainOf, subOf } from './revision.ts';
import { type ReadBounds, type ReadSteps, readBoundsDefault, SlicedRead } from './sliced-read.ts';
import { MvccWriteTxn } from './write-txn.ts';

export type { Change } from './change.ts';
export type { HashKvAnswer, HashKvResult } from './hash-kv.ts';
export type { RangeQuery } from './read-point.ts';
export type { RangeResult } from './read-view.ts';
export type { ReadBounds, ReadSteps } from './sliced-read.ts';

/** etcd remembers this many hashes of compactions, and answers HashKV from them. */
const compactionHashesMax = 10;

/** Operations as etcd counts them. */
export class StoreCounts {
  ranges = 0;
  puts = 0;
  deletes = 0;
  txns = 0;
  putBytes = 0;
}

/** Tells whether the client has canceled the read. */
export type Leaving = { readonly hasLeft: boolean };

export type StoreOptions = {
  /** Lets other work of the event loop run; background work calls it between its steps. */
  readonly yieldToLoop: () => Promise<void>;
  /** Paces compactions while clients write; without it they run at full speed. */
  readonly clock?: Clock;
  readonly compactionBatch?: CompactionBatch;
  /** Defaults to the values in limits.ts. */
  readonly limits?: Limits;
  readonly listCache?: BlockCacheBounds;
  readonly readBounds?: ReadBounds;
  readonly answerRoom?: AnswerRoom | undefined;
  /** Whether the store is disk-bound; see ReadAhead. */
  readonly waitsForDisk?: () => boolean;
  /** True for the outline of a snapshot, which has its revision but not its keys. */
  readonly isLoading?: boolean;
  readonly observer?: StoreObserver;
  /** Counters for metrics, passed in so that they survive a replacement of the store. */
  readonly counts?: StoreCounts;
  readonly compactionMeter?: CompactionMeter;
};

/** Is told of the store's background work, for the log and the metrics. */
export type StoreObserver = {
  hashed(seconds: number): void;
  /** Reports a compaction's hash, which is kept for comparison with other members. */
  hashKept(result: HashKvResult): void;
  /** Reports that `mayHoldOrphans` is over, with the number of versions that were orphans. */
  swept(orphans: number): void;
};

/**
 * Keys with all their versions since the last compaction. Reads see the last committed state;
 * writes go through `begin` inside the applier's transaction. Opening reads a few records only,
 * however many keys there are.
 */
export class MvccStore {
  /** While this is true, every read throws LoadingError. */
  readonly isLoading: boolean;
  readonly #backend: Backend;
  readonly #options: StoreOptions;
  readonly #index: KeyIndex;
  #currentRevision: number;
  #compactRevision: number;
  readonly #openedCompactRevision: number;
  #finishedRevision: number;
  #compactions: Promise<void> = Promise.resolve();
  #mayHoldOrphans: boolean;
  #resumed: Promise<void> | undefined;
  #pauses = 0;
  #stopped = false;
  #resume: (() => void)[] = [];
  readonly #stopping = new AbortController();
  readonly counts: StoreCounts;
  readonly ahead: ReadAhead;
  /** The number of live keys; undefined until first requested. */
  #keys: number | undefined;
  readonly #compactionHashes: HashKvResult[] = [];
  /** Reads that hold a pin. */
  readonly #reads = new Set<Promise<unknown>>();
  readonly #longReads = new Slots(limits.longListsMax);
  readonly #lists: BlockCache;
  readonly #readBounds: ReadBounds;
  /** The tail of the queue of slices waiting for an event-loop turn. */
  #lastTurn: Promise<void> = Promise.resolve();

  constructor(backend: Backend, options: StoreOptions) {
    this.#backend = backend;
    this.#options = options;
    this.isLoading = options.isLoading === true;
    this.#mayHoldOrphans = backend.read(mayHoldOrphans);
    this.#lists = new BlockCache(options.listCache ?? limits.listCache);
    this.counts = options.counts ?? new StoreCounts();
    const marks = backend.read(readMarks);
    this.#index = backend.read((txn) => new KeyIndex(txn));
    this.ahead = new ReadAhead(backend, this.#index, options);
    this.#readBounds = options.readBounds ?? readBoundsDefault;
    this.#finishedRevision = marks.finished;
    this.#compactRevision = Math.max(marks.finished, marks.scheduled);
    this.#openedCompactRevision = this.#compactRevision;
    this.#currentRevision = Math.max(marks.last, 1, marks.finished, marks.scheduled);
  }

  /** 1 in an empty store. */
  get currentRevision(): number {
    return this.#currentRevision;
  }

  /** The oldest readable revision, or -1 before the first compaction. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /**
   * True until `resumeCompaction` is done, in a store that was opened in mid-compaction or was last
   * compacted by other code. An export of it could bring deleted keys back.
   */
  get mayHoldOrphans(): boolean {
    return this.#mayHoldOrphans;
  }

  /** The number of live keys, counted on first use and then maintained incrementally. */
  get keyCount(): number {
    this.#keys ??= this.#backend.read((txn) => this.#index.countLive(txn, emptyBytes, undefined));
    return this.#keys;
  }

  get answerRoom(): AnswerRoom | undefined {
    return this.#options.answerRoom;
  }

  /** The size of the list cache. */
  get listCacheBytes(): number {
    return this.#lists.sizeBytes;
  }

  /** Throws EtcdError Compacted or FutureRev. */
  range(query: RangeQuery): RangeResult {
    if (this.isLoading) throw new LoadingError();
    this.counts.ranges += 1;
    if (!isPointRead(query)) {
      const { answerBytesMax } = this.#readBounds;
      return this.#backend.read((txn) => readRange({ ...this.#now(), txn }, query, answerBytesMax));
    }
    return this.#backend.read((txn) => readKey(txn, this.#index, query.key, this.#currentRevision));
  }

  /** Like `range`, but a long read yields to the event loop; see `readInSlices`. */
  rangeInSlices(query: RangeQuery, reader?: Leaving): RangeResult | Promise<RangeResult> {
    if (!isPointRead(query)) return this.readInSlices(() => oneRange(query), reader);
    if (!this.ahead.isWorth) return this.range(query);
    return this.ahead.key(query.key).then(() => {
      this.#checkOpen();
      return this.range(query);
    });
  }

  /**
   * Reads all ranges that `steps` yields from a single state between the call and the result. Short
   * reads return synchronously. Long reads run in slices, one per event-loop turn across all
   * readers, so heartbeats stay on time under any load. Only a few run at once, because each holds
   * its partial result. `steps` may be called again to restart. Throws what `steps` throws,
   * Compacted, FutureRev, Stopped if the store closes, or Canceled if the client leaves.
   */
  readInSlices<T>(steps: () => ReadSteps<T>, reader?: Leaving): T | Promise<T> {
    if (this.isLoading) throw new LoadingError();
    if (!this.ahead.isWorth) return this.#read(steps, reader);
    const first = steps().next();
    return this.#loaded(first.done === true ? undefined : first.value, reader).then(() =>
      this.#read(steps, reader),
    );
  }

  /** Prefetches the start of a range, then waits for this reader's turn. */
  async #loaded(query: RangeQuery | undefined, reader?: Leaving): Promise<void> {
    if (query !== undefined) await this.ahead.query(query, reader);
    await this.#nextTurn(reader);
  }

  #read<T>(steps: () => ReadSteps<T>, reader: Leaving | undefined): T | Promise<T> {
    const read = this.#begin(steps);
    return read.isComplete ? this.#resultOf(read) : this.#finish(read, steps, reader);
  }

  isAttached(lease: bigint, key: Uint8Array): boolean {
    this.#checkOpen();
    return this.#backend.read((txn) => isAttached(txn, lease, key));
  }

  /** Counts one slice of keys. Throws Stopped if the store is closed. */
  advanceCensus(census: Pick<Census, 'step'>): void {
    this.#checkOpen();
    const { keysMax } = (this.#options.limits ?? limits).readSlice;
    this.#backend.read((txn) => census.step(txn, this.#index, keysMax));
  }

  /**
   * Changes from revision `from` on, oldest first, whole revisions only. The read ends with the
   * revision that reaches `limit` changes or `bytesMax`.
   * Throws EtcdError Compacted when `from` is below the compacted revision.
   */
  changes(
    from: number,
    limit: number,
    bytesMax = Infinity,
  ): { changes: readonly Change[]; nextRevision: number } {
    if (this.isLoading) throw new LoadingError();
    if (from < this.#compactRevision) throw new EtcdError('Compacted');
    const changes: Change[] = [];
    const start = historyKey(Math.max(from, 0), 0);
    let last = -1;
    let bytes = 0;
    const nextRevision = this.#backend.read((txn) => {
      for (const [key, record] of txn.range('history', start, undefined)) {
        const main = mainOf(key);
        if ((changes.length >= limit || bytes >= bytesMax) && main !== last) return main;
        last = main;
        bytes += record.length;
        changes.push(changeOf(main, subOf(key), record));
      }
      return Math.max(from, this.#currentRevision + 1);
    });
    return { changes, nextRevision };
  }

  /** Prefetches for `changes` and resolves with the number covered; undefined if not needed. */
  changesAhead(from: number): Promise<number> | undefined {
    return this.ahead.isWorth ? this.ahead.changes(historyKey(from, 0)) : undefined;
  }

  /**
   * The encoded KeyValue at the revision before the change's; undefined when there was none or it
   * is compacted.
   */
  previousKeyValue({ previous, main }: Change): Uint8Array | undefined {
    // A compacted record may still exist, but the result must not depend on deletion progress.
    if (previous === undefined || main <= this.#compactRevision) return undefined;
    this.ahead.previousIsWanted();
    return this.#backend.read((txn) => {
      let at = previous;
      // A transaction may change a key more than once.
      while (at.main === main) {
        const record = txn.get('history', historyKey(at.main, at.sub));
        const before = record === undefined ? undefined : readHistoryHeader(record, at.main);
        if (before?.previous === undefined) return undefined;
        if (before.previous.main < main && before.previousIsTombstone) return undefined;
        at = before.previous;
      }
      const record = txn.get('history', historyKey(at.main, at.sub));
      return record === undefined ? undefined : keyValueOf(record);
    });
  }

  /**
   * Hashes the history up to `revision`; 0 means the current one, and a negative one covers no
   * records. Rejects with Compacted or FutureRev, or with Canceled once `signal` aborts, so that a
   * client retrying after timeouts does not pile up hashes.
   */
  async hashKv(revision: number, signal?: AbortSignal): Promise<HashKvAnswer> {
    const cached = this.#compactionHashes.find(({ hashRevision }) => hashRevision === revision);
    if (cached !== undefined && revision !== 0)
      return { ...cached, revision: this.#currentRevision };
    if (revision > 0 && revision < this.#compactRevision) throw new EtcdError('Compacted');
    if (revision > this.#currentRevision) throw new EtcdError('FutureRev');
    const currentRevision = this.#currentRevision;
    const hashRevision = revision === 0 ? currentRevision : revision;
    const compactRevision = this.#compactRevision;
    const { clock, observer } = this.#options;
    const startMs = clock?.monotonicMs() ?? 0;
    return await this.#readPinned(async (pin) => {
      const nextTurn = async (): Promise<void> => {
        await this.#options.yieldToLoop();
        this.#checkOpen();
        if (signal?.aborted === true) throw new EtcdError('Canceled');
      };
      const hash = await hashKvOf(
        pin,
        this.#index,
        hashRevision,
        compactRevision,
        nextTurn,
        this.ahead,
      );
      observer?.hashed(((clock?.monotonicMs() ?? 0) - startMs) / 1_000);
      return { hash, compactRevision, hashRevision, revision: currentRevision };
    });
  }

  /** Hashes of the last compactions, oldest first, for the leader's comparison of members. */
  compactionHashes(): readonly HashKvResult[] {
    return this.#compactionHashes;
  }

  // The applier's side: inside a backend transaction.

  /** Runs `work` as one backend transaction. */
  write(work: (txn: WriteTxn) => void): void {
    this.#backend.write((txn) => this.#index.gathering(txn, () => work(txn)));
  }

  /** Returns the writer for one backend transaction. Call its `next` before each request. */
  begin(txn: WriteTxn): MvccWriteTxn {
    return new MvccWriteTxn(txn, this.#index, this);
  }

  /** Makes a request's changes the current state. The transaction around it must commit. */
  end(write: MvccWriteTxn): void {
    this.#currentRevision = write.revision;
    if (write.changes.length > 0) this.#lists.changed(write.changes);
    if (this.#keys !== undefined) this.#keys += growthOf(write.changes);
    const { counts } = this;
    const { ranges, puts, deletes, putBytes } = write.asked;
    counts.ranges += ranges;
    counts.puts += puts;
    counts.deletes += deletes;
    counts.putBytes += putBytes;
    if (ranges + puts + deletes > 1) counts.txns += 1;
  }

  /**
   * Schedules a compaction. Reads below the revision fail from now on, and the mark is written in
   * the caller's transaction so that a restart finds it. `startCompaction` deletes the old versions
   * in the background. Throws EtcdError Compacted or FutureRev.
   */
  scheduleCompaction(txn: WriteTxn, revision: number): CompactionJob {
    if (revision <= this.#compactRevision) throw new EtcdError('Compacted');
    if (revision > this.#currentRevision) throw new EtcdError('FutureRev');
    const job: CompactionJob = {
      to: revision,
      wantsHash: this.#compactRevision === this.#finishedRevision,
    };
    txn.put('meta', scheduledCompactKey, etcdRevisionKey(revision, 0, false));
    this.#compactRevision = revision;
    this.#lists.compacted(revision);
    return job;
  }

  /** Call it after the transaction of `scheduleCompaction` is committed. One job runs at a time. */
  startCompaction(job: CompactionJob): Promise<void> {
    void this.resumeCompaction();
    return this.#queue(() => {
      // A job that etcd would not hash does the work of those that wait behind it.
      const to = job.wantsHash ? job.to : this.#compactRevision;
      const from = this.#finishedRevision;
      return job.to > from ? this.#compact({ ...job, from, to }) : undefined;
    });
  }

  /** Ends `mayHoldOrphans`; undefined if that is not needed. Later calls share the work. */
  resumeCompaction(): Promise<void> | undefined {
    if (!this.#mayHoldOrphans || this.isLoading) return undefined;
    const to = this.#openedCompactRevision;
    this.#resumed ??= this.#queue(() => this.#compact({ from: to, to, wantsHash: false }));
    return this.#resumed;
  }

  #queue(work: () => Promise<void> | undefined): Promise<void> {
    this.#compactions = this.#compactions.then(work);
    return this.#compactions;
  }

  /** Pauses background deletion, as during a defragmentation. Returns a function to resume. */
  pauseCompaction(): () => void {
    this.#pauses++;
    let released = false;
    return () => {
      assert(!released, 'a compaction pause ends once');
      released = true;
      if (--this.#pauses > 0) return;
      for (const resume of this.#resume.splice(0)) resume();
    };
  }

  /**
   * Stops background work and long reads after their current step, so that the backend can be
   * closed. The next start resumes an unfinished compaction.
   */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#stopping.abort();
    for (const resume of this.#resume.splice(0)) resume();
    await Promise.allSettled(this.#reads);
    // The promise of `startCompaction` or `resumeCompaction` reports a failure.
    await this.#compactions.catch(() => {});
  }

  #now(): Omit<ReadPoint, 'txn'> {
    return {
      index: this.#index,
      currentRevision: this.#currentRevision,
      compactRevision: this.#compactRevision,
      lists: { cache: this.#lists, reader: this.#lists.newReader(), fill: undefined },
      room: this.answerRoom,
    };
  }

  /** Starts a read and runs its first slice. */
  #begin<T>(steps: () => ReadSteps<T>): SlicedRead<T> {
    const read = new SlicedRead(this.#now(), steps(), this.#readBounds);
    if (read.isComplete) return read;
    try {
      const loadedKeys = this.ahead.isWorth ? limits.slowReadKeysMax : Infinity;
      this.#backend.read((txn) => read.read(txn, loadedKeys));
    } catch (error) {
      this.counts.ranges += read.ranges;
      throw error;
    }
    return read;
  }

  async #finish<T>(
    first: SlicedRead<T>,
    steps: () => ReadSteps<T>,
    reader: Leaving | undefined,
  ): Promise<T> {
    const wait = this.#longReads.take();
    // If a slot is free, the pin must be taken in the same turn as the first slice.
    if (wait !== undefined) await wait;
    try {
      checkStays(reader);
      // The store may have changed during the wait, so the read starts over.
      const read = wait === undefined ? first : this.#begin(steps);
      if (!read.isComplete) await this.#readToEnd(read, reader);
      return this.#resultOf(read);
    } finally {
      this.#longReads.release();
    }
  }

  #resultOf<T>(read: SlicedRead<T>): T {
    this.counts.ranges += read.ranges;
    if (read.ranges > 1) this.counts.txns += 1;
    return read.result;
  }

  /** Runs `read` against a pinned view of the current state. */
  async #readPinned<T>(read: (pin: PinnedRead) => Promise<T>): Promise<T> {
    this.#checkOpen();
    const pin = this.#backend.pin();
    const running = read(pin).finally(() => pin.close());
    this.#reads.add(running);
    try {
      return await running;
    } finally {
      this.#reads.delete(running);
    }
  }

  async #readToEnd(read: SlicedRead<unknown>, reader: Leaving | undefined): Promise<void> {
    read.hold();
    try {
      await this.#readPinned(async (pin) => {
        const steps = new StepSize(limits.slowListKeys);
        for (let next = read.next; next !== undefined; next = read.next) {
          const loaded = this.ahead.isWorth
            ? await this.ahead.query(next, reader, steps.count)
            : undefined;
          await this.#nextTurn(reader);
          const keys = read.read(pin, loaded?.keys ?? Infinity);
          if (loaded !== undefined) steps.took(keys, loaded.ms);
        }
      });
    } finally {
      read.release();
    }
  }

  /** Long reads take turns, one slice per event-loop turn. */
  async #nextTurn(reader: Leaving | undefined): Promise<void> {
    this.#lastTurn = this.#lastTurn.then(() => this.#options.yieldToLoop());
    await this.#lastTurn;
    this.#checkOpen();
    checkStays(reader);
  }

  #checkOpen(): void {
    if (this.#stopped) throw new EtcdError('Stopped');
    if (this.isLoading) throw new LoadingError();
  }

  async #compact(job: CompactionJob & { readonly from: number }): Promise<void> {
    const pace = this.#compactionPace();
    const { clock, compactionMeter: meter, observer } = this.#options;
    const context = {
      backend: this.#backend,
      index: this.#index,
      stepRecords: (this.#options.limits ?? limits).compactionStepRecords,
      ahead: this.ahead,
      nextStep: (rests: boolean) => this.#nextStep(pace, rests),
      revision: () => this.#currentRevision,
      batch: this.#options.compactionBatch,
      pace,
      signal: this.#stopping.signal,
      timed: clock && meter && { clock, meter },
    };
    const end = await runCompaction(context, job);
    if (end === undefined) return;
    const { hash, orphans } = end;
    this.#finishedRevision = job.to;
    if (this.#mayHoldOrphans) observer?.swept(orphans);
    this.#mayHoldOrphans = false;
    if (hash === undefined) return;
    const kept = { hash, compactRevision: job.from, hashRevision: job.to };
    this.#compactionHashes.push(kept);
    observer?.hashKept(kept);
    if (this.#compactionHashes.length > compactionHashesMax) this.#compactionHashes.shift();
  }

  #compactionPace(): Pace | undefined {
    const { clock, yieldToLoop } = this.#options;
    if (clock === undefined) return undefined;
    const writes = (): number => this.#currentRevision;
    return new Pace({ clock, yieldToLoop, writes, ...limits.compactionPace });
  }

  async #nextStep(pace: Pace | undefined, rests: boolean): Promise<boolean> {
    while (this.#pauses > 0 && !this.#stopped) {
      await new Promise<void>((resolve) => this.#resume.push(resolve));
      pace?.begin();
    }
    if (this.#stopped) return false;
    if (rests && pace !== undefined) await pace.rest(this.#stopping.signal).catch(() => undefined);
    else await this.#options.yieldToLoop();
    pace?.begin();
    return !this.#stopped;
  }
}

function checkStays(reader: Leaving | undefined): void {
  if (reader?.hasLeft === true) throw new EtcdError('Canceled');
}

function* oneRange(query: RangeQuery): ReadSteps<RangeResult> {
  return yield query;
}

/** A first-in, first-out semaphore. */
class Slots {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  /** Acquires a slot, returning a promise only if it has to wait. Follow it with `release`. */
  take(): Promise<void> | undefined {
    if (this.#free === 0) return new Promise((resolve) => this.#waiting.push(resolve));
    this.#free -= 1;
    return undefined;
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free += 1;
    else next();
  }
}
