import { assert } from '../../../../base/assert.ts';
import { type Disk, type DiskFile, readWholeFile } from '../../file-system/disk.ts';
import { SyncBehind } from '../../file-system/sync-behind.ts';
import type { Bucket } from '../backend.ts';
import { writeCheckpoint } from '../lmdb/checkpoint-file.ts';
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
} from '../lmdb/lmdb-page.ts';
import { checkpointName, dataName, metaBytes, pageBytes } from '../lmdb/prepare-file.ts';
import { leafFillOf, NewPages, TreeBuilder } from './tree-builder.ts';

const writeBytesMin = 4 * 1024 * 1024;

/**
 * Gives an empty lmdb file that is not open its B-trees by writing their pages directly: each page
 * once, in file order, while the next ones are being laid out. A crash before `finish` leaves a
 * useless store.
 */
export class NewStore {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #file: DiskFile;
  /** The empty store as lmdb made it. Only its tables' roots and its size change. */
  readonly #head: Buffer;
  readonly #meta: Meta;
  readonly #pages: NewPages;
  readonly #writes: SyncBehind;

  static async open(disk: Disk, dir: string): Promise<NewStore> {
    const head = Buffer.from(await readWholeFile(disk, `${dir}/${dataName}`));
    return new NewStore(disk, dir, await disk.open(`${dir}/${dataName}`, 'write'), head);
  }

  private constructor(disk: Disk, dir: string, file: DiskFile, head: Buffer) {
    this.#disk = disk;
    this.#dir = dir;
    this.#file = file;
    this.#writes = new SyncBehind(file, disk.share);
    this.#meta = newestMeta(head);
    this.#head = head.subarray(0, (this.#meta.lastPage + 1) * pageBytes);
    this.#pages = new NewPages(this.#meta.lastPage + 1, this.#meta.transaction);
  }

  /** Begins a tree for the bucket. Pass its root to `setRoot` when it is finished. */
  newTree(bucket: Bucket): TreeBuilder {
    return new TreeBuilder(this.#pages, leafFillOf(bucket));
  }

  setRoot(bucket: Bucket, { page, ...counts }: TreeRoot): void {
    if (page === undefined) return;
    const { tables } = this.#meta;
    assert(tables.page !== undefined && tables.depth === 1, 'one page lists all tables');
    const list = this.#head.subarray(tables.page * pageBytes);
    const nodes = Array.from({ length: keyCountOf(list) }, (_, i) => nodeAt(list, i));
    const node = nodes.find((at) => tableNameAt(list, at) === bucket);
    assert(node !== undefined, `the store has a table ${bucket}`);
    const rootAt = valueStartAt(list, node);
    assert(readRoot(list, rootAt).entries === 0, 'only an empty table gets a new tree');
    writeRoot(list, rootAt, { page, ...counts });
  }

  /** Waits for the previous write and starts the next one, if enough pages are ready. */
  async flush(bytesMin = writeBytesMin): Promise<void> {
    if (this.#pages.filledBytes < bytesMin) return;
    await this.#writes.ready();
    const { bytes, position } = this.#pages.take();
    this.#writes.start(bytes, position, true);
  }

  /** Leaves a store with a checkpoint. Pass `isSynced` as false if the disk ignores syncs. */
  async finish(isSynced: boolean, hasChecksums: boolean): Promise<void> {
    await this.flush(1);
    await this.#writes.end();
    writeLastPage(this.#head, this.#meta.slot, this.#pages.nextPage - 1);
    await this.#file.write(this.#head, 0);
    await this.#file.sync();
    const metaPages = this.#head.subarray(0, metaBytes);
    const checkpoint = { isWhole: isSynced, hasChecksums, metaPages };
    await writeCheckpoint(this.#disk, this.#dir, checkpointName, checkpoint);
  }

  async close(): Promise<void> {
    await this.#writes.settled();
    await this.#file.close();
  }
}
