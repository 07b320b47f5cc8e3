import { readSync } from 'node:fs';
import { ScratchBuffer } from '../../../../base/buffers/scratch-buffer.ts';
import { utf8Text } from '../../../../base/bytes.ts';
import { type Cursor, copyBytes, type TakeEntry } from '../../../../base/cursor.ts';
import type { Bucket, OpenCursor } from '../backend.ts';
import { FailedCheck } from '../checksums/damage.ts';
import type { ScanAhead } from '../prefetch/scan-ahead.ts';
import { type Mapping, mappedRead, type Read } from './file-mapping.ts';
import {
  childAt,
  compareKeyAt,
  countBelow,
  isLeaf,
  keyCountOf,
  lastNotAbove,
  type Meta,
  newestMeta,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  nodeHeadBytes,
  nodePageProblem,
  overflowStartAt,
  readRoot,
  rootBytes,
  type TreeRoot,
  transactionOf,
  valueLengthAt,
  valueStartAt,
} from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';

/**
 * Cursors over the commit that `metaPages` describe. Without `mapping` they read lmdb's file with
 * read(2), so a pass over the whole store adds nothing to the process's resident memory.
 *
 * A read transaction no newer than that commit must stay open, so that lmdb reuses none of its
 * pages. `fd` must throw once that transaction is closed.
 */
export function fileCursors(
  fd: () => number,
  metaPages: Buffer,
  ahead: ScanAhead,
  mapping?: Mapping,
): OpenCursor {
  const tables = fileTables(fd, metaPages, mapping, ahead);
  return (bucket, { from } = {}) =>
    new FileCursor(tables, tables.rootOf(bucket), from && { from, to: undefined });
}

export function fileTables(
  fd: () => number,
  metaPages: Buffer,
  mapping: Mapping | undefined,
  ahead?: ScanAhead,
): FileTables {
  const mapped = mapping && mappedRead(mapping);
  return new FileTables(newestMeta(metaPages), (target, at, length, position) => {
    // This throws before the mapping of a closed store is read.
    const file = fd();
    if (mapped !== undefined) return mapped(target, at, length, position);
    ahead?.reading(position, length);
    return readSync(file, target, at, length, position);
  });
}

/** The tables of one commit, and checked reads of their pages. */
export class FileTables {
  readonly readSome: Read;
  readonly #transaction: number;
  readonly #roots = new Map<string, TreeRoot>();

  constructor({ transaction, tables }: Pick<Meta, 'transaction' | 'tables'>, read: Read) {
    this.readSome = read;
    this.#transaction = transaction;
    for (const table = new FileCursor(this, tables); table.next(); ) {
      const root = Buffer.alloc(rootBytes);
      table.copyValue(root, 0, 0, rootBytes);
      // The npm package `lmdb` ends a table's name with a zero byte.
      this.#roots.set(utf8Text(table.key.subarray(0, -1)), readRoot(root, 0));
    }
  }

  get roots(): readonly TreeRoot[] {
    return [...this.#roots.values()];
  }

  rootOf(bucket: Bucket): TreeRoot {
    const root = this.#roots.get(bucket);
    if (root === undefined) throw damaged(`it has no table ${bucket}`);
    return root;
  }

  /** Throws unless `page` is valid as page `number` at this `height`. Leaves have height 0. */
  check(page: Buffer, number: number, height: number): void {
    const problem = nodePageProblem(page, number);
    if (problem !== undefined) throw damaged(`page ${number}: ${problem}`);
    if (isLeaf(page) !== (height === 0) || transactionOf(page) > this.#transaction) {
      throw damaged(`page ${number} does not belong to transaction ${this.#transaction}`);
    }
  }

  readAll(target: Uint8Array, at: number, length: number, position: number): void {
    for (let done = 0; done < length; ) {
      const count = this.readSome(target, at + done, length - done, position + done);
      if (count === 0) throw damaged(`the file ends before byte ${position + length}`);
      done += count;
    }
  }
}

/**
 * A page on the path from the root to the current entry. In a leaf, `count` leaves out the nodes at
 * and after the cursor's upper bound.
 */
type Level = { readonly page: Buffer; count: number; next: number };

const aheadPagesMax = 16;

type Bounds = { readonly from: Uint8Array; readonly to: Uint8Array | undefined };

export class FileCursor implements Cursor {
  valueBytes = 0;
  readonly #tables: FileTables;
  readonly #bounds: Bounds | undefined;
  readonly #keys = new ScratchBuffer();
  #key: Uint8Array | undefined;
  /** The leaf first, the root last. */
  readonly #path: readonly Level[];
  /**
   * The pages that were read ahead, from `#aheadStart` up to `#aheadEnd`. They cannot go stale,
   * because a commit's pages never change while a read transaction holds it.
   */
  readonly #ahead = Buffer.allocUnsafe(aheadPagesMax * pageBytes);
  #aheadStart = 0;
  #aheadEnd = 0;
  #node = 0;
  #entriesLeft: number;

  /** Without `bounds` it visits the whole table. */
  constructor(tables: FileTables, root: TreeRoot, bounds?: Bounds) {
    this.#tables = tables;
    this.#bounds = bounds;
    this.#entriesLeft = root.entries;
    const newLevel = (): Level => ({ page: Buffer.alloc(pageBytes), count: 0, next: 0 });
    this.#path = Array.from({ length: root.depth }, newLevel);
    if (root.page === undefined) return;
    this.#load(root.depth - 1, root.page);
    if (bounds !== undefined) this.#seek(bounds.from);
  }

  /** The key is copied only on demand, because planning a snapshot needs no keys. */
  get key(): Uint8Array {
    const { page } = this.#path[0] as Level;
    const node = this.#node;
    return (this.#key ??= this.#keys.copyOf(page, node + nodeHeadBytes, valueStartAt(page, node)));
  }

  next(): boolean {
    const node = this.#nextNode(0);
    if (node < 0) {
      if (this.#bounds !== undefined || this.#entriesLeft === 0) return false;
      throw damaged('a table does not match its count of entries');
    }
    const { page } = this.#path[0] as Level;
    this.#key = undefined;
    this.valueBytes = valueLengthAt(page, node);
    this.#node = node;
    this.#entriesLeft -= 1;
    return true;
  }

  /**
   * Makes `next` begin with the last entry before the lower bound. Returns false if the current
   * leaf has no such entry.
   */
  stepBack(): boolean {
    const leaf = this.#path[0];
    if (leaf === undefined || leaf.next === 0) return false;
    leaf.next -= 1;
    return true;
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    const { page } = this.#path[0] as Level;
    if (nodeFlagsAt(page, this.#node) === nodeFlag.bigData) {
      this.#tables.readAll(target, at, end - start, overflowStartAt(page, this.#node) + start);
    } else {
      const value = valueStartAt(page, this.#node);
      copyBytes(page, value + start, value + end, target, at);
    }
  }

  skim(take: TakeEntry, before?: Uint8Array): void {
    while (this.#nextNode(0) >= 0) {
      const leaf = this.#path[0] as Level;
      const { page, count } = leaf;
      leaf.next -= 1;
      if (before !== undefined && compareKeyAt(page, count - 1, before) >= 0) return;
      for (; leaf.next < count; leaf.next++) {
        const node = nodeAt(page, leaf.next);
        if (nodeFlagsAt(page, node) === nodeFlag.bigData) return;
        const value = valueStartAt(page, node);
        if (!take(page, node + nodeHeadBytes, value, value + valueLengthAt(page, node))) return;
        this.#entriesLeft -= 1;
      }
    }
  }

  #seek(from: Uint8Array): void {
    for (let height = this.#path.length - 1; height > 0; height--) {
      const level = this.#path[height] as Level;
      level.next = lastNotAbove(level.page, from);
      this.#load(height - 1, childAt(level.page, nodeAt(level.page, level.next++)));
    }
    const leaf = this.#path[0] as Level;
    leaf.next = countBelow(leaf.page, from);
  }

  /** The offset of the next node at this height, in its page; -1 after the last one. */
  #nextNode(height: number): number {
    const level = this.#path[height];
    if (level === undefined) return -1;
    while (level.next >= level.count) {
      if (level.count < keyCountOf(level.page)) return -1;
      const parent = this.#nextNode(height + 1);
      if (parent < 0) return -1;
      this.#load(height, childAt((this.#path[height + 1] as Level).page, parent));
    }
    return nodeAt(level.page, level.next++);
  }

  #load(height: number, number: number): void {
    const level = this.#path[height] as Level;
    const { page } = level;
    this.#readPage(page, number);
    this.#tables.check(page, number, height);
    const to = height === 0 ? this.#bounds?.to : undefined;
    level.count = to === undefined ? keyCountOf(page) : countBelow(page, to);
    level.next = 0;
  }

  /**
   * Reads a page. The read-ahead grows while the requested pages are consecutive, as appended
   * leaves mostly are.
   */
  #readPage(page: Buffer, number: number): void {
    if (number < this.#aheadStart || number >= this.#aheadEnd) {
      const wanted = number === this.#aheadEnd ? 2 * (number - this.#aheadStart) : 1;
      const bytes = Math.min(wanted, aheadPagesMax) * pageBytes;
      const count = this.#tables.readSome(this.#ahead, 0, bytes, number * pageBytes);
      if (count < pageBytes) throw damaged(`page ${number} cannot be read`);
      this.#aheadStart = number;
      this.#aheadEnd = number + Math.floor(count / pageBytes);
    }
    this.#ahead.copy(page, 0, (number - this.#aheadStart) * pageBytes);
  }
}

function damaged(reason: string): Error {
  return new FailedCheck(`the store is damaged: ${reason}`);
}
