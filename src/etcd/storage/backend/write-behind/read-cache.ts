import type { Clock } from '../../../../base/clock.ts';
import type { Bucket } from '../backend.ts';
import { type ChunkPool, PendingWrites } from './pending-writes.ts';

/**
 * A layer is a group of writes that is committed together, or that a pinned read view separates
 * from later writes.
 */
export class Layer {
  readonly writes: PendingWrites;
  /** Whether the writes have reached the underlying store. */
  committed = false;
  #holders = 0;

  constructor(pool: ChunkPool) {
    this.writes = new PendingWrites(pool);
  }

  hold(): void {
    this.#holders += 1;
  }

  release(): void {
    this.#holders -= 1;
    this.freeWhenUnused();
  }

  freeWhenUnused(): void {
    if (this.committed && this.#holders === 0) this.writes.release();
  }
}

/** The cache is split into about this many layers, which keeps lookups short. */
const layersTarget = 6;
/** The last commit is kept even if it exceeds the cache, up to this factor. */
const oversizeMax = 3;
/** Larger values would evict too many others. */
const valueBytesMax = 64 * 1024;

export type ReadCacheOptions = {
  readonly bytesMax: number;
  /** With fewer lookups in a period, the cache stays empty. */
  readonly lookupsMin: number;
  readonly clock: Pick<Clock, 'monotonicMs'>;
};

export const demandPeriodMs = 5_000;

/**
 * Caches recently committed or read keys in layers, newest first. The newest layer that has a key
 * holds its current value: reads add only keys that no layer has, and commits go in front. Eviction
 * must drop the oldest layer first, because it may hold values that a newer layer replaced.
 */
export class ReadCache {
  readonly layers: Layer[] = [];
  readonly #pool: ChunkPool;
  readonly #bytesMax: number;
  /** Whether the first layer is writable. Layers adopted from commits are frozen. */
  #isOpen = false;
  readonly #lookupsMin: number;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Bytes committed since the last lookup. */
  #unreadBytes = 0;
  /** The lookups of the current period, and whether the period before had enough of them. */
  #lookups = 0;
  #periodStartMs: number;
  #wasInDemand = true;

  constructor(pool: ChunkPool, { bytesMax, lookupsMin, clock }: ReadCacheOptions) {
    this.#lookupsMin = lookupsMin;
    this.#clock = clock;
    this.#periodStartMs = clock.monotonicMs();
    this.#pool = pool;
    this.#bytesMax = bytesMax;
  }

  /** Returns the layers for a lookup, which shows that the cache is of use. */
  consult(): readonly Layer[] {
    this.#unreadBytes = 0;
    this.#lookups += 1;
    return this.layers;
  }

  /** Adds a value read from the store, or its absence. The key is neither cached nor pending. */
  fill(bucket: Bucket, key: Uint8Array, value: Uint8Array | undefined): void {
    if (!this.#isInDemand()) this.#empty();
    else if ((value?.length ?? 0) <= valueBytesMax) this.#open().set(bucket, key, value);
  }

  /** Must be called for every commit, in order. */
  committed(layer: Layer): void {
    const { writes } = layer;
    // A load that only writes would fill the cache for nothing.
    const isUnused = this.#unreadBytes > this.#bytesMax || !this.#isInDemand();
    this.#unreadBytes += writes.bytes;
    if (isUnused || writes.bytes > oversizeMax * this.#bytesMax) {
      // Every cached value may be outdated by this commit.
      this.#empty();
      return;
    }
    if (writes.bytes >= this.#bytesMax / layersTarget) {
      layer.hold();
      this.layers.unshift(layer);
      this.#isOpen = false;
      this.#dropOldest();
      return;
    }
    for (let id = 0; id < writes.count; id++) this.#open().copyEntry(writes, id);
  }

  #isInDemand(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const periods = (nowMs - this.#periodStartMs) / demandPeriodMs;
    if (periods >= 1) {
      this.#wasInDemand = this.#lookups >= periods * this.#lookupsMin;
      this.#lookups = 0;
      this.#periodStartMs = nowMs;
    }
    return this.#wasInDemand || this.#lookups >= this.#lookupsMin;
  }

  #empty(): void {
    for (const dropped of this.layers.splice(0)) dropped.release();
  }

  #open(): PendingWrites {
    const first = this.layers[0];
    if (this.#isOpen && first !== undefined) {
      if (first.writes.bytes < this.#bytesMax / layersTarget) return first.writes;
    }
    const layer = new Layer(this.#pool);
    layer.committed = true;
    layer.hold();
    this.layers.unshift(layer);
    this.#isOpen = true;
    this.#dropOldest();
    return layer.writes;
  }

  #dropOldest(): void {
    let bytes = 0;
    for (let i = 0; i < this.layers.length; i++) {
      bytes += (this.layers[i] as Layer).writes.bytes;
      if (i === 0 || bytes <= this.#bytesMax) continue;
      for (const dropped of this.layers.splice(i)) dropped.release();
    }
  }
}
