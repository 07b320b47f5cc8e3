import type { ChunkPool, PendingWrites } from './pending-writes.ts';
import { Layer, ReadCache, type ReadCacheOptions } from './read-cache.ts';

/**
 * A lane holds the pending writes of some buckets, in layers (see `Lane`). This is what a read of
 * those buckets consults before it goes to the store.
 */
export type LaneView = {
  /** Newest first. */
  readonly layers: readonly Layer[];
  readonly cache: ReadCache | undefined;
  /** Called when a range has to merge pending writes. */
  noteMerged(): void;
};

/** The pending writes of some buckets, which are committed at a pace of their own. */
export class Lane implements LaneView {
  /** The first layer takes the writes. */
  readonly layers: Layer[];
  readonly cache: ReadCache;
  readonly #pool: ChunkPool;
  readonly #commitBytes: number;
  #hasMerged = false;

  constructor(pool: ChunkPool, commitBytes: number, cache: ReadCacheOptions) {
    this.#pool = pool;
    this.#commitBytes = commitBytes;
    this.layers = [new Layer(pool)];
    this.cache = new ReadCache(pool, cache);
  }

  get active(): PendingWrites {
    return (this.layers[0] as Layer).writes;
  }

  get pendingBytes(): number {
    let bytes = 0;
    for (const { writes } of this.layers) bytes += writes.bytes;
    return bytes;
  }

  get isEmpty(): boolean {
    return this.layers.length === 1 && this.active.count === 0;
  }

  /** True when a commit is worth it. Merges stay cheap if little is pending. */
  get isDue(): boolean {
    return !this.isEmpty && (this.#hasMerged || this.pendingBytes >= this.#commitBytes);
  }

  noteMerged(): void {
    this.#hasMerged = true;
  }

  /** Returns all pending layers, newest first, and directs later writes to a new layer. */
  freeze(): readonly Layer[] {
    if (this.active.count > 0) this.layers.unshift(new Layer(this.#pool));
    return this.layers.slice(1);
  }

  /** `freeze` for a commit. Follow it with `committed`. */
  take(): readonly Layer[] {
    this.#hasMerged = false;
    return this.freeze();
  }

  committed(layers: readonly Layer[]): void {
    // The committed layers are last, because new ones are added at the front.
    this.layers.length -= layers.length;
    for (const layer of layers.toReversed()) {
      layer.committed = true;
      this.cache.committed(layer);
      layer.freeWhenUnused();
    }
  }
}
