import { assert } from '../../../../base/assert.ts';
import type { Clock } from '../../../../base/clock.ts';
import { memoryShare } from '../../../../base/system/memory-share.ts';
import { EtcdError } from '../../../../proto/errors.ts';
import { type Limits, limits as usualLimits } from '../../../config/limits.ts';
import type {
  Bucket,
  CommittingBackend,
  LoadedRange,
  LongWrite,
  PinnedRead,
  RangeToLoad,
  ReadTxn,
  Urgency,
  WriteTxn,
} from '../backend.ts';
import { CountedPin } from '../counted-pin.ts';
import { pageBytes } from '../lmdb/prepare-file.ts';
import type { FileBackend, WalkOptions } from '../replaceable-backend.ts';
import { splitCommit } from './commit-parts.ts';
import { Lane, type LaneView } from './lane.ts';
import { LayeredTxn } from './layered-txn.ts';
import { ChunkPool, chunkBytes, type PendingWrites } from './pending-writes.ts';
import type { Layer } from './read-cache.ts';

/** Which pending writes a commit takes: only those of the table `history`, or all. */
type Scope = 'history' | 'all';

/** What readers see during a long write, which is explained at `WriteBehindBackend`. */
type Before = {
  readonly view: ReadTxn;
  readonly pin: () => PinnedRead;
  /** The layers that were pending then. */
  readonly layers: ReadonlySet<Layer>;
};

/**
 * Each pinned view (a `PinnedRead`) adds a layer, and each lookup visits all layers, so their
 * number is bounded.
 */
const layersMax = 64;

/**
 * A backend that applies writes in memory and commits them later, in batches and off the event
 * loop. Pending writes overlay the underlying store, so every read sees every write.
 *
 *   write ──▶ active layer ──commit or pin──▶ frozen layers ──committed──▶ store below
 *
 * There are two stacks of such layers, called lanes. One is for the bucket `history` (all versions
 * of keys, by revision), whose records are large and go to the end of the table, so it is committed
 * soon. The other buckets are small and change pages everywhere, so they wait as long as they can,
 * usually for a checkpoint (a sync of the store, from which a start can begin). A checkpoint is
 * taken only after a commit of both lanes, and so holds whole transactions. No acknowledged write
 * is lost: a start goes back to the checkpoint and replays the log from its applied index
 * (docs/adr/0003-durability.md and 0013).
 *
 * A long write is one transaction that may be larger than memory (`LongWrite`). A commit is whole
 * if it leaves the store with complete transactions only, and partial otherwise. Before a long
 * write, everything pending goes into one whole commit. The long write then reaches the store in
 * partial commits, which are never checkpointed. So a crash during a long write is like any other
 * crash between two checkpoints.
 */
export class WriteBehindBackend implements FileBackend {
  readonly #below: CommittingBackend & FileBackend;
  readonly #clock: Clock;
  readonly #partChangesMax: number;
  readonly #backlogBytes: number;
  readonly #pool: ChunkPool;
  readonly #history: Lane;
  readonly #keys: Lane;
  readonly #view: LayeredTxn;
  #committing: Promise<void> | undefined;
  /** Checkpoints that have not been handed to the store yet. */
  #checkpointsDraining = 0;
  #wholeCommits = 0;
  #isTimed = false;
  #pins = 0;
  readonly #closing = new AbortController();
  #failure: Error | undefined;
  #before: Before | undefined;
  #longWrite: Promise<void> | undefined;
  #lastCheckpoint: Promise<void> | undefined;

  /** `memoryBytes` defaults to the container's limit; a small one shrinks commits and the cache. */
  constructor(
    below: CommittingBackend & FileBackend,
    clock: Clock,
    {
      memoryBytes,
      limits = usualLimits,
    }: { memoryBytes?: number | undefined; limits?: Limits } = {},
  ) {
    const { historyBytes, keysBytes, partChangesMax } = limits.commit;
    // lmdb holds a copy of each changed page in memory, and every key may be on its own page.
    this.#partChangesMax = memoryShare(partChangesMax, 1 / 16 / pageBytes, memoryBytes);
    this.#backlogBytes = memoryShare(limits.pendingBacklogBytesMax, 1 / 32, memoryBytes);
    // The pool holds the whole backlog. While a checkpoint writes to a slow disk in portions,
    // commits are rare, and pending writes fill most of the backlog between them.
    const pool = new ChunkPool(this.#backlogBytes / chunkBytes);
    const cacheBytes = memoryShare(limits.readCacheBytesMax, 1 / 32, memoryBytes);
    const lookupsMin = limits.readCacheLookupsMin;
    const cacheOf = (share: number) => ({ bytesMax: share * cacheBytes, lookupsMin, clock });
    // A key's record in the history is several times as large as the one in the index.
    this.#history = new Lane(pool, historyBytes, cacheOf(2 / 3));
    this.#keys = new Lane(pool, memoryShare(keysBytes, 1 / 64, memoryBytes), cacheOf(1 / 3));
    this.#pool = pool;
    this.#below = below;
    this.#clock = clock;
    this.#view = new LayeredTxn(below.latest, this.#history, this.#keys);
  }

  read<T>(fn: (txn: ReadTxn) => T): T {
    return fn(this.#before?.view ?? this.#view);
  }

  async load(bucket: Bucket, keys: readonly Uint8Array[]): Promise<void> {
    const absent = keys.filter((key) => !this.#view.isInMemory(bucket, key));
    if (absent.length > 0) await this.#below.load(bucket, absent);
  }

  loadRange(bucket: Bucket, range: RangeToLoad): Promise<LoadedRange> {
    return this.#below.loadRange(bucket, range);
  }

  pin(): PinnedRead {
    // Cursors would show the part of a failed long write that has reached the file.
    if (this.#before !== undefined && this.#failure !== undefined) throw new EtcdError('Stopped');
    if (this.#pins >= usualLimits.storePinsMax) throw new EtcdError('RequestTooManyRequests');
    return this.#before?.pin() ?? this.#pin();
  }

  beginLongWrite(): LongWrite {
    assert(this.#before === undefined, 'long writes follow each other');
    const view = this.#pin();
    let handles = 0;
    const pin = (): PinnedRead => {
      handles += 1;
      return new CountedPin(view, () => {
        if (--handles === 0) view.close();
      });
    };
    const own = pin();
    const { promise, resolve } = Promise.withResolvers<void>();
    const layers = new Set([...this.#history.freeze(), ...this.#keys.freeze()]);
    this.#before = { view, pin, layers };
    this.#longWrite = promise;
    const wake = (): void => {
      this.#longWrite = undefined;
      resolve();
    };
    return {
      end: () => {
        this.#before = undefined;
        own.close();
        wake();
        this.#afterWrite();
      },
      // Readers keep seeing the state before the long write until the member has stopped.
      fail: (error) => {
        this.#failure ??= error;
        wake();
      },
    };
  }

  get longWrite(): Promise<void> | undefined {
    return this.#longWrite;
  }

  #pin(): PinnedRead {
    const [history, keys] = [frozenView(this.#history), frozenView(this.#keys)];
    const layers = [...history.layers, ...keys.layers];
    const below = this.#below.pin();
    this.#pins += 1;
    for (const layer of layers) layer.hold();
    return new LayeredTxn(below, history, keys, {
      laterCommit: () =>
        this.drain().then(
          () => below.laterCommit?.(),
          () => undefined,
        ),
      close: () => {
        this.#pins -= 1;
        below.close();
        for (const layer of layers) layer.release();
      },
    });
  }

  write<T>(fn: (txn: WriteTxn) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    const history = this.#history.active;
    const keys = this.#keys.active;
    history.begin();
    keys.begin();
    this.#view.fillsCache = false;
    try {
      return fn(this.#view);
    } catch (error) {
      history.rollBack();
      keys.rollBack();
      throw error;
    } finally {
      this.#view.fillsCache = true;
      this.#afterWrite();
    }
  }

  room(): Promise<void> | undefined {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#before !== undefined) return this.#roomInLongWrite();
    const isShallow = this.#keys.layers.length <= layersMax;
    if (isShallow && this.#pendingBytes() <= this.#backlogBytes) return undefined;
    return this.#committing ?? this.#commit('all');
  }

  /**
   * Backpressure during a long write. It starts a commit early, because later counts and scans must
   * merge whatever is still pending. But it makes the writer wait only when the backlog is full,
   * because a commit takes longer than making the writes that it contains.
   */
  #roomInLongWrite(): Promise<void> | undefined {
    const share = this.#pendingBytes() / this.#backlogBytes;
    if (share > 1 / 16 && this.#committing === undefined && !this.#mustStayWhole) {
      this.#commit('all').catch(() => undefined);
    }
    return share > 1 ? (this.#committing ?? this.#lastCheckpoint) : undefined;
  }

  async drain(only?: 'history'): Promise<void> {
    while (this.#longWrite !== undefined) await this.#longWrite;
    if (this.#failure !== undefined) throw this.#failure;
    const pending = [...this.#history.freeze(), ...(only === undefined ? this.#keys.freeze() : [])];
    while (pending.some((layer) => !layer.committed)) {
      await (this.#committing ?? this.#commit(only ?? 'all'));
    }
  }

  get hasChecksums(): boolean | undefined {
    return this.#below.hasChecksums;
  }

  /**
   * Checks the store on disk for damage. Pending writes are not on the disk, so the check need not
   * wait for them.
   */
  async walk(options: WalkOptions): Promise<void> {
    await this.#below.walk?.(options);
  }

  /** The copy includes all writes made before the call, and any part of later ones. */
  async copyTo(dir: string, afterStep?: () => Promise<void>): Promise<void> {
    await this.drain();
    await this.#below.copyTo(dir, afterStep);
  }

  async checkpoint(urgency?: Urgency): Promise<void> {
    while (this.#longWrite !== undefined) await this.#longWrite;
    this.#lastCheckpoint = this.#whenWhole(() => this.#below.checkpoint(urgency));
    try {
      await this.#lastCheckpoint;
    } catch (error) {
      // The store below takes no more commits, so a write must not seem to succeed.
      this.#failure ??= error instanceof Error ? error : new Error(String(error));
      throw error;
    }
  }

  /** Includes pending writes, so that they count against the quota. */
  sizeBytes(): number {
    return this.#below.sizeBytes() + this.#pendingBytes();
  }

  sizeInUseBytes(): number {
    return this.#below.sizeInUseBytes() + this.#pendingBytes();
  }

  growthSinceCheckpointBytes(): number {
    return this.#below.growthSinceCheckpointBytes();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    while (this.#longWrite !== undefined) await this.#longWrite;
    let closing: Promise<void> | undefined;
    const closeBelow = (): Promise<void> => (closing ??= this.#below.close());
    try {
      if (this.#failure === undefined) await this.#whenWhole(closeBelow);
    } finally {
      await closeBelow();
    }
  }

  /** Drains, and calls `checkpoint` before a commit can make the store partial again. */
  async #whenWhole(checkpoint: () => Promise<void>): Promise<void> {
    this.#checkpointsDraining += 1;
    let done: Promise<void>;
    try {
      await this.drain();
      done = checkpoint();
    } finally {
      this.#checkpointsDraining -= 1;
    }
    await done;
  }

  get #mustStayWhole(): boolean {
    return this.#checkpointsDraining > 0 || this.#below.awaitsCheckpoint;
  }

  #pendingBytes(): number {
    return this.#history.pendingBytes + this.#keys.pendingBytes;
  }

  #afterWrite(): void {
    // During a long write only `room` commits, because the last write must go into a whole commit.
    if (this.#before !== undefined) return;
    if (this.#committing !== undefined || (this.#history.isEmpty && this.#keys.isEmpty)) return;
    const mayCommitHistory = !this.#mustStayWhole && this.#below.isPacing !== true;
    if (this.#keys.isDue || (this.#history.isDue && mayCommitHistory)) {
      // A failure is stored and reported to the next caller.
      this.#commit(this.#keys.isDue ? 'all' : 'history').catch(() => undefined);
      return;
    }
    if (this.#isTimed) return;
    this.#isTimed = true;
    void this.#commitLater();
  }

  async #commitLater(): Promise<void> {
    try {
      const wholeCommits = this.#wholeCommits;
      await this.#clock.after(usualLimits.pendingWriteMs, this.#closing.signal);
      if (wholeCommits === this.#wholeCommits && this.#below.isPacing !== true) await this.drain();
      this.#isTimed = false;
      if (this.#history.isEmpty && this.#keys.isEmpty) this.#pool.clear();
      else this.#pool.trim();
      this.#afterWrite();
    } catch {
      // Either `close` takes over the commit, or the failure has been stored.
    }
  }

  #take(scope: Scope): { history: readonly Layer[]; keys: readonly Layer[]; isWhole: boolean } {
    const before = this.#before;
    if (before === undefined) {
      const isWhole = scope === 'all' || this.#keys.isEmpty || this.#mustStayWhole;
      return { history: this.#history.take(), keys: isWhole ? this.#keys.take() : [], isWhole };
    }
    const earlier = ({ layers }: Lane): Layer[] => layers.filter((one) => before.layers.has(one));
    const [history, keys] = [earlier(this.#history), earlier(this.#keys)];
    if (history.length + keys.length > 0) return { history, keys, isWhole: true };
    return { history: this.#history.take(), keys: this.#keys.take(), isWhole: false };
  }

  #commit(scope: Scope): Promise<void> {
    assert(this.#committing === undefined, 'commits follow each other');
    const { history, keys, isWhole } = this.#take(scope);
    if (isWhole) this.#wholeCommits += 1;
    const partChangesMax = this.#partChangesMax;
    const commit = { history: writesOf(history), keys: writesOf(keys), isWhole, partChangesMax };
    this.#committing = this.#below.commit(splitCommit(commit, this.#below.latest), isWhole).then(
      () => {
        this.#committing = undefined;
        this.#history.committed(history);
        this.#keys.committed(keys);
        this.#afterWrite();
      },
      (error: unknown) => {
        this.#committing = undefined;
        const failure = error instanceof Error ? error : new Error(String(error));
        this.#failure = failure;
        throw failure;
      },
    );
    return this.#committing;
  }
}

/**
 * A range that has to merge pending writes makes the lane's commit due (`noteMerged`). A pinned
 * view reports that only once, however many ranges read from it, because a commit does not change
 * the view's layers.
 */
function frozenView(lane: Lane): LaneView {
  let hasMerged = false;
  const noteMerged = (): void => {
    if (!hasMerged) lane.noteMerged();
    hasMerged = true;
  };
  return { layers: lane.freeze(), cache: undefined, noteMerged };
}

/** Oldest first. */
function writesOf(layers: readonly Layer[]): PendingWrites[] {
  return layers.map(({ writes }) => writes).reverse();
}
