import { readSync } from 'node:fs';
import { assert } from '../../base/assert.ts';
import { emptyBytes, utf8Text } from '../../base/bytes.ts';
import { type Cursor, copyBytes } from '../../base/cursor.ts';
import type { OpenCursor } from './backend.ts';
import {
  childAt,
  headerBytes,
  isLeaf,
  keyCountOf,
  newestMeta,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  nodeHeadBytes,
  nodePageProblem,
  overflowAt,
  readRoot,
  rootBytes,
  type TreeRoot,
  transactionOf,
  valueLengthAt,
  valueStartAt,
} from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';
import type { ScanAhead } from './scan-ahead.ts';

/**
 * Cursors over the commit that `metaPages` describe. They read lmdb's file with read(2) instead of
 * through its map, so a pass over the whole store adds nothing to the process's resident memory.
 *
 * A read transaction no newer than that commit must stay open, so that lmdb reuses none of its
 * pages. `fd` must throw once that transaction is closed.
 */
export function fileCursors(fd: () => number, metaPages: Buffer, ahead: ScanAhead): OpenCursor {
  const read: Read = (target, at, length, position) => {
    ahead.reading(position, length);
    return readSync(fd(), target, at, length, position);
  };
  const { transaction, tables } = newestMeta(metaPages);
  const roots = new Map<string, TreeRoot>();
  for (const table = new FileCursor(read, transaction, tables); table.next(); ) {
    const root = Buffer.alloc(rootBytes);
    table.copyValue(root, 0, 0, rootBytes);
    roots.set(utf8Text(table.key), readRoot(root, 0));
  }
  return (bucket) => {
    // The binding ends a table's name with a zero byte.
    const root = roots.get(`${bucket}\0`);
    assert(root !== undefined, `the store has a table ${bucket}`);
    return new FileCursor(read, transaction, root);
  };
}

/** Returns how many bytes it read. */
type Read = (target: Uint8Array, at: number, length: number, position: number) => number;

/** A page on the path from the root to the current entry. */
type Level = { readonly page: Buffer; count: number; next: number };

const aheadPagesMax = 16;

class FileCursor implements Cursor {
  key: Uint8Array = emptyBytes;
  valueBytes = 0;
  readonly #readSome: Read;
  readonly #transaction: number;
  /** The leaf first, the root last. */
  readonly #path: readonly Level[];
  /** The pages from `#aheadStart` up to `#aheadEnd`. Those of this commit never change. */
  readonly #ahead = Buffer.allocUnsafe(aheadPagesMax * pageBytes);
  #aheadStart = 0;
  #aheadEnd = 0;
  #node = 0;
  #entriesLeft: number;

  constructor(read: Read, transaction: number, root: TreeRoot) {
    this.#readSome = read;
    this.#transaction = transaction;
    this.#entriesLeft = root.entries;
    const newLevel = (): Level => ({ page: Buffer.alloc(pageBytes), count: 0, next: 0 });
    this.#path = Array.from({ length: root.depth }, newLevel);
    if (root.page !== undefined) this.#load(root.depth - 1, root.page);
  }

  next(): boolean {
    const node = this.#nextNode(0);
    if (node < 0) {
      if (this.#entriesLeft !== 0) throw damaged('a table does not match its count of entries');
      return false;
    }
    const { page } = this.#path[0] as Level;
    const start = node + nodeHeadBytes;
    const end = valueStartAt(page, node);
    if (this.key.length !== end - start) this.key = Buffer.allocUnsafe(end - start);
    copyBytes(page, start, end, this.key, 0);
    this.valueBytes = valueLengthAt(page, node);
    this.#node = node;
    this.#entriesLeft -= 1;
    return true;
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    const { page } = this.#path[0] as Level;
    if (nodeFlagsAt(page, this.#node) === nodeFlag.bigData) {
      const position = overflowAt(page, this.#node).page * pageBytes + headerBytes;
      this.#read(target, at, end - start, position + start);
    } else {
      const value = valueStartAt(page, this.#node);
      copyBytes(page, value + start, value + end, target, at);
    }
  }

  /** The offset of the next node at this height, in its page; -1 after the last one. */
  #nextNode(height: number): number {
    const level = this.#path[height];
    if (level === undefined) return -1;
    if (level.next === level.count) {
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
    const problem = nodePageProblem(page, number);
    if (problem !== undefined) throw damaged(`page ${number}: ${problem}`);
    if (isLeaf(page) !== (height === 0) || transactionOf(page) > this.#transaction) {
      throw damaged(`page ${number} does not belong to transaction ${this.#transaction}`);
    }
    level.count = keyCountOf(page);
    level.next = 0;
  }

  /** Reads further ahead the longer the pages are consecutive, as appended leaves mostly are. */
  #readPage(page: Buffer, number: number): void {
    if (number < this.#aheadStart || number >= this.#aheadEnd) {
      const wanted = number === this.#aheadEnd ? 2 * (number - this.#aheadStart) : 1;
      const bytes = Math.min(wanted, aheadPagesMax) * pageBytes;
      const count = this.#readSome(this.#ahead, 0, bytes, number * pageBytes);
      if (count < pageBytes) throw damaged(`page ${number} cannot be read`);
      this.#aheadStart = number;
      this.#aheadEnd = number + Math.floor(count / pageBytes);
    }
    this.#ahead.copy(page, 0, (number - this.#aheadStart) * pageBytes);
  }

  #read(target: Uint8Array, at: number, length: number, position: number): void {
    for (let done = 0; done < length; ) {
      const count = this.#readSome(target, at + done, length - done, position + done);
      if (count === 0) throw damaged(`the file ends before byte ${position + length}`);
      done += count;
    }
  }
}

function damaged(reason: string): Error {
  return new Error(`the store is damaged: ${reason}`);
}
