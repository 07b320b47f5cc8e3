import { read, readSync, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import { pageBytes } from './prepare-file.ts';

const readFile = promisify(read);
const emptyPage = Buffer.alloc(pageBytes);
/** Pages per read; they usually come from the page cache. */
const pagesAtOnce = 1_024;
/** The buffer for synchronous reads; small enough to stay in the CPU cache. */
const scratch = Buffer.alloc(32 * pageBytes);

/**
 * Fills the gaps that lmdb leaves when a transaction allocates a page at the end of the file and
 * frees it again. Ext4 allocates a block on its first write. If that write fails, the page cache
 * remembers the allocation but the disk does not, so a later process's write there syncs without
 * error and reads back as zeros. Every page within a checkpoint must therefore have been written
 * once before lmdb reuses it.
 */
export class FileGaps {
  readonly #fd: number;
  /** Pages below this number were written at least once. */
  #wholePages: number;
  /** The buffer for `fillSome`. A new one for every checkpoint would start full collections. */
  #pages: WeakRef<Buffer> | undefined;

  constructor(fd: number, wholePages: number) {
    this.#fd = fd;
    this.#wholePages = wholePages;
  }

  /** Whether `fillRest` would take too long for the event loop. */
  isFarBehind(pageCount: number): boolean {
    return pageCount - this.#wholePages > pagesAtOnce;
  }

  /**
   * Writes zeros into the next gaps. No commit may run meanwhile. `writes` counts synchronous
   * transactions, which cannot be held back; if one ran, the pages are read again.
   */
  async fillSome(writes: () => number): Promise<void> {
    // Pages past the end of the file are gaps too.
    const pages = this.#pages?.deref()?.fill(0) ?? Buffer.alloc(pagesAtOnce * pageBytes);
    this.#pages = new WeakRef(pages);
    const before = writes();
    const at = this.#wholePages * pageBytes;
    await readFile(this.#fd, pages, 0, pages.length, at);
    if (writes() !== before) readSync(this.#fd, pages.fill(0), 0, pages.length, at);
    this.#fill(pages);
  }

  /** Fills all remaining gaps synchronously. */
  fillRest(pageCount: number): void {
    while (this.#wholePages < pageCount) {
      const pages = scratch.subarray(0, (pageCount - this.#wholePages) * pageBytes).fill(0);
      readSync(this.#fd, pages, 0, pages.length, this.#wholePages * pageBytes);
      this.#fill(pages);
    }
  }

  #fill(pages: Buffer): void {
    for (let at = 0; at < pages.length; at += pageBytes) {
      // Rewriting an all-zero page of a large value changes nothing.
      if (isEmpty(pages, at)) {
        writeSync(this.#fd, emptyPage, 0, pageBytes, this.#wholePages * pageBytes);
      }
      this.#wholePages += 1;
    }
  }
}

/** Most pages start with their non-zero page number, which saves the full comparison. */
function isEmpty(pages: Buffer, at: number): boolean {
  if (pages.readUInt32LE(at) !== 0) return false;
  return emptyPage.compare(pages, at, at + pageBytes) === 0;
}
