import { assert } from '../../base/assert.ts';
import { emptyBytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { memoryShare } from '../../base/memory-share.ts';
import { limits } from '../config/limits.ts';
import { EtcdError } from '../errors.ts';
import {
  type Bucket,
  type CommittingBackend,
  cursorsOf,
  type Entry,
  type OpenCursor,
  type PinnedRead,
  type RangeOptions,
  type ReadTxn,
  type WriteTxn,
} from './backend.ts';
import { countMerged, MergedCursor, mergeRange } from './merged-range.ts';
import { ChunkPool, chunkBytes, hashKey, type PendingWrites } from './pending-writes.ts';
import { pageBytes } from './prepare-file.ts';
import { Layer, ReadCache } from './read-cache.ts';
import type { FileBackend } from './replaceable-backend.ts';
import { ValuePlace } from './value-place.ts';

/**
 * A backend that applies writes in memory and commits them later, in batches and off the event
 * loop. Pending writes overlay the underlying store, so every read sees every write.
 *
 *   write ──▶ active layer ──commit or pin──▶ frozen layers ──committed──▶ store below
 *
 * Commits keep the order of writes and never split a transaction, so a crash leaves the state after
 * some earlier transaction. No acknowledged write is lost: the applied index is one of the writes,
 * and the log is replayed from it (docs/adr/0003-durability.md and 0013).
 */
export class WriteBehindBackend implements FileBackend {
  readonly #below: CommittingBackend & FileBackend;
  readonly #clock: Clock;
  readonly #commitKeys: number;
  readonly #commitBytes: number;
  readonly #backlogBytes: number;
  /** The factor by which commits are larger and rarer than the least; see `#rescale`. */
  #scale = 1;
  readonly #scaleMax: number;
  readonly #pool: ChunkPool;
  /** Newest first; the first one is the active one. */
  readonly #layers: Layer[];
  readonly #cache: ReadCache;
  readonly #view: LayeredTxn;
  #committing: Promise<void> | undefined;
  /** Set when a range had to merge pending writes; committing early keeps such merges cheap. */
  readonly #usage = { merged: false };
  #isTimed = false;
  #pins = 0;
  readonly #closing = new AbortController();
  #failure: Error | undefined;

  /** `memoryBytes` defaults to the container's limit; a small one shrinks commits and the cache. */
  constructor(below: CommittingBackend & FileBackend, clock: Clock, memoryBytes?: number) {
    // lmdb holds a copy of each changed page in memory, and every key may be on its own page.
    this.#commitKeys = memoryShare(limits.pendingWritesMax, 1 / 8 / pageBytes, memoryBytes);
    this.#commitBytes = memoryShare(limits.pendingWriteBytesMax, 1 / 64, memoryBytes);
    this.#backlogBytes = memoryShare(limits.pendingBacklogBytesMax, 1 / 128, memoryBytes);
    const largestBytes = memoryShare(limits.largeCommit.bytesMax, 1 / 256, memoryBytes);
    this.#scaleMax = Math.max(1, largestBytes / this.#commitBytes);
    this.#pool = new ChunkPool(this.#commitBytes / chunkBytes);
    this.#cache = new ReadCache(
      this.#pool,
      memoryShare(limits.readCacheBytesMax, 1 / 32, memoryBytes),
    );
    this.#below = below;
    this.#clock = clock;
    this.#layers = [new Layer(this.#pool)];
    this.#view = new LayeredTxn(below.latest, this.#layers, this.#usage, this.#cache);
  }

  read<T>(fn: (txn: ReadTxn) => T): T {
    return fn(this.#view);
  }

  async load(bucket: Bucket, keys: readonly Uint8Array[]): Promise<void> {
    const absent = keys.filter((key) => !this.#view.isInMemory(bucket, key));
    if (absent.length > 0) await this.#below.load(bucket, absent);
  }

  walk(bucket: Bucket, from: Uint8Array, count: number): Uint8Array | undefined {
    return this.#below.walk(bucket, from, count);
  }

  pin(): PinnedRead {
    if (this.#pins >= limits.storePinsMax) throw new EtcdError('RequestTooManyRequests');
    const layers = this.#freeze();
    const below = this.#below.pin();
    this.#pins += 1;
    for (const layer of layers) layer.hold();
    return new LayeredTxn(below, layers, this.#usage, undefined, () => {
      this.#pins -= 1;
      below.close();
      for (const layer of layers) layer.release();
    });
  }

  write<T>(fn: (txn: WriteTxn) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    const writes = this.#active;
    writes.begin();
    try {
      return fn(this.#view);
    } catch (error) {
      writes.rollBack();
      throw error;
    } finally {
      this.#afterWrite();
    }
  }

  room(): Promise<void> | undefined {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const bytes = this.#pendingBytes();
    if (bytes <= 2 * this.#scale * this.#commitBytes) return undefined;
    // In a large store most keys of a commit have a page to themselves, until commits grow.
    if (bytes <= Math.min(this.#backlogBytes, this.#below.sizeBytes() / 8)) return undefined;
    return this.#committing ?? this.#commit();
  }

  async drain(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    const pending = this.#freeze();
    while (pending.some((layer) => !layer.committed)) await (this.#committing ?? this.#commit());
  }

  /** The copy includes all writes made before the call. */
  async copyTo(dir: string): Promise<void> {
    await this.drain();
    await this.#below.copyTo(dir);
  }

  async checkpoint(): Promise<void> {
    await this.drain();
    await this.#below.checkpoint();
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
    if (this.#failure === undefined) await this.drain();
    await this.#below.close();
  }

  get #active(): PendingWrites {
    return (this.#layers[0] as Layer).writes;
  }

  /** Returns all pending layers, newest first, and directs later writes to a new layer. */
  #freeze(): readonly Layer[] {
    if (this.#active.count > 0) this.#layers.unshift(new Layer(this.#pool));
    return this.#layers.slice(1);
  }

  #pendingBytes(): number {
    let bytes = 0;
    for (const { writes } of this.#layers) bytes += writes.bytes;
    return bytes;
  }

  #afterWrite(): void {
    if (this.#committing !== undefined || this.#active.count === 0) return;
    const { count, bytes } = this.#active;
    const isFull =
      count >= this.#scale * this.#commitKeys || bytes >= this.#scale * this.#commitBytes;
    if (isFull || this.#usage.merged) {
      // A failure is stored and reported to the next caller.
      this.#commit().catch(() => undefined);
      return;
    }
    if (this.#isTimed) return;
    this.#isTimed = true;
    void this.#commitLater();
  }

  async #commitLater(): Promise<void> {
    try {
      await this.#clock.after(this.#scale * limits.pendingWriteMs, this.#closing.signal);
      this.#isTimed = false;
      if (this.#committing === undefined && this.#active.count > 0) await this.#commit();
    } catch {
      // Either `close` takes over the commit, or the failure has been stored.
    }
  }

  /** Commits all pending writes in one transaction. */
  #commit(): Promise<void> {
    assert(this.#committing === undefined, 'commits follow each other');
    const layers = this.#freeze();
    this.#usage.merged = false;
    const oldestFirst = layers.map(({ writes }) => writes).reverse();
    this.#committing = this.#below.commit(oldestFirst).then(
      () => this.#committed(layers),
      (error: unknown) => {
        this.#committing = undefined;
        const failure = error instanceof Error ? error : new Error(String(error));
        this.#failure = failure;
        throw failure;
      },
    );
    return this.#committing;
  }

  #committed(layers: readonly Layer[]): void {
    this.#committing = undefined;
    // The committed layers are last, because new ones are added at the front.
    this.#layers.length -= layers.length;
    for (let i = layers.length - 1; i >= 0; i--) {
      const layer = layers[i] as Layer;
      layer.committed = true;
      this.#cache.committed(layer);
      layer.freeWhenUnused();
    }
    this.#rescale();
    this.#afterWrite();
  }

  /** Commits grow with the index, so that several keys still share each page that is copied. */
  #rescale(): void {
    const keys = this.#below.latest.count('index', emptyBytes, undefined);
    const wanted = (keys * limits.largeCommit.bytesPerKey) / this.#commitBytes;
    this.#scale = Math.min(Math.max(1, wanted), this.#scaleMax);
  }
}

const scratchPlace = new ValuePlace();

/**
 * Layers over a store: the newest layer that has a key decides, then the cache. Writes go to the
 * first layer.
 */
class LayeredTxn implements WriteTxn, PinnedRead {
  readonly #below: ReadTxn;
  readonly #layers: readonly Layer[];
  readonly #usage: { merged: boolean };
  readonly #cache: ReadCache | undefined;
  readonly #onClose: () => void;

  constructor(
    below: ReadTxn,
    layers: readonly Layer[],
    usage: { merged: boolean },
    cache: ReadCache | undefined,
    onClose: () => void = () => undefined,
  ) {
    this.#below = below;
    this.#layers = layers;
    this.#usage = usage;
    this.#cache = cache;
    this.#onClose = onClose;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.find(bucket, key, scratchPlace) ? scratchPlace.taken() : undefined;
  }

  find(bucket: Bucket, key: Uint8Array, place: ValuePlace): boolean {
    const hash = hashKey(bucket, key);
    for (const { writes } of this.#layers) {
      if (writes.count === 0) continue;
      const id = writes.find(bucket, key, hash);
      if (id >= 0) return writes.placeOf(id, place);
    }
    return this.#cache === undefined
      ? this.#below.find(bucket, key, place)
      : this.#findCached(this.#cache, bucket, key, hash, place);
  }

  /** Whether a lookup can be answered without the underlying store, including for deleted keys. */
  isInMemory(bucket: Bucket, key: Uint8Array): boolean {
    const hash = hashKey(bucket, key);
    const has = ({ writes }: Layer): boolean =>
      writes.count > 0 && writes.find(bucket, key, hash) >= 0;
    return this.#layers.some(has) || this.#cache?.layers.some(has) === true;
  }

  #findCached(
    cache: ReadCache,
    bucket: Bucket,
    key: Uint8Array,
    hash: number,
    place: ValuePlace,
  ): boolean {
    for (const { writes } of cache.layers) {
      const id = writes.find(bucket, key, hash);
      if (id >= 0) return writes.placeOf(id, place);
    }
    if (!this.#below.find(bucket, key, place)) return false;
    cache.fill(bucket, key, place.view());
    return true;
  }

  range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry> {
    const pending = options?.isDrained === true ? [] : this.#pendingIn(bucket, from, to);
    if (pending.length === 0) return this.#below.range(bucket, from, to, options);
    return mergeRange(this.#below, pending, bucket, from, to, options);
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    const pending = this.#pendingIn(bucket, from, to);
    const below = this.#below.count(bucket, from, to);
    if (pending.length === 0) return below;
    return below + countMerged(this.#below, pending, bucket, from, to);
  }

  async cursors(): Promise<OpenCursor> {
    const open = await cursorsOf(this.#below);
    const pending = this.#layers.map(({ writes }) => writes);
    return (bucket) =>
      pending.some((writes) => writes.mayHaveIn(bucket, emptyBytes, undefined))
        ? new MergedCursor(open(bucket), pending, bucket)
        : open(bucket);
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#active.set(bucket, key, value);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#active.append(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#active.set(bucket, key, undefined);
  }

  close(): void {
    this.#onClose();
  }

  get #active(): PendingWrites {
    return (this.#layers[0] as Layer).writes;
  }

  #pendingIn(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): PendingWrites[] {
    const pending: PendingWrites[] = [];
    for (const { writes } of this.#layers) {
      if (writes.mayHaveIn(bucket, from, to)) pending.push(writes);
    }
    if (pending.length > 0) this.#usage.merged = true;
    return pending;
  }
}
