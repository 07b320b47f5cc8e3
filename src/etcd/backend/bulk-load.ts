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
import { NewPages, TreeBuilder } from './tree-builder.ts';

const writeBytesMin = 4 * 1024 * 1024;
/** History records never change. The others grow, and would split every leaf that is full. */
const leafFill = { history: 1, others: 7 / 8 };

/**
 * Fills a new, closed store by writing its pages directly: each page once, in file order, while the
 * next ones are being laid out. `history` goes straight to the file. `index` and the other buckets
 * stay in memory until `finish`, so the caller must watch `heldBytes`. A crash leaves a useless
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
  readonly #held = new PendingWrites(new ChunkPool(0));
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
    return id < 0 ? undefined : this.#held.valueOf(id);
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

  /** Leaves a durable store with a checkpoint. */
  async finish(): Promise<void> {
    this.#setRoot('history', this.history.finish());
    this.#setRoot('index', await this.#buildIndex());
    for (const bucket of buckets) this.#setRoot(bucket, await this.#buildHeld(bucket));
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
    await this.#file.close();
  }

  async #buildIndex(): Promise<TreeRoot> {
    const tree = new TreeBuilder(this.#pages, leafFill.others);
    const ids = this.index.inOrder();
    for (let next = 0; next < ids.length; await this.flush())
      next = this.#addIndex(tree, ids, next);
    return tree.finish();
  }

  /** Adds entries until a write is due, and returns the next one's position. */
  #addIndex(tree: TreeBuilder, ids: readonly number[], from: number): number {
    let next = from;
    while (next < ids.length && this.#pages.filledBytes < writeBytesMin) {
      this.index.addTo(tree, ids[next++] as number);
    }
    return next;
  }

  async #buildHeld(bucket: Bucket): Promise<TreeRoot> {
    const tree = new TreeBuilder(this.#pages, leafFill.others);
    for (const id of this.#held.inOrder(bucket)) {
      const { key, keyStart, keyLength, value, valueStart, valueLength } = this.#held.changeOf(id);
      if (value !== undefined)
        tree.add(key, keyStart, keyLength, value, valueStart, valueStart + valueLength);
      if (this.#pages.filledBytes >= writeBytesMin) await this.flush();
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
