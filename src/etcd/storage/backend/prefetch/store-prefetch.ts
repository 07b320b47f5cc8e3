import { readSync } from 'node:fs';
import { systemClock } from '../../../../base/clock.ts';
import type { Bucket } from '../backend.ts';
import { FileTables } from '../lmdb/file-cursor.ts';
import type { Meta } from '../lmdb/lmdb-page.ts';
import { pageBytes } from '../lmdb/prepare-file.ts';
import { cachedStoreBytesMax, KernelPageCache } from './page-cache.ts';
import { PageLoader, type PageRun } from './page-loader.ts';
import { type PrefetchedFile, TreePrefetch } from './tree-prefetch.ts';

/**
 * Chooses what is read ahead in one lmdb file (docs/adr/0017-reads-ahead.md). While the store fits
 * into memory, each read also brings in the neighbouring pages. In a larger store they would push
 * out pages that are in use, so only the pages that the tree names are read.
 */
export class StorePrefetch implements PrefetchedFile {
  readonly #fd: number;
  readonly #sizeBytes: () => number;
  readonly #cache: KernelPageCache;
  readonly #loader: PageLoader;
  #tables: { readonly transaction: number; readonly all: FileTables } | undefined;
  #isRandom = false;
  #isClosed = false;

  constructor(fd: number, sizeBytes: () => number) {
    this.#fd = fd;
    this.#sizeBytes = sizeBytes;
    this.#cache = new KernelPageCache(fd);
    this.#loader = new PageLoader(this.#cache, systemClock);
  }

  /** The table as of the commit that `meta` describes. */
  table(meta: Meta, bucket: Bucket): TreePrefetch {
    this.#checkOpen();
    if (this.#tables?.transaction !== meta.transaction) {
      const all = new FileTables(meta, (...where) => readSync(this.#fd, ...where));
      this.#tables = { transaction: meta.transaction, all };
    }
    return new TreePrefetch(this, this.#tables.all.rootOf(bucket));
  }

  /**
   * Once the store has outgrown memory, the first load also turns off the kernel's readahead for
   * page faults.
   */
  async load(runs: readonly PageRun[]): Promise<void> {
    this.#checkOpen();
    const sizeBytes = this.#sizeBytes();
    const fits = sizeBytes <= cachedStoreBytesMax();
    if (!fits && !this.#isRandom) {
      this.#cache.adviseRandomAccess();
      this.#isRandom = true;
    }
    const inFile = runs.filter(({ page, count }) => (page + count) * pageBytes <= sizeBytes);
    await this.#loader.load(inFile, fits);
  }

  read(target: Buffer, page: number): void {
    this.#checkOpen();
    readSync(this.#fd, target, 0, pageBytes, page * pageBytes);
  }

  /** Resolves when the file is no longer used. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#loader.close();
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new Error('the store is closed');
  }
}
