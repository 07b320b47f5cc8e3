import { assert } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { Pace } from '../../../base/pace.ts';
import { type PrefixQuota, quotaBytesPerKey } from '../../../base/reports/prefix-quotas.ts';
import type { Steps } from '../../../base/steps.ts';
import { atOnce, Budget } from '../../../base/steps.ts';
import { DamageError, EtcdError, LoadingError, unlessDamaged } from '../../../proto/errors.ts';
import { type Limits, limits } from '../../config/limits.ts';
import type { Job } from '../../scheduling/job.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import { unshared } from '../../scheduling/sharing.ts';
import type { Backend, WriteTxn } from '../../storage/backend/backend.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import { BlockCache, type BlockCacheBounds } from './block-cache.ts';
import { bumpRevision } from './bump-revision.ts';
import { type Change, changeOf, keyValueBefore, readChanges } from './change.ts';
import {
  type CompactionBatch,
  type CompactionJob,
  type CompactionMeter,
  mayHoldOrphans,
  readRevisionMarks,
  runCompaction,
  scheduledCompactKey,
} from './compaction.ts';
import { type HashKvAnswer, type HashKvResult, hashKvOf } from './hash-kv.ts';
import type { Span } from './hashed-spans.ts';
import { KeyIndex } from './key-index.ts';
import { parseKeyValue } from './key-value.ts';
import type { Write } from './key-visit-estimator.ts';
import { KeyVisitEstimator } from './key-visit-estimator.ts';
import { liveKeyValue } from './live-version.ts';
import type { Request } from './prefetch-keys.ts';
import { PrefixUsage } from './prefix-usage.ts';
import { ReadAhead } from './read-ahead.ts';
import { keyRange, type RangeQuery } from './read-point.ts';
import { isPointRead, type RangeResult, readKey, readRange } from './read-view.ts';
import { etcdRevisionKey, historyKey, subOf } from './revision.ts';
import type { ReadState } from './sliced-read.ts';
import { type ReadBounds, type ReadSteps, readBoundsDefault } from './sliced-read.ts';
import { StoreReads } from './store-reads.ts';
import type { VersionScan } from './version-scan.ts';
import { walk } from './walk.ts';
import { checkEndOfHistory, checkWrite } from './write-check.ts';
import { MvccWriteTxn } from './write-txn.ts';

export type { Change } from './change.ts';
export type { HashKvAnswer, HashKvResult } from './hash-kv.ts';
export type { RangeQuery } from './read-point.ts';
export type { RangeResult } from './read-view.ts';
export type { ReadBounds, ReadSteps } from './sliced-read.ts';

/** etcd remembers this many hashes of compactions, and answers HashKV from them. */
const compactionHashesMax = 10;
const scanStepMs = 1;
const damageRetryMs = 60_000;

/** Operations as etcd counts them. */
export class StoreCounts {
  ranges = 0;
  puts = 0;
  deletes = 0;
  txns = 0;
  putBytes = 0;
}

/**
 * One revision in a pinned (unchanging) view of the store. Its changes can be read more than once.
 */
export type PinnedRevision = {
  visit(budget: Budget, each: (change: Change) => void): Steps<unknown>;
  previousKeyValue(change: Change): Uint8Array | undefined;
};

export type StoreOptions = {
  /** Lets other work of the event loop run; background work calls it between its steps. */
  readonly yieldToLoop: () => Promise<void>;
  /** Paces compactions while clients write; without it they run at full speed. */
  readonly clock?: Clock;
  readonly compactionBatch?: CompactionBatch;
  /** Each compaction reads all old records, so that its hash shows new damage to any of them. */
  readonly rereadsHistory?: boolean;
  /** Defaults to the values in limits.ts. */
  readonly limits?: Limits;
  readonly listCache?: BlockCacheBounds;
  readonly readBounds?: ReadBounds;
  readonly sharing?: Sharing | undefined;
  /** Whether the store's pages must be read from the disk; see ReadAhead. */
  readonly waitsForDisk?: () => boolean;
  /** True while the store has only the revision of a leader's snapshot, but not yet its keys. */
  readonly isLoading?: boolean;
  /**
   * Known damage pauses the compaction, which must not delete records on the basis of damaged ones.
   */
  readonly damage?: { readonly finding: string | undefined; onChange(run: () => void): () => void };
  readonly observer?: StoreObserver;
  /** The caller may supply the counters, so that they continue when the store is replaced. */
  readonly counts?: StoreCounts;
  readonly compactionMeter?: CompactionMeter;
};

/** Receives reports of the store's background work, for the log and the metrics. */
export type StoreObserver = {
  hashed(seconds: number): void;
  /** Reports a compaction's hash, which is kept for comparison with other members. */
  hashKept(result: HashKvResult): void;
  /**
   * Reports that the search for orphaned versions (see `mayHoldOrphans`) has finished, with the
   * number that it found.
   */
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
  /** Set by the watch hub. A compaction deletes nothing until this resolves. */
  eventsSent: ((revision: number, signal: AbortSignal) => Promise<void>) | undefined;
  /** Set by `countPrefixes`; undefined without quotas. */
  usage: PrefixUsage | undefined;
  readonly #backend: Backend;
  readonly #options: StoreOptions;
  readonly #index: KeyIndex;
  #currentRevision: number;
  #compactRevision: number;
  #keptRevision: number;
  readonly #openedCompactRevision: number;
  #finishedRevision: number;
  #compactions: Promise<void> = Promise.resolve();
  #spans: readonly Span[] = [];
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
  readonly sharing: Sharing;
  readonly #reads: StoreReads;
  readonly #lists: BlockCache;
  readonly #readBounds: ReadBounds;

  constructor(backend: Backend, options: StoreOptions) {
    this.#backend = backend;
    this.#options = options;
    this.isLoading = options.isLoading === true;
    this.#mayHoldOrphans = backend.read(mayHoldOrphans);
    this.#lists = new BlockCache(options.listCache ?? limits.listCache);
    this.counts = options.counts ?? new StoreCounts();
    const marks = backend.read(readRevisionMarks);
    this.#index = backend.read((txn) => new KeyIndex(txn));
    this.ahead = new ReadAhead(backend, this.#index, options);
    this.#readBounds = options.readBounds ?? readBoundsDefault;
    const atEndOfTurn = (work: () => void): void => void options.yieldToLoop().then(work);
    this.sharing = options.sharing ?? unshared({ atEndOfTurn });
    const { sharing, ahead, counts } = this;
    const state = (): ReadState => this.#now();
    this.#reads = new StoreReads({
      backend,
      sharing,
      ahead,
      counts,
      state,
      compactRevision: () => this.#compactRevision,
      bounds: this.#readBounds,
    });
    const stopListening = options.damage?.onChange(() => this.#wake());
    this.#stopping.signal.addEventListener('abort', () => stopListening?.());
    this.#finishedRevision = marks.finished;
    this.#compactRevision = Math.max(marks.finished, marks.scheduled);
    this.#keptRevision = this.#compactRevision;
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
   * The oldest revision that watchers can still get. It reaches `compactRevision` once `eventsSent`
   * has resolved.
   */
  get keptRevision(): number {
    return this.#keptRevision;
  }

  /**
   * True if the history (the table of all versions, by revision) may hold orphans, which are old
   * versions of keys that have been deleted. An export of such a store could bring those keys back.
   * A store may hold orphans if it was opened in the middle of a compaction, or was last compacted
   * by Go etcd or an early release. `resumeCompaction` removes them.
   */
  get mayHoldOrphans(): boolean {
    return this.#mayHoldOrphans;
  }

  /** The number of live keys, counted on first use and then maintained; undefined after damage. */
  get keyCount(): number | undefined {
    this.#keys ??= unlessDamaged(() =>
      this.#backend.read((txn) => this.#index.countLive(txn, emptyBytes, undefined).count),
    );
    return this.#keys;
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
      return this.#backend.read((txn) =>
        atOnce(readRange({ ...this.#now(), txn, budget: new Budget() }, query, answerBytesMax)),
      );
    }
    return this.#backend.read((txn) => readKey(txn, this.#index, query.key, this.#currentRevision));
  }

  /** Whether `rangeInSlices` may have to queue this read, and so needs its client's job. */
  mayQueue(query: RangeQuery): boolean {
    return !isPointRead(query) || this.sharing.memory.isTight;
  }

  /** Like `range`, but a long read yields to the event loop; see `readInSlices`. */
  rangeInSlices(query: RangeQuery, job?: Job): RangeResult | Promise<RangeResult> {
    if (this.mayQueue(query)) return this.readInSlices(() => oneRange(query), job);
    if (!this.ahead.isWorthwhile) return this.range(query);
    return this.ahead.key(query.key).then(() => {
      this.#checkOpen();
      return this.mayQueue(query) ? this.rangeInSlices(query, job) : this.range(query);
    });
  }

  /**
   * See `StoreReads.read`. Throws what `steps` throws, Compacted, FutureRev, Stopped if the store
   * closes, Canceled if the client leaves, or RequestTooManyRequests.
   */
  readInSlices<T>(steps: () => ReadSteps<T>, job = unrefusableJob('a read')): T | Promise<T> {
    this.#checkOpen();
    return this.#reads.read(steps, job);
  }

  /**
   * Reads the response of the entry that was just applied, while later entries are being applied.
   */
  readAnswer<T>(steps: () => ReadSteps<T>, job: Job): Promise<T> {
    return this.#reads.readFromNow(steps, job);
  }

  get mayReadAnswer(): boolean {
    return this.#reads.lateCount < limits.lateAnswersMax;
  }

  /** Pins a revision while `use` runs. Rejects with Compacted; `job` ends if the store closes. */
  async withRevision(
    main: number,
    job: Job,
    use: (revision: PinnedRevision) => Promise<void>,
  ): Promise<void> {
    this.#checkOpen();
    const keptRevision = this.#keptRevision;
    if (main < keptRevision) throw new EtcdError('Compacted');
    await this.#reads.pinned(job, (pin) => {
      const records = (from: Uint8Array) => pin.range('history', from, historyKey(main + 1, 0));
      return use({
        visit: (budget, each) =>
          walk(budget, historyKey(main, 0), records, (key, record) => {
            each(changeOf(main, subOf(key), record));
            return true;
          }),
        previousKeyValue: (change) =>
          main > keptRevision ? keyValueBefore(pin, change) : undefined,
      });
    });
  }

  /**
   * All keys of a lease as of now, in byte order. Rejects with MemoryLimitError if they do not fit.
   */
  async leaseKeys(lease: bigint, job: Job): Promise<Uint8Array[]> {
    this.#checkOpen();
    return await this.#reads.leaseKeys(lease, job);
  }

  /** How many keys a write may visit in the current state; see `KeyVisitEstimator`. */
  estimateKeyVisits(request: Write, keysMax: number, isAnswered: boolean): number {
    if (this.isLoading) return 0;
    return this.#backend.read((txn) =>
      new KeyVisitEstimator(txn, this.#index, keysMax, isAnswered).of(request),
    );
  }

  /**
   * Throws or rejects with DamageError if the write needs a damaged record; see `checkWrite`. It
   * returns a promise only for many keys, or while the store waits for its disk.
   */
  checkWrite(request: Request, hasAuth = false, job?: () => Job): Promise<void> | undefined {
    if (this.isLoading) return undefined;
    const isThorough = this.#options.damage?.finding !== undefined;
    if (isThorough) checkEndOfHistory(this.#backend);
    const hasHoleInGraves = isThorough && Boolean(this.#backend.holesOf?.('graves').length);
    const parts = { backend: this.#backend, index: this.#index, bounds: this.#readBounds };
    const depth = { isThorough, hasHoleInGraves, hasAuth };
    return checkWrite(parts, request, depth, this.ahead, async () => {
      await this.sharing.scheduler.turn(job?.() ?? unrefusableJob('a write'));
      this.#checkOpen();
    });
  }

  /** Drops all that was derived from reads, once the store has turned out to be damaged. */
  forgetReads(): void {
    this.#lists.changedAnywhere();
    this.#lists.compacted(Number.POSITIVE_INFINITY);
    this.#keys = undefined;
  }

  /** Runs one step of a scan. Throws Stopped if the store is closed. */
  advanceScan(scan: VersionScan, clock: Clock): void {
    this.#checkOpen();
    let recordsLeft: number = (this.#options.limits ?? limits).readSlice.keysMax;
    // The time runs from the first record, so that a slow seek does not use up every step.
    let endMs: number | undefined;
    const isLate = (): boolean => {
      const nowMs = clock.monotonicMs();
      endMs ??= nowMs + scanStepMs;
      return --recordsLeft <= 0 || nowMs > endMs;
    };
    this.#backend.read((txn) => scan.step(txn, this.#index, this.#compactRevision, isLate));
  }

  /** Pending while a large entry is applied over several turns; see `Backend.longWrite`. */
  get longWrite(): Promise<void> | undefined {
    return this.#backend.longWrite;
  }

  /** Counts these prefixes from now on. The caller must advance the scans of new ones. */
  countPrefixes(quotas: readonly PrefixQuota[]): void {
    const isDiskBound = (): boolean => this.ahead.isWorthwhile;
    this.usage = quotas.length > 0 ? new PrefixUsage(quotas, isDiskBound, this.usage) : undefined;
    // The index has no sizes, so counting a change needs the version that it replaces. That version
    // is therefore prefetched too.
    if (quotas.length > 0) this.ahead.previousIsWanted();
  }

  /**
   * Whether the live keys at the start of a range use at least `bytes` of a quota. The count stops
   * after `limits.slowGetKeysMax` keys, or at the first key for which `isCounted` is false.
   */
  holdsBytes(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    bytes: number,
    isCounted: (key: Uint8Array) => boolean,
  ): boolean {
    const range = keyRange(key, rangeEnd);
    if (range === undefined) return false;
    return this.#backend.read((txn) => {
      let [held, keysLeft] = [0, limits.slowGetKeysMax];
      for (const [found, record] of this.#index.range(txn, range.from, range.to)) {
        if (held >= bytes || keysLeft-- === 0 || !isCounted(found)) break;
        const keyValue = liveKeyValue(txn, found, record, this.#currentRevision, 'full');
        if (keyValue !== undefined) held += keyValue.length + quotaBytesPerKey;
      }
      return held >= bytes;
    });
  }

  /** The length of a live key's value. */
  valueBytesOf(key: Uint8Array): number | undefined {
    return this.#backend.read((txn) => {
      const record = this.#index.get(txn, key);
      const keyValue = record && liveKeyValue(txn, key, record, this.#currentRevision, 'full');
      return keyValue && parseKeyValue(keyValue).value.length;
    });
  }

  /**
   * Changes from revision `from` on, oldest first, whole revisions only. The read ends with the
   * revision that reaches `limit` changes or `bytesMax`, or before one that alone has more than
   * `revisionMax` changes.
   * Throws EtcdError Compacted when `from` is below `keptRevision`.
   */
  changes(
    from: number,
    limit: number,
    bytesMax = Infinity,
    revisionMax = Infinity,
  ): { changes: readonly Change[]; nextRevision: number } {
    if (this.isLoading) throw new LoadingError();
    if (from < this.#keptRevision) throw new EtcdError('Compacted');
    const bounds = { limit, bytesMax, revisionMax };
    return this.#backend.read((txn) => readChanges(txn, from, this.#currentRevision, bounds));
  }

  /**
   * Prefetches the history from revision `from` on, and resolves with the number of changes that
   * `changes` can then read. Returns undefined if no prefetch is needed.
   */
  changesAhead(from: number): Promise<number> | undefined {
    return this.ahead.isWorthwhile ? this.ahead.changes(historyKey(from, 0)) : undefined;
  }

  /**
   * The encoded KeyValue at the revision before the change's; undefined when there was none or it
   * is compacted.
   */
  previousKeyValue(change: Change): Uint8Array | undefined {
    // A compacted record may still exist, but the result must not depend on deletion progress.
    if (change.previous === undefined || change.main <= this.#keptRevision) return undefined;
    this.ahead.previousIsWanted();
    return this.#backend.read((txn) => keyValueBefore(txn, change));
  }

  /**
   * Hashes the history up to `revision`; 0 means the current one, and a negative one covers no
   * records. Rejects with Compacted or FutureRev, or with Canceled once `signal` aborts, so that a
   * client retrying after timeouts does not pile up hashes.
   */
  async hashKv(revision: number, signal?: AbortSignal, client?: Client): Promise<HashKvAnswer> {
    while (this.longWrite !== undefined) await this.longWrite;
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
    const job = unrefusableJob('HashKV', client).until(signal);
    this.#checkOpen();
    return await this.#reads.pinned(job, async (pin) => {
      const nextTurn = (): Promise<void> => this.sharing.scheduler.turn(job);
      const hashes = await hashKvOf(
        pin,
        this.#index,
        hashRevision,
        compactRevision,
        nextTurn,
        this.ahead,
      );
      observer?.hashed(((clock?.monotonicMs() ?? 0) - startMs) / 1_000);
      return { ...hashes, compactRevision, hashRevision, revision: currentRevision };
    });
  }

  /** Hashes of the last compactions, oldest first, for the leader's comparison of members. */
  compactionHashes(): readonly HashKvResult[] {
    return this.#compactionHashes;
  }

  // The methods below write and compact. Those that take a `txn` run inside a backend transaction.

  /** Runs `work` as one backend transaction. */
  write<T>(work: (txn: WriteTxn) => T): T {
    return this.#backend.write((txn) => this.#index.gathering(txn, () => work(txn)));
  }

  /** Returns the writer for one backend transaction. Call its `next` before each request. */
  begin(txn: WriteTxn): MvccWriteTxn {
    return new MvccWriteTxn(txn, this.#index, this);
  }

  /** Makes a request's changes the current state. The transaction around it must commit. */
  end(write: MvccWriteTxn): void {
    this.#currentRevision = write.revision;
    if (write.hasSpilled) this.#lists.changedAnywhere();
    else if (write.changes.length > 0) this.#lists.changed(write.changes);
    if (this.#keys !== undefined) this.#keys += write.growth;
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
    if (this.eventsSent === undefined) this.#keptRevision = revision;
    this.#lists.compacted(revision);
    return job;
  }

  /** Moves to `revision`, and schedules a compaction there that waits for no watcher. */
  bump(txn: WriteTxn, revision: number): CompactionJob {
    bumpRevision(txn, revision);
    this.#currentRevision = revision;
    this.#compactRevision = revision;
    this.#keptRevision = revision;
    this.#lists.changedAnywhere();
    this.#lists.compacted(revision);
    return { to: revision, wantsHash: false };
  }

  /** Call it after the transaction of `scheduleCompaction` is committed. One job runs at a time. */
  startCompaction(job: CompactionJob): Promise<void> {
    void this.resumeCompaction();
    const sent = this.eventsSent?.(job.to, this.#stopping.signal).then(() => {
      this.#keptRevision = Math.max(this.#keptRevision, job.to);
    });
    return this.#queue(async () => {
      if (job.bumpedFrom !== undefined) {
        this.#spans = [];
        this.#compactionHashes.length = 0;
      }
      if (sent !== undefined) await sent;
      // A job whose hash is not needed also does the work of the jobs that wait behind it.
      const to = job.wantsHash ? job.to : this.#keptRevision;
      const from = this.#finishedRevision;
      if (job.to > from) await this.#compact({ ...job, from, to });
    });
  }

  /**
   * Starts the sweep that clears `mayHoldOrphans`, or returns undefined if no sweep is needed.
   * Later calls share the same sweep.
   */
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
      if (--this.#pauses === 0) this.#wake();
    };
  }

  #wake(): void {
    for (const resume of this.#resume.splice(0)) resume();
  }

  /**
   * Stops background work and long reads after their current step, so that the backend can be
   * closed. The next start resumes an unfinished compaction.
   */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#stopping.abort();
    this.#wake();
    await this.#reads.stop();
    // The promise of `startCompaction` or `resumeCompaction` reports a failure.
    await this.#compactions.catch(() => {});
  }

  #now(): ReadState {
    this.#checkOpen();
    return {
      index: this.#index,
      currentRevision: this.#currentRevision,
      compactRevision: this.#compactRevision,
      lists: { cache: this.#lists, reader: this.#lists.newReader(), fill: undefined },
      memoryGuard: this.sharing.memory.responseMemoryGuard,
    };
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
      spans: this.#spans,
      ahead: this.ahead,
      nextStep: (rests: boolean) => this.#nextStep(pace, rests),
      revision: () => this.#currentRevision,
      batch: this.#options.compactionBatch,
      pace,
      signal: this.#stopping.signal,
      timed: clock && meter && { clock, meter },
    };
    const end = await runCompaction(context, job).catch(async (error: unknown) => {
      if (!(error instanceof DamageError) || this.#options.damage === undefined) throw error;
      // Start again with a sweep, as after a restart, which runs once the damage is cleared. The
      // wait gives the store's check for damage time to report that damage first.
      await clock?.after(damageRetryMs, this.#stopping.signal).catch(() => {});
      this.#spans = [];
      if (!this.#stopped) await this.#compact({ from: job.to, to: job.to, wantsHash: false });
    });
    if (end === undefined) return;
    const { hash, orphans, spans } = end;
    if (this.#options.rereadsHistory !== true) this.#spans = spans;
    this.#finishedRevision = job.to;
    this.usage?.compacted(job.to);
    if (this.#mayHoldOrphans) observer?.swept(orphans);
    this.#mayHoldOrphans = false;
    if (hash !== undefined) {
      const kept = { hash, compactRevision: job.from, hashRevision: job.to };
      this.#compactionHashes.push(kept);
      observer?.hashKept(kept);
      if (this.#compactionHashes.length > compactionHashesMax) this.#compactionHashes.shift();
    }
    await this.#backend.measureSlack?.();
  }

  #compactionPace(): Pace | undefined {
    const { clock, yieldToLoop } = this.#options;
    if (clock === undefined) return undefined;
    const writes = (): number => this.#currentRevision;
    return new Pace({ clock, yieldToLoop, writes, ...limits.compactionPace });
  }

  async #nextStep(pace: Pace | undefined, rests: boolean): Promise<boolean> {
    while ((this.#pauses > 0 || this.#options.damage?.finding !== undefined) && !this.#stopped) {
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

function* oneRange(query: RangeQuery): ReadSteps<RangeResult> {
  return yield query;
}
