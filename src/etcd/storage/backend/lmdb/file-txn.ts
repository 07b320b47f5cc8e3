import { readSync } from 'node:fs';
import { assert, broken } from '../../../../base/assert.ts';
import { ScratchBuffer } from '../../../../base/buffers/scratch-buffer.ts';
import { systemClock } from '../../../../base/clock.ts';
import { Budget } from '../../../../base/steps.ts';
import { limits } from '../../../config/limits.ts';
import type { Bucket, Entry, FileCommit, PinnedRead, RangeOptions, Side } from '../backend.ts';
import { ValueRef } from '../value-ref.ts';
import { FileCursor, FileTables } from './file-cursor.ts';
import { mappedRead } from './file-mapping.ts';
import { HistoryPage } from './history-page.ts';
import {
  childAt,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  overflowStartAt,
  type TreeRoot,
  valueLengthAt,
  valueStartAt,
} from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';

/**
 * A cached page that has passed its checks. It matches the file while the pin (the open read
 * transaction) of its `reader` is open.
 */
type Kept = { readonly page: HistoryPage; number: number; reader: FileTxn | undefined };

/** The size of this thread's page cache, 4 MiB. The page that was read first is evicted first. */
const keptMax = 1_024;
const kept: Kept[] = [];
const keptByNumber = new Map<number, Kept>();
let nextKept = 0;

/** The clock is asked once for this many reads of the file. */
const readsPerCheck = 8;
const scratchPlace = new ValueRef();
let scratchFound = Buffer.alloc(0);

/**
 * Reads what a Range request needs from one commit of lmdb's file. It does not use the npm package
 * `lmdb`, so it works on any thread. The instances on a thread share one page cache. So once a pin
 * has closed, the caller must close that pin's instance before it reads any commit made since.
 */
export class FileTxn implements PinnedRead {
  readonly #fd: number;
  readonly #tables: FileTables;
  readonly #history: TreeRoot;
  #isOpen = true;
  #budget = new Budget();
  #lateMs = Number.POSITIVE_INFINITY;
  #reads = 0;
  /** Where the last lookup ended. Keys that were written together are often listed together. */
  #leaf: Kept | undefined;
  #leafNumber = 0;
  #element = 0;

  constructor({ fd, meta, mapping }: FileCommit) {
    const mapped = mapping && mappedRead(mapping);
    this.#fd = fd;
    this.#tables = new FileTables(meta, (target, at, length, position) => {
      const isLate =
        ++this.#reads % readsPerCheck === 0 && systemClock.monotonicMs() > this.#lateMs;
      if (isLate) this.#budget.renew(0, 0);
      return mapped?.(target, at, length, position) ?? readSync(fd, target, at, length, position);
    });
    this.#history = this.#tables.rootOf('history');
  }

  /**
   * Begins a slice, which is the part of a long read that runs without a pause. If a slow disk
   * makes the slice take too long, its budget is set to zero, which ends the slice.
   */
  beginTimedSlice(budget: Budget): void {
    this.#budget = budget;
    this.#lateMs = systemClock.monotonicMs() + limits.threads.sliceMs;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.find(bucket, key, scratchPlace) ? scratchPlace.taken() : undefined;
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean {
    assert(bucket === 'history', 'a list looks up only versions');
    if (!this.#stepTo(key) && !this.#descendTo(key)) return false;
    const page = (this.#leaf as Kept).page.bytes;
    const node = nodeAt(page, this.#element);
    const length = valueLengthAt(page, node);
    if (nodeFlagsAt(page, node) !== nodeFlag.bigData) {
      const start = valueStartAt(page, node);
      return place.at(page, start, start + length);
    }
    if (scratchFound.length < length) scratchFound = Buffer.allocUnsafeSlow(2 * length);
    this.#tables.readAll(scratchFound, 0, length, overflowStartAt(page, node));
    return place.at(scratchFound, 0, length);
  }

  *range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    { reverse, isBorrowed, offset = 0, limit = Number.POSITIVE_INFINITY }: RangeOptions = {},
  ): Iterable<Entry> {
    assert(reverse !== true, 'the file is read forwards');
    const cursor = new FileCursor(this.#tables, this.#tables.rootOf(bucket), { from, to });
    const scratchValue = new ScratchBuffer();
    for (let count = -offset; count < limit && cursor.next(); count++) {
      if (count < 0) continue;
      const entry = entryOf(cursor, scratchValue);
      yield isBorrowed === true ? entry : [Buffer.from(entry[0]), Buffer.from(entry[1])];
    }
  }

  /** The search stays in one leaf, so a damaged record in the previous leaf cannot mislead it. */
  neighbour(bucket: Bucket, key: Uint8Array, side: Side): Entry | undefined {
    const bounds = { from: key, to: undefined };
    const cursor = new FileCursor(this.#tables, this.#tables.rootOf(bucket), bounds);
    const isThere = (side === 'after' || cursor.stepBack()) && cursor.next();
    return isThere ? entryOf(cursor, new ScratchBuffer()) : undefined;
  }

  count(): number {
    throw broken('keys are counted from their pin, since a later commit may have more');
  }

  close(): void {
    this.#isOpen = false;
  }

  #stepTo(key: Uint8Array): boolean {
    const leaf = this.#leaf;
    if (leaf?.reader !== this || leaf.number !== this.#leafNumber) return false;
    return leaf.page.has(++this.#element, key);
  }

  #descendTo(key: Uint8Array): boolean {
    let number = this.#history.page;
    if (number === undefined) return false;
    for (let height = this.#history.depth - 1; height > 0; height--) {
      const { page } = this.#keep(number, height);
      number = childAt(page.bytes, nodeAt(page.bytes, page.lastNotAbove(key)));
    }
    this.#leaf = this.#keep(number, 0);
    this.#leafNumber = number;
    this.#element = this.#leaf.page.lastNotAbove(key);
    return this.#leaf.page.has(this.#element, key);
  }

  #keep(number: number, height: number): Kept {
    const one = keptByNumber.get(number) ?? makeRoomFor(number);
    const { reader } = one;
    if (reader === undefined || !reader.#isOpen || reader.#fd !== this.#fd) {
      one.reader = undefined;
      this.#tables.readAll(one.page.bytes, 0, pageBytes, number * pageBytes);
      this.#tables.check(one.page.bytes, number, height);
      one.page.loaded();
    }
    one.reader = this;
    return one;
  }
}

function entryOf(cursor: FileCursor, scratchValue: ScratchBuffer): Entry {
  const { key, valueBytes } = cursor;
  scratchValue.reserve(valueBytes);
  cursor.copyValue(scratchValue.bytes, 0, 0, valueBytes);
  return [key, scratchValue.upTo(valueBytes)];
}

function makeRoomFor(number: number): Kept {
  const one = (kept[nextKept] ??= { page: new HistoryPage(), number, reader: undefined });
  nextKept = (nextKept + 1) % keptMax;
  keptByNumber.delete(one.number);
  keptByNumber.set(number, one);
  one.number = number;
  one.reader = undefined;
  return one;
}
