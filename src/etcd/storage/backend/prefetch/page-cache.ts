/**
 * Asks the kernel which pages of lmdb's file are in its page cache, and makes it read other pages.
 */
import { read } from 'node:fs';
import { totalmem } from 'node:os';
import { cFunction } from '../../../../base/system/c-library.ts';
import { memoryLimit } from '../../../../base/system/memory-share.ts';
import { type Mapping, mappingOf } from '../lmdb/file-mapping.ts';
import { pageBytes } from '../lmdb/prepare-file.ts';
import { type PageCache, type PageRun, runPagesMax } from './page-loader.ts';

const MADV_RANDOM = 1;
const POSIX_FADV_WILLNEED = 3;

/** The largest store that can stay in the kernel's cache, beside the process's own memory. */
export function cachedStoreBytesMax(): number {
  storeBytesMax ??= (memoryLimit() ?? totalmem()) / 2;
  return storeBytesMax;
}

let storeBytesMax: number | undefined;

const scratchResidence = new Uint8Array(runPagesMax + 1);
/** Reads land here, and nothing looks at them. */
let droppedBytes: Buffer | undefined;

/**
 * Without mincore every page counts as missing, and without posix_fadvise pages are read one run (a
 * sequence of adjacent pages) after another. Close the loader before the file.
 */
export class KernelPageCache implements PageCache {
  readonly #fd: number;
  readonly #mapping: Mapping | undefined;
  /** The system's pages may be larger than lmdb's. */
  readonly #systemPageBytes = cFunction('getpagesize')?.();

  constructor(fd: number) {
    this.#fd = fd;
    this.#mapping = mappingOf(fd);
  }

  /** A page fault then reads only its own page, not the disk's `read_ahead_kb` around it. */
  adviseRandomAccess(): void {
    const mapping = this.#mapping;
    if (mapping === undefined) return;
    cFunction('madvise')?.(mapping.address, BigInt(mapping.bytes), MADV_RANDOM);
  }

  missing(run: PageRun): PageRun | undefined {
    const mincore = cFunction('mincore');
    if (mincore === undefined || this.#systemPageBytes === undefined || this.#mapping === undefined)
      return run;
    const perSystemPage = this.#systemPageBytes / pageBytes;
    const base = run.page - (run.page % perSystemPage);
    let [first, end] = [run.page, run.page + run.count];
    const address = this.#mapping.address + BigInt(base * pageBytes);
    if (mincore(address, BigInt((end - base) * pageBytes), scratchResidence) !== 0) return run;
    const isHeld = (page: number): boolean =>
      ((scratchResidence[Math.floor((page - base) / perSystemPage)] as number) & 1) === 1;
    while (first < end && isHeld(first)) first += 1;
    while (first < end && isHeld(end - 1)) end -= 1;
    return first < end ? { page: first, count: end - first } : undefined;
  }

  start({ page, count }: PageRun): void {
    const [offset, bytes] = [BigInt(page * pageBytes), BigInt(count * pageBytes)];
    cFunction('posix_fadvise')?.(this.#fd, offset, bytes, POSIX_FADV_WILLNEED);
  }

  /** An error is dropped too: the read that needs the page reports it. */
  await({ page, count }: PageRun): Promise<void> {
    const target = (droppedBytes ??= Buffer.allocUnsafeSlow(runPagesMax * pageBytes));
    return new Promise((resolve) => {
      read(this.#fd, target, 0, count * pageBytes, page * pageBytes, () => resolve());
    });
  }
}
