import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import type { Read } from '../../storage/backend/lmdb/file-mapping.ts';
import { type KeyBounds, type Meta, readMeta } from '../../storage/backend/lmdb/lmdb-page.ts';
import { metaBytes, pageBytes } from '../../storage/backend/lmdb/prepare-file.ts';

/** A page does not match the reference that leads to it. */
export class DamagedPage extends Error {
  override readonly name = 'DamagedPage';
  readonly page: number;
  readonly reason: string;
  /** The key range that the page should hold, if known. */
  readonly bounds: KeyBounds | undefined;

  constructor(page: number, reason: string, bounds?: KeyBounds) {
    super(`page ${page}: ${reason}`);
    this.page = page;
    this.reason = reason;
    this.bounds = bounds;
  }
}

/** Pages kept in memory: 64 MiB, in two generations. */
const cachedPagesMax = 8_192;

/** Reads an lmdb file page by page without lmdb, so damage cannot crash or hang the process. */
export class LmdbFile {
  readonly path: string;
  readonly sizeBytes: number;
  /** The readable meta records, newest first. */
  readonly metas: readonly Meta[];
  readonly metaProblems: readonly string[];
  /** Whether the records have checksums, according to the store's checkpoint file. */
  readonly hasChecksums: boolean;
  readonly #fd: number;
  readonly #metaPages: Buffer;
  #young = new Map<number, Buffer>();
  #old = new Map<number, Buffer>();

  /** Pass a checkpoint's `metaPages` to use them instead of the file's own. */
  constructor(path: string, metaPages?: Uint8Array, hasChecksums = false) {
    this.hasChecksums = hasChecksums;
    this.path = path;
    this.#fd = openSync(path, 'r');
    this.sizeBytes = fstatSync(this.#fd).size;
    const pages = Buffer.alloc(metaBytes);
    if (metaPages !== undefined) pages.set(metaPages.subarray(0, metaBytes));
    else readSync(this.#fd, pages, 0, metaBytes, 0);
    this.#metaPages = pages;
    const found = [0, 1].map((slot) => readMeta(pages, slot as 0 | 1));
    this.metaProblems = found.flatMap((meta) => (typeof meta === 'string' ? [meta] : []));
    this.metas = found
      .flatMap((meta) => (typeof meta === 'string' ? [] : [meta]))
      .sort((a, b) => b.transaction - a.transaction);
  }

  readonly read: Read = (...where) => readSync(this.#fd, ...where);

  get pageCount(): number {
    return Math.floor(this.sizeBytes / pageBytes);
  }

  metaPage(slot: 0 | 1): Buffer {
    return this.#metaPages.subarray(slot * pageBytes, (slot + 1) * pageBytes);
  }

  /** Returns a cached page, which must not be modified. Throws `DamagedPage` if it is missing. */
  page(number: number): Buffer {
    const known = this.#young.get(number);
    if (known !== undefined) return known;
    const page = this.#old.get(number) ?? this.#read(number, 1);
    if (this.#young.size >= cachedPagesMax) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(number, page);
    return page;
  }

  /** Reads consecutive pages without caching them. */
  pages(first: number, count: number): Buffer {
    return this.#read(first, count);
  }

  close(): void {
    closeSync(this.#fd);
  }

  #read(first: number, count: number): Buffer {
    if (!(first >= 2 && count >= 1 && first + count <= this.pageCount)) {
      throw new DamagedPage(first, `there is no such page, the file has ${this.pageCount}`);
    }
    const bytes = Buffer.allocUnsafe(count * pageBytes);
    const got = readSync(this.#fd, bytes, 0, bytes.length, first * pageBytes);
    if (got !== bytes.length) throw new DamagedPage(first, `only ${got} bytes of it can be read`);
    return bytes;
  }
}
