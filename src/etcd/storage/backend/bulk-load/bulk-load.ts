import { type Disk, withPath } from '../../file-system/disk.ts';
import { type Bucket, buckets, type PointTxn } from '../backend.ts';
import type { TreeRoot } from '../lmdb/lmdb-page.ts';
import { ChunkPool, hashKey, PendingWrites } from '../write-behind/pending-writes.ts';
import { BulkLoadIndex } from './bulk-load-index.ts';
import { NewStore } from './new-store.ts';
import { type NewTree, SealedTrees } from './sealed-trees.ts';
import { type AddEntry, SortedRuns } from './sorted-runs.ts';

/**
 * The event loop gets a turn after this many entries. Most are under 100 bytes, and all under 5
 * KiB.
 */
const stepEntries = 4_096;
const heldBuckets = buckets.filter((bucket) => bucket !== 'history' && bucket !== 'checksums');

/**
 * Fills a new, closed store for a restore or a leader's snapshot. The table `history` (all versions
 * of keys, by revision) goes straight to the file. `index` and the other buckets stay in memory, so
 * the caller must watch `heldBytes` and `spill` them. A crash leaves a useless store.
 */
export class BulkLoad implements PointTxn {
  readonly history: NewTree;
  readonly index: BulkLoadIndex;
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #store: NewStore;
  readonly #trees: SealedTrees;
  #held = new PendingWrites(new ChunkPool(0));
  #runs: SortedRuns | undefined;

  static async open(disk: Disk, dir: string, indexBytesMax: number): Promise<BulkLoad> {
    const index = new BulkLoadIndex(indexBytesMax);
    return new BulkLoad(disk, dir, await NewStore.open(disk, dir), index);
  }

  private constructor(disk: Disk, dir: string, store: NewStore, index: BulkLoadIndex) {
    this.index = index;
    this.#disk = disk;
    this.#dir = dir;
    this.#store = store;
    this.#trees = new SealedTrees(store);
    this.history = this.#trees.newTree('history');
  }

  get heldBytes(): number {
    return this.index.bytes + this.#held.bytes;
  }

  /** `get`, `put` and `delete` are for all buckets but the history and the index. */
  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const id = this.#held.find(bucket, key, hashKey(bucket, key));
    return id < 0 ? this.spilled(bucket, key, 0, key.length) : this.#held.valueOf(id);
  }

  /** The value that the key between `start` and `end` had at the last `spill`. */
  spilled(bucket: Bucket, bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
    return this.#runs?.get(bucket, bytes, start, end);
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#held.set(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#held.set(bucket, key, undefined);
  }

  /** Waits for the previous write and starts the next one, if enough pages are ready. */
  flush(): Promise<void> {
    return this.#store.flush();
  }

  /** Moves the entries in memory to a temporary file beside the store. */
  async spill(): Promise<void> {
    const runs = (this.#runs ??= await withPath(this.#disk, this.#dir, (dir) =>
      SortedRuns.open(dir),
    ));
    for (const bucket of heldBuckets) {
      const ids = this.#idsOf(bucket);
      await runs.add(bucket, ids.length, (add) => this.#addHeld(bucket, ids, add));
    }
    this.index.clear();
    this.#held = new PendingWrites(new ChunkPool(0));
  }

  /** Leaves a durable store with a checkpoint. `pause` is called between steps, and may throw. */
  async finish(pause: () => Promise<void>): Promise<void> {
    if (this.#runs !== undefined) await this.spill();
    const store = this.#store;
    store.setRoot('history', this.history.finish());
    for (const bucket of heldBuckets) store.setRoot(bucket, await this.#build(bucket, pause));
    this.#trees.finish();
    await store.finish(true, true);
  }

  async close(): Promise<void> {
    this.#held.release();
    await this.#runs?.close();
    await this.#store.close();
  }

  #idsOf(bucket: Bucket): readonly number[] {
    return bucket === 'index' ? this.index.inOrder() : this.#held.inOrder(bucket);
  }

  *#addHeld(bucket: Bucket, ids: readonly number[], add: AddEntry): Iterable<void> {
    const held = bucket === 'index' ? this.index : this.#held;
    for (let at = 0; at < ids.length; ) {
      const { key, keyStart, keyLength, value, valueStart, valueLength } = held.changeOf(
        ids[at++] as number,
      );
      add(key, keyStart, keyLength, value, valueStart, valueStart + valueLength);
      if (at % stepEntries === 0) yield;
    }
  }

  async #build(bucket: Bucket, pause: () => Promise<void>): Promise<TreeRoot> {
    const tree = this.#trees.newTree(bucket);
    const add: AddEntry = (key, keyStart, keyBytes, value, valueStart, valueEnd) => {
      if (value !== undefined) tree.add(key, keyStart, keyBytes, value, valueStart, valueEnd);
    };
    const steps =
      this.#runs?.merge(bucket, add, stepEntries) ??
      this.#addHeld(bucket, this.#idsOf(bucket), add);
    for (const _ of steps) {
      await this.flush();
      await pause();
    }
    return tree.finish();
  }
}
