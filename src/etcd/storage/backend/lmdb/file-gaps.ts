import { read, readSync } from 'node:fs';
import { promisify } from 'node:util';
import { type PageWrite, writePages, writePagesSync } from './page-writes.ts';
import { pageBytes } from './prepare-file.ts';

const readFile = promisify(read);
/** This buffer is never written to, so the kernel gives it no physical memory. */
const zeros = Buffer.alloc(256 * pageBytes);
const emptyPage = zeros.subarray(0, pageBytes);
/** Pages per read; they usually come from the page cache. */
const pagesAtOnce = 1_024;
/** The buffer for synchronous reads; small enough to stay in the CPU cache. */
const scratch = Buffer.alloc(32 * pageBytes);

/**
 * Fills the gaps that lmdb leaves when a transaction allocates a page at the end of the file and
 * frees it again. Ext4 allocates a block on its first write. If that write fails, the page cache
 * remembers the allocation but the disk does not, so a later process's write there syncs without
 * error and reads back as zeros. Every page of a checkpoint (a state that is known to be on disk)
 * must therefore have been written once before lmdb reuses it.
 */
export class FileGaps {
  readonly #fd: number;
  /** Pages below this number were written at least once. */
  #wholePages: number;
  /** The buffer for `#readSome`. Allocating it for each checkpoint would cause full GCs. */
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
   * Writes zeros into the next gaps. No commit may run meanwhile. Synchronous transactions cannot
   * be held back, so `writes` counts them. If such a transaction ran during the read, the pages are
   * read again.
   */
  async fillSome(writes: () => number): Promise<void> {
    const before = writes();
    const pages = await this.#readSome();
    const at = this.#wholePages * pageBytes;
    if (writes() !== before) readSync(this.#fd, pages.fill(0), 0, pages.length, at);
    writePagesSync(this.#fd, this.#takeGaps(pages));
  }

  /** Fills all remaining gaps synchronously. */
  fillRest(pageCount: number): void {
    writePagesSync(this.#fd, this.#takeRest(pageCount));
  }

  /** Fills all remaining gaps off the event loop. No transaction may run meanwhile. */
  async fillAfterCommit(pageCount: number): Promise<void> {
    while (this.isFarBehind(pageCount)) {
      await writePages(this.#fd, this.#takeGaps(await this.#readSome()));
    }
    await writePages(this.#fd, this.#takeRest(pageCount));
  }

  async #readSome(): Promise<Buffer> {
    // Pages past the end of the file are gaps too.
    const pages = this.#pages?.deref()?.fill(0) ?? Buffer.alloc(pagesAtOnce * pageBytes);
    this.#pages = new WeakRef(pages);
    await readFile(this.#fd, pages, 0, pages.length, this.#wholePages * pageBytes);
    return pages;
  }

  #takeRest(pageCount: number): PageWrite[] {
    const gaps: PageWrite[] = [];
    while (this.#wholePages < pageCount) {
      const pages = scratch.subarray(0, (pageCount - this.#wholePages) * pageBytes).fill(0);
      readSync(this.#fd, pages, 0, pages.length, this.#wholePages * pageBytes);
      this.#takeGaps(pages, gaps);
    }
    return gaps;
  }

  /**
   * Advances `#wholePages` past `pages`, and adds to `gaps` one write of zeros for each run of
   * empty pages.
   */
  #takeGaps(pages: Buffer, gaps: PageWrite[] = []): PageWrite[] {
    for (let at = 0; at < pages.length; at += pageBytes) {
      const position = this.#wholePages++ * pageBytes;
      // An empty page may also be part of a large value. Writing zeros over it is harmless.
      if (!isEmpty(pages, at)) continue;
      const last = gaps.at(-1);
      const runBytes = last?.bytes.length ?? 0;
      if (last?.position === position - runBytes && runBytes < zeros.length) {
        gaps[gaps.length - 1] = { ...last, bytes: zeros.subarray(0, runBytes + pageBytes) };
      } else gaps.push({ bytes: emptyPage, position });
    }
    return gaps;
  }
}

/** Most pages start with their non-zero page number, which saves the full comparison. */
function isEmpty(pages: Buffer, at: number): boolean {
  if (pages.readUInt32LE(at) !== 0) return false;
  return emptyPage.compare(pages, at, at + pageBytes) === 0;
}
