import { assert } from '../../base/assert.ts';
import { type Disk, type DiskFile, readWholeFile } from '../io/disk.ts';
import { type Bucket, buckets, type PointTxn } from './backend.ts';
import { writeCheckpoint } from './checkpoint-file.ts';
import { HeldIndex } from './held-index.ts';
import {
  keyCountOf,
  type Meta,
  newestMeta,
  nodeAt,
  readRoot,
  type TreeRoot,
  tableNameAt,
  valueStartAt,
  writeLastPage,
  writeRoot,
} from './lmdb-page.ts';
import { ChunkPool, hashKey, PendingWrites } from './pending-writes.ts';
import { checkpointName, dataName, metaBytes, pageBytes } from './prepare-file.ts';
import { type AddEntry, SortedRuns } from './sorted-runs.ts';
import { NewPages, TreeBuilder } from './tree-builder.ts';

const writeBytesMin = 4 * 1024 * 1024;
/** The event loop gets a turn after this many entries. Most have under 100 bytes, and none 5 KiB. */
const stepEntries = 4_096;
const heldBuckets = buckets.filter((bucket) => bucket !== 'history');
/** History records never change. The others grow, and would split every leaf that is full. */
const leafFill = { history: 1, others: 7 / 8 };

/**
 * Fills a new, closed store by writing its pages directly: each page once, in file order, while the
 * next ones are being laid out. `history` goes straight to the file. `index` and the other buckets
 * stay in memory, so the caller must watch `heldBytes` and `spill` them. A crash leaves a useless
 * store.
 */
export class BulkLoad implements PointTxn {
  readonly history: TreeBuilder;
  readonly index: HeldIndex;
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #file: DiskFile;
  /** The empty store as lmdb made it. Only its tables' roots and its size change. */
  readonly #head: Buffer;
  readonly #meta: Meta;
  readonly #pages: NewPages;
  #held = new PendingWrites(new ChunkPool(0));
  #runs: SortedRuns | undefined;
  #writing = Promise.resolve();

  static async open(disk: Disk, dir: string, indexBytesMax: number): Promise<BulkLoad> {
    const index = new HeldIndex(indexBytesMax);
    const head = Buffer.from(await readWholeFile(disk, `${dir}/${dataName}`));
    return new BulkLoad(disk, dir, await disk.open(`${dir}/${dataName}`, 'write'), head, index);
  }

  private constructor(disk: Disk, dir: string, file: DiskFile, head: Buffer, index: HeldIndex) {
    this.index = index;
    this.#disk = disk;
    this.#dir = dir;
    this.#file = file;
    this.#meta = newestMeta(head);
    this.#head = head.subarray(0, (this.#meta.lastPage + 1) * pageBytes);
    this.#pages = new NewPages(this.#meta.lastPage + 1, this.#meta.transaction);
    this.history = new TreeBuilder(this.#pages, leafFill.history);
  }

  get heldBytes(): number {
    return this.index.bytes + this.#held.bytes;
  }

  /** This, `put` and `delete` are for the other buckets. */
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
  async flush(bytesMin = writeBytesMin): Promise<void> {
    if (this.#pages.filledBytes < bytesMin) return;
    await this.#writing;
    const { bytes, position } = this.#pages.take();
    this.#writing = this.#file.writeDurably(bytes, position);
    this.#writing.catch(() => {}); // The next flush or `finish` reports it.
  }

  /** Moves the entries in memory to a temporary file beside the store. */
  async spill(): Promise<void> {
    const runs = (this.#runs ??= await SortedRuns.open(this.#dir));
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
    this.#setRoot('history', this.history.finish());
    for (const bucket of heldBuckets) this.#setRoot(bucket, await this.#build(bucket, pause));
    await this.flush(1);
    await this.#writing;
    writeLastPage(this.#head, this.#meta.slot, this.#pages.nextPage - 1);
    await this.#file.write(this.#head, 0);
    await this.#file.sync();
    const metaPages = this.#head.subarray(0, metaBytes);
    await writeCheckpoint(this.#disk, this.#dir, checkpointName, { isWhole: true, metaPages });
  }

  async close(): Promise<void> {
    this.#held.release();
    await Promise.allSettled([this.#writing]);
    await this.#runs?.close();
    await this.#file.close();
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
    const tree = new TreeBuilder(this.#pages, leafFill.others);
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

  #setRoot(bucket: Bucket, { page, ...counts }: TreeRoot): void {
    if (page === undefined) return;
    const { tables } = this.#meta;
    assert(tables.page !== undefined && tables.depth === 1, 'one page lists all tables');
    const list = this.#head.subarray(tables.page * pageBytes);
    const nodes = Array.from({ length: keyCountOf(list) }, (_, i) => nodeAt(list, i));
    const node = nodes.find((at) => tableNameAt(list, at) === bucket);
    assert(node !== undefined, `the store has a table ${bucket}`);
    const rootAt = valueStartAt(list, node);
    assert(readRoot(list, rootAt).entries === 0, 'a bulk load fills empty tables');
    writeRoot(list, rootAt, { page, ...counts });
  }
}
