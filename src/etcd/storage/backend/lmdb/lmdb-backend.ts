import { closeSync, fstatSync, openSync } from 'node:fs';
import type { RootDatabase } from 'lmdb';
import { assert } from '../../../../base/assert.ts';
import { utf8Bytes, utf8Text } from '../../../../base/bytes.ts';
import type { Clock } from '../../../../base/clock.ts';
import type { Log } from '../../../../base/log.ts';
import { exitError } from '../../../../base/reports/exit-reason.ts';
import { leadsTo, movedError } from '../../file-system/anchored-disk.ts';
import { type Disk, type FileIdentity, withPath } from '../../file-system/disk.ts';
import { unsyncedDisk } from '../../file-system/unsynced-disk.ts';
import {
  type Bucket,
  buckets,
  type Changes,
  type CommittingBackend,
  type FileAccess,
  type FileCommit,
  type LoadedRange,
  type OpenCursor,
  type PinnedRead,
  type RangeToLoad,
  type ReadTxn,
  type Urgency,
  type WriteTxn,
} from '../backend.ts';
import { NewStore } from '../bulk-load/new-store.ts';
import { copyPacked } from '../bulk-load/packed-copy.ts';
import { keyCrcOf, sideKey, sideValue } from '../checksums/record-checksum.ts';
import type { PageRun } from '../prefetch/page-loader.ts';
import { ScanAhead, scanStepBytes } from '../prefetch/scan-ahead.ts';
import { StorePrefetch } from '../prefetch/store-prefetch.ts';
import type { FileBackend, WalkOptions } from '../replaceable-backend.ts';
import { type Checkpoint, pageCountOf, writeCheckpoint } from './checkpoint-file.ts';
import { fileCursors, fileTables } from './file-cursor.ts';
import { FileGaps } from './file-gaps.ts';
import { type Mapping, mappingOf } from './file-mapping.ts';
import { FreeListSorter } from './free-list.ts';
import { IndexLeaves } from './index-leaves.ts';
import {
  ABORT,
  bindingEntry,
  type Internals,
  nativeAddon,
  oldestReader,
  openBuckets,
  openRoot,
  writingThread,
} from './lmdb-binding.ts';
import { CommitInstructions } from './lmdb-commit.ts';
import { maybeWriteFailure } from './lmdb-errors.ts';
import {
  checkAddressSpace,
  checkBindingVersion,
  keepLocksInMemory,
  mapMarginBytes,
} from './lmdb-open.ts';
import { type Meta, newestMeta } from './lmdb-page.ts';
import { type Dbs, LmdbTxn, type Pin } from './lmdb-txn.ts';
import { type PageWrite, writePages, writePagesSync } from './page-writes.ts';
import {
  checkpointName,
  dataName,
  metaBytes,
  pageBytes,
  prepareFile,
  readMetaPages,
  restrictToOwner,
} from './prepare-file.ts';
import { renewReader, replaceReader } from './shared-reader.ts';
import { ensureStoreId } from './store-id.ts';
import { StoreSync } from './store-sync.ts';
import { verifyCheckpoint } from './verify-checkpoint.ts';
import { checkBeforeOpen, walkCommit } from './walk-commit.ts';

const formatVersion = '1';
const formatKey = Buffer.from('format');
const metaPageCount = metaBytes / pageBytes;

export type LmdbOptions = {
  /** A dedicated folder, created if missing. The caller holds the lock against other processes. */
  readonly dir: string;
  /** Used for the checkpoint file. The lmdb file itself is always on the real disk. */
  readonly disk: Disk;
  readonly log: Log;
  /** When false, checkpoints are not synced and do not survive a power loss. */
  readonly isSynced?: boolean;
  /** Decides the size of lmdb's memory map. The store may be larger, or grow larger. */
  readonly quotaBytes?: number;
  /**
   * True if the caller writes only through `withChecksums`. Otherwise the checkpoint file loses its
   * checksums mark, as it does under an earlier release, and copies of the store gain no checksums.
   */
  readonly keepsChecksums?: boolean;
  /** For metrics. */
  readonly commitMeter?: CommitMeter | undefined;
};

/** Measures commit time, excluding the transaction's callback. */
export type CommitMeter = {
  readonly clock: Clock;
  readonly committed: (seconds: number) => void;
};

/** The state that a checkpoint captures. */
type Moment = { readonly pin: Pin; readonly metaPages: Uint8Array; readonly sizeBytes: number };

/**
 * The store on disk. Commits are not synced; `checkpoint` syncs and records how to roll back to
 * that state. A pin is a read transaction that stays open. One pin holds the latest checkpoint, so
 * lmdb does not reuse the checkpoint's pages. docs/adr/0003-durability.md describes the steps and
 * what a crash in each leaves.
 */
export class LmdbBackend implements CommittingBackend, FileBackend {
  readonly hasChecksums: boolean;
  readonly #options: LmdbOptions;
  readonly #root: RootDatabase<Uint8Array, Uint8Array>;
  readonly #dbs: Dbs;
  readonly #fd: number;
  readonly #identity: FileIdentity;
  readonly #txn: LmdbTxn;
  readonly #latest: LmdbTxn;
  readonly #commits: CommitInstructions;
  readonly #gaps: FileGaps;
  readonly #freeList: FreeListSorter;
  /** Undefined if nothing is synced. */
  readonly #sync: StoreSync | undefined;
  /** The number of synchronous transactions so far. */
  #writeCount = 0;
  #commitCount = 0;
  #checkpointPin: Pin;
  #sizeAtCheckpoint: number;
  /** Cached, because every write needs it and only a commit changes it. */
  #knownSizeBytes: number | undefined;
  /** Cached too, because every request needs it while the file is as large as the quota. */
  #knownInUseBytes: number | undefined;
  #knownMeta: Meta | undefined;
  #committing: Promise<void> | undefined;
  /**
   * Set while a checkpoint waits for the running commit to end, or works between two commits. The
   * next commit waits for this promise.
   */
  #pinning: Promise<void> | undefined;
  /**
   * False after a commit that failed, or that wrote only a part of a caller's transaction. No
   * checkpoint may be taken then.
   */
  #isWhole = true;
  #isBeforeMoment = false;
  #running: Promise<void> | undefined;
  /** Whether a caller waits for the running checkpoint. */
  #isAwaited = false;
  #next: Promise<void> | undefined;
  #failure: Error | undefined;
  #prefetch: StorePrefetch | undefined;
  #isClosing = false;
  #mapping: Mapping | undefined;
  /** The size of lmdb's memory map. It is read together with `#knownSizeBytes`. */
  #mapBytes = 0;

  static async open(options: LmdbOptions): Promise<LmdbBackend> {
    checkBindingVersion(bindingEntry);
    await verifyCheckpoint(options);
    const checkpoint = await prepareFile(options);
    if (checkpoint?.hasChecksums === true) {
      await withPath(options.disk, `${options.dir}/${dataName}`, checkBeforeOpen);
    }
    let backend: LmdbBackend | undefined;
    try {
      // The constructor creates missing tables.
      const create = (path: string): LmdbBackend => new LmdbBackend(options, path, checkpoint);
      backend = await withPath(options.disk, `${options.dir}/${dataName}`, create);
      backend.#checkFormat();
      return backend;
    } catch (error) {
      if (backend !== undefined) await backend.#release();
      throw maybeWriteFailure(options.dir, error) ?? error;
    }
  }

  private constructor(options: LmdbOptions, path: string, checkpoint: Checkpoint | undefined) {
    const wholePages =
      checkpoint?.metaPages !== undefined && checkpoint.isWhole
        ? pageCountOf(checkpoint.metaPages)
        : metaPageCount;
    const isMarked = checkpoint === undefined || checkpoint.hasChecksums === true;
    this.hasChecksums = isMarked && options.keepsChecksums === true;
    this.#options = options;
    this.#root = openRoot(path, { quotaBytes: options.quotaBytes });
    keepLocksInMemory(path);
    // Open before the first write: a sync reports every write failure since the open.
    this.#fd = openSync(path, 'r+');
    this.#identity = fstatSync(this.#fd, { bigint: true });
    ensureStoreId(this.#fd, this.#identity);
    this.#gaps = new FileGaps(this.#fd, wholePages);
    this.#freeList = new FreeListSorter(this.#fd, () => oldestReader(this.#root));
    this.#sync = options.isSynced === false ? undefined : this.#openSync(path);
    restrictToOwner(this.#fd, `${options.dir}/${dataName}`, options.log);
    // Pin before the first write transaction, while the state matches the checkpoint on disk.
    this.#checkpointPin = this.#pinLatest();
    this.#dbs = openBuckets(this.#root);
    renewReader(this.#root as unknown as Internals);
    this.#txn = new LmdbTxn(this.#dbs, undefined);
    this.#latest = new LmdbTxn(this.#dbs, undefined, true);
    this.#commits = new CommitInstructions(writingThread(this.#root, this.#dbs));
    this.#sizeAtCheckpoint = this.sizeBytes();
  }

  #openSync(path: string): StoreSync {
    return new StoreSync({
      fd: this.#fd,
      path,
      share: this.#options.disk.share,
      log: this.#options.log,
      sizeBytes: () => this.sizeBytes(),
      isAwaited: () => this.#isAwaited || this.#next !== undefined || this.#isClosing,
    });
  }

  read<T>(fn: (txn: ReadTxn) => T): T {
    return fn(this.#txn);
  }

  /** Writes are synchronous, so no backpressure is needed. */
  room(): undefined {}

  async drain(): Promise<void> {}

  get latest(): ReadTxn {
    return this.#latest;
  }

  async load(bucket: Bucket, keys: readonly Uint8Array[]): Promise<void> {
    if (keys.length > 0) await this.#prefetcher().table(this.#lastMeta(), bucket).keys(keys);
  }

  async loadRange(bucket: Bucket, range: RangeToLoad): Promise<LoadedRange> {
    return await this.#prefetcher().table(this.#lastMeta(), bucket).range(range);
  }

  /**
   * The prefetcher is made on first use, because a store that fits into memory may never need it.
   */
  #prefetcher(): StorePrefetch {
    if (this.#isClosing) throw new Error('the store is closed');
    this.#prefetch ??= new StorePrefetch(this.#fd, () => this.sizeBytes());
    return this.#prefetch;
  }

  /** Only prefetches may use this, because a running commit may be writing the meta page. */
  #lastMeta(): Meta {
    this.#knownMeta ??= newestMeta(readMetaPages(this.#fd));
    return this.#knownMeta;
  }

  replaceReader(): void {
    replaceReader(this.#root as unknown as Internals);
  }

  #forgetLastCommit(): void {
    renewReader(this.#root as unknown as Internals);
    this.#knownSizeBytes = undefined;
    this.#knownInUseBytes = undefined;
    this.#knownMeta = undefined;
  }

  #scanAhead(): ScanAhead {
    return new ScanAhead(async (position) => {
      const run = { page: Math.floor(position / pageBytes), count: scanStepBytes / pageBytes };
      if (!this.#isClosing) await this.#prefetcher().load([run]);
    });
  }

  /** Returns lmdb's memory map, limited to the file's size. */
  #mappingOf(fd: number): Mapping | undefined {
    const { size: bytes } = fstatSync(fd);
    // The binding (the npm package `lmdb`) keeps an outgrown mapping until it closes, and an open
    // file never shrinks.
    const whole = (this.#mapping ??= mappingOf(fd));
    return whole && bytes <= whole.bytes ? { ...whole, bytes } : undefined;
  }

  indexPlaces(): IndexLeaves {
    const fd = this.#fd;
    return new IndexLeaves(fileTables(() => fd, readMetaPages(fd), this.#mappingOf(fd)));
  }

  pin(): PinnedRead {
    const begun = this.#writeCount + this.#commitCount;
    let isOpen = true;
    const fd = (): number => {
      if (isOpen && !this.#isClosing) return this.#fd;
      throw new Error('the state that was being read has been replaced or closed');
    };
    // The meta pages are stable only between commits, so cursors wait for a running commit and
    // include it. The pin itself may or may not include that commit; the write-behind layers above
    // hide the difference.
    const cursors = async (access?: FileAccess): Promise<OpenCursor> => {
      if (this.#committing !== undefined) await this.#committing;
      assert(begun === this.#writeCount + this.#commitCount, 'cursors directly follow their pin');
      const mapping = access === 'mapped' ? this.#mappingOf(fd()) : undefined;
      return fileCursors(fd, readMetaPages(fd()), this.#scanAhead(), mapping);
    };
    const laterCommit = async (): Promise<FileCommit | undefined> => {
      try {
        while (this.#committing !== undefined) await this.#committing;
        if (this.#failure !== undefined) return undefined;
        const meta = newestMeta(readMetaPages(fd()));
        return { fd: fd(), meta, mapping: this.#mappingOf(fd()), hasChecksums: this.hasChecksums };
      } catch {
        // Either the pin is closed or the disk has failed. The writer reports a failed disk.
        return undefined;
      }
    };
    const pinned = closing(new LmdbTxn(this.#dbs, this.#pinLatest()), () => {
      isOpen = false;
    });
    return Object.assign(pinned, { cursors, laterCommit });
  }

  write<T>(fn: (txn: WriteTxn) => T): T {
    // The binding could run this transaction ahead of a commit that was requested earlier.
    assert(this.#committing === undefined, 'no write while a commit runs');
    if (this.#failure !== undefined) throw this.#failure;
    this.#writeCount += 1;
    try {
      writePagesSync(this.#fd, this.#prepareTransaction());
      return this.#measured(fn);
    } catch (error) {
      throw this.#writeFailure(error);
    } finally {
      this.#forgetLastCommit();
    }
  }

  /**
   * Makes every transaction begin without a free list in the binding's memory, so that the binding
   * saves all of the list that it loads. If the binding keeps a list from an earlier transaction,
   * it saves only a part, and can then abort over a missing record. It keeps an exhausted list
   * whatever the options say, but drops the list when a transaction is rolled back
   * (docs/internals/lmdb.md). Returns the page writes that must precede the transaction.
   */
  #prepareTransaction(changes?: Changes): readonly PageWrite[] {
    this.#root.transactionSync(() => ABORT);
    renewReader(this.#root as unknown as Internals);
    const reachedBytes = this.sizeBytes() + mapMarginBytes;
    if (reachedBytes <= this.#mapBytes) return this.#freeList.sortIfDue(this.sizeBytes(), changes);
    // When the file outgrows its memory map, the binding adds a map of twice the size.
    checkAddressSpace(2 * reachedBytes);
    return [];
  }

  #writeFailure(cause: unknown): unknown {
    const failure = maybeWriteFailure(this.#options.dir, cause);
    if (failure !== undefined) this.#failure = failure;
    return failure ?? cause;
  }

  #measured<T>(fn: (txn: WriteTxn) => T): T {
    const { commitMeter: meter } = this.#options;
    if (meter === undefined) return this.#root.transactionSync(() => fn(this.#txn));
    let writtenMs = 0;
    const result = this.#root.transactionSync(() => {
      const answer = fn(this.#txn);
      writtenMs = meter.clock.monotonicMs();
      return answer;
    });
    meter.committed((meter.clock.monotonicMs() - writtenMs) / 1_000);
    return result;
  }

  get awaitsCheckpoint(): boolean {
    return this.#isBeforeMoment || this.#next !== undefined;
  }

  get isPacing(): boolean {
    return this.#sync?.isPacing === true;
  }

  async commit(parts: Iterable<Changes>, isWhole = true): Promise<void> {
    assert(isWhole || !this.awaitsCheckpoint, 'a checkpoint finds the store whole');
    while (this.#pinning !== undefined) await this.#pinning;
    if (this.#failure !== undefined) throw this.#failure;
    assert(this.#committing === undefined, 'one commit at a time');
    const running = this.#commitParts(parts, isWhole);
    this.#committing = running;
    this.#commitCount += 1;
    try {
      await running;
    } catch (error) {
      // Some parts may be in the file, so no checkpoint may follow, whatever the cause.
      const failure = this.#writeFailure(error);
      this.#failure ??= new Error('a commit failed', { cause: failure });
      throw failure;
    } finally {
      this.#committing = undefined;
    }
  }

  async #commitParts(parts: Iterable<Changes>, isWhole: boolean): Promise<void> {
    const { commitMeter: meter } = this.#options;
    this.#isWhole = false;
    for (const part of parts) {
      const startMs = meter?.clock.monotonicMs() ?? 0;
      // Gaps are pages of the file that were never written (file-gaps.ts). If many pages have not
      // been checked for gaps, as after opening a file that has gaps, the next checkpoint fills the
      // gaps instead.
      const fillsGaps = !this.#gaps.isFarBehind(this.#pageCount());
      const sorting = this.#prepareTransaction(part);
      if (sorting.length > 0) await writePages(this.#fd, sorting);
      const status = await this.#commits.run(part);
      if (status !== 0) nativeAddon.lmdbError(status);
      this.#forgetLastCommit();
      meter?.committed((meter.clock.monotonicMs() - startMs) / 1_000);
      // Fill the gaps now, while the new pages are still in the CPU cache. The next checkpoint then
      // need not wait for that.
      if (fillsGaps) await this.#gaps.fillAfterCommit(this.#pageCount());
      this.#sync?.committed(part.count, this.#running !== undefined);
    }
    this.#isWhole = isWhole;
  }

  /**
   * All calls during a running checkpoint share the next checkpoint, which covers their commits.
   */
  checkpoint(urgency: Urgency = 'awaited'): Promise<void> {
    if (this.#running === undefined) return this.#startCheckpoint(urgency);
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      return this.#startCheckpoint('awaited');
    });
    return this.#next;
  }

  sizeBytes(): number {
    if (this.#knownSizeBytes === undefined) {
      const { lastPageNumber, mapSize } = (this.#root as unknown as Internals).env.info();
      this.#knownSizeBytes = (lastPageNumber + 1) * pageBytes;
      this.#mapBytes = mapSize;
    }
    return this.#knownSizeBytes;
  }

  sizeInUseBytes(): number {
    this.#knownInUseBytes ??= this.#countInUseBytes();
    return this.#knownInUseBytes;
  }

  #countInUseBytes(): number {
    let pages = 2;
    for (const bucket of buckets) {
      const db = this.#dbs[bucket] as unknown as Internals;
      db.ensureReadTxn();
      const stat = db.db.stat();
      pages += stat.treeBranchPageCount + stat.treeLeafPageCount + stat.overflowPages;
    }
    return Math.min(pages * pageBytes, this.sizeBytes());
  }

  growthSinceCheckpointBytes(): number {
    return Math.max(0, this.sizeBytes() - this.#sizeAtCheckpoint);
  }

  /** The caller must let the copy end before it calls `close`. */
  async copyTo(dir: string, afterStep?: () => Promise<void>): Promise<void> {
    const { isSynced = true, keepsChecksums = false } = this.#options;
    await createEmptyStore({ ...this.#options, dir });
    const target = await NewStore.open(this.#options.disk, dir);
    try {
      await this.#withCommit(async (commit) => {
        const prefetchOf = (bucket: Bucket) => this.#prefetcher().table(commit.meta, bucket);
        await copyPacked(commit, prefetchOf, target, { afterStep, keepsChecksums });
      });
      await target.finish(isSynced, keepsChecksums);
    } finally {
      await target.close();
    }
  }

  /** Checks all pages and records. The caller must let this walk end before it calls `close`. */
  walk(options: WalkOptions): Promise<void> {
    const load = (runs: readonly PageRun[]) => this.#prefetcher().load(runs);
    return this.#withCommit((commit) => walkCommit(commit, load, options));
  }

  async #withCommit(use: (commit: FileCommit) => Promise<void>): Promise<void> {
    const pin = this.pin();
    try {
      const commit = await pin.laterCommit?.();
      if (commit === undefined) throw this.#failure ?? new Error('the store cannot be read');
      await use(commit);
    } finally {
      pin.close();
    }
  }

  /** The file is released even if the checkpoint fails, so that removing it frees its space. */
  async close(): Promise<void> {
    try {
      if (this.#failure === undefined) await this.checkpoint();
    } finally {
      await this.#release();
    }
  }

  async #release(): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    await Promise.allSettled([this.#prefetch?.close(), this.#running]);
    await this.#sync?.close();
    this.#checkpointPin.done();
    await this.#root.close();
    closeSync(this.#fd);
  }

  /**
   * Checks the format record and rewrites it on every open, to work around a crash in the binding.
   * If the first transaction frees many pages in a file that has no free pages (such as a copy),
   * the binding searches the free list while its first page is still empty. This small transaction
   * initializes the list safely.
   */
  #checkFormat(): void {
    const bytes = this.#txn.get('local', formatKey);
    const found = bytes === undefined ? formatVersion : utf8Text(bytes);
    if (found !== formatVersion) {
      const message = `${this.#options.dir} has store format ${found}, this is ${formatVersion}`;
      // A store of a later format would have another mark in its checkpoint file. So with our
      // checksums mark, an unknown format means damage.
      throw exitError(this.hasChecksums ? 'DamagedData' : 'Other', message);
    }
    this.write((txn) => {
      const value = utf8Bytes(formatVersion);
      txn.put('local', formatKey, value);
      if (bytes !== undefined || !this.hasChecksums) return;
      txn.put('checksums', sideKey('local', formatKey), sideValue(keyCrcOf(formatKey), value));
    });
  }

  #pinLatest(): Pin {
    // Otherwise the binding may hand out the transaction that earlier reads used.
    renewReader(this.#root as unknown as Internals);
    return this.#root.useReadTransaction();
  }

  #startCheckpoint(urgency: Urgency): Promise<void> {
    this.#isAwaited = urgency === 'awaited';
    this.#running = this.#runCheckpoint().finally(() => {
      this.#isAwaited = false;
      this.#running = undefined;
    });
    return this.#running;
  }

  /** The pin and the meta pages must match, so no commit may run between them on any thread. */
  #moment(): Moment {
    if (this.#failure !== undefined) throw this.#failure;
    assert(this.#committing === undefined, 'a checkpoint begins between commits');
    assert(this.#isWhole, 'a checkpoint holds whole transactions');
    this.#gaps.fillRest(this.#pageCount());
    const pin = this.#pinLatest();
    return { pin, metaPages: readMetaPages(this.#fd), sizeBytes: this.sizeBytes() };
  }

  /** Runs `work` after the current commit and holds back new commits until it finishes. */
  async #betweenCommits<T>(work: () => T | Promise<T>): Promise<T> {
    let release = (): void => {};
    this.#pinning = new Promise((resolve) => {
      release = resolve;
    });
    try {
      // A failure is reported to the commit's own caller.
      await this.#committing?.catch(() => undefined);
      return await work();
    } finally {
      this.#pinning = undefined;
      release();
    }
  }

  async #nextMoment(): Promise<Moment> {
    while (this.#gaps.isFarBehind(this.#pageCount())) {
      await this.#betweenCommits(() => this.#gaps.fillSome(() => this.#writeCount));
    }
    if (this.#committing === undefined) return this.#moment();
    return await this.#betweenCommits(() => this.#moment());
  }

  #pageCount(): number {
    return this.sizeBytes() / pageBytes;
  }

  /** The order of these steps is essential; read ADR 0003 before changing it. */
  async #runCheckpoint(): Promise<void> {
    this.#isBeforeMoment = true;
    const { pin, metaPages, sizeBytes } = await this.#nextMoment();
    this.#isBeforeMoment = false;
    try {
      const { disk, dir, isSynced = true } = this.#options;
      await this.#sync?.sync(newestMeta(Buffer.from(metaPages)));
      // Check the file itself, because a tool like rsync replaces files and leaves their folders in
      // place.
      const path = `${dir}/${dataName}`;
      if (!(await withPath(disk, path, (route) => leadsTo(route, this.#fd))))
        throw movedError(path);
      const checkpoint = { isWhole: isSynced, hasChecksums: this.hasChecksums, metaPages };
      await writeCheckpoint(disk, dir, checkpointName, checkpoint, this.#identity);
    } catch (cause) {
      pin.done();
      // A failed sync may have dropped dirty pages: nothing more may be built on this file.
      this.#failure = new Error(
        `cannot write to ${this.#options.dir}/${checkpointName}, the store takes no more writes`,
        { cause },
      );
      throw this.#failure;
    }
    this.#checkpointPin.done();
    this.#checkpointPin = pin;
    this.#sizeAtCheckpoint = sizeBytes;
  }
}

/**
 * Creates a store for `NewStore` to fill. Even the format record is deleted, because only an empty
 * table can get a new tree.
 */
export async function createEmptyStore({ dir, disk, log }: LmdbOptions): Promise<void> {
  const empty = await LmdbBackend.open({ dir, disk: unsyncedDisk(disk), log, isSynced: false });
  try {
    empty.write((txn) => txn.delete('local', formatKey));
  } finally {
    await empty.close();
  }
}

/**
 * Opens the latest commit of an unused file read-only, for offline tools. Unlike a member's start
 * (prepare-file.ts), it does not roll the file back first.
 */
export function openLmdbToRead(dir: string): PinnedRead {
  const root = openRoot(`${dir}/${dataName}`, { readOnly: true });
  const pinned = new LmdbTxn(openBuckets(root), root.useReadTransaction());
  return closing(pinned, () => void root.close());
}

function closing(pinned: LmdbTxn, then: () => void): PinnedRead {
  const close = pinned.close.bind(pinned);
  return Object.assign(pinned, {
    close: () => {
      close();
      then();
    },
  });
}
