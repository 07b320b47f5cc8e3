/*
 * lmdb's free list is a tree of records, and a transaction loads it from the newest record that no
 * reader needs towards the oldest:
 *
 *   transaction u64 → count u64 | { page i64, or −length i64 and the first page of a run }…
 *
 * The binding's time for a commit grows with the square of what it has loaded, so it may load only
 * `loadedSlotsMax`. Runs that are too short for the values being written can fill that window
 * permanently, and neighbours in different records never join. The file would then grow beside free
 * pages. `sortFreeList` fixes both. It writes an ordinary free list of the same pages.
 */
import { readSync } from 'node:fs';
import { assert } from '../../../../base/assert.ts';
import { writeU64 } from '../../../../base/bytes.ts';
import type { Changes } from '../backend.ts';
import { NewPages, TreeBuilder } from '../bulk-load/tree-builder.ts';
import { FileTables } from './file-cursor.ts';
import {
  childAt,
  headerBytes,
  keyCountOf,
  type Meta,
  newestMeta,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  nodeHeadBytes,
  overflowAt,
  overflowStartAt,
  u64,
  valueLengthAt,
  valueStartAt,
  writeFreeList,
  writeLastPage,
} from './lmdb-page.ts';
import type { PageWrite } from './page-writes.ts';
import { pageBytes, readMetaPages } from './prepare-file.ts';

/**
 * `maxFreeSpaceToLoad` of the binding (the npm package `lmdb`). A run is a sequence of adjacent
 * free pages, and takes up to three slots in the binding's memory.
 */
export const loadedSlotsMax = 1_000;
const slotBytes = 8;
/** A record with this many slots, and the count in front of them, fits into one page. */
const recordSlots = (pageBytes - headerBytes) / slotBytes - 1;
/**
 * How many of the longest runs a sort puts first. They are few enough to leave room for other runs
 * within `loadedSlotsMax`.
 */
const longRuns = loadedSlotsMax / 8;
/** From this many pages on, runs count as equally long. */
const longPagesMax = 1_024;
/**
 * If a sort did not stop the file's growth, the next sort waits for this many times more growth.
 */
const uselessSortFactor = 32;
/** A value of this size rarely fits into a run that happens to be in the newest records. */
const largeValueBytes = 16 * pageBytes;
/** For this many transactions after a sort, newer records are unlikely to hide the long runs. */
const sortedTransactions = 4;

/**
 * Each slot is two 32-bit words, the low word first. In a file of up to 8 TiB, the high word holds
 * only the sign.
 */
type Slots = Int32Array;
type FreeRecord = { readonly transaction: number; readonly bytes: number; read(): Slots };

/**
 * Sorts a file's free list when lmdb may load too little of the list. That is after the file has
 * grown, and before a large value is written, for which lmdb would grow the file although a long
 * run is free.
 */
export class FreeListSorter {
  readonly #fd: number;
  readonly #oldestReader: () => number;
  #sizeBytes = Number.POSITIVE_INFINITY;
  /** The file's size after the last attempt to sort. */
  #sortedBytes = 0;
  /** The transactions since that attempt, and the bytes of their large values. */
  #transactions = 0;
  #largeBytes = 0;
  /** True if the last attempt did sort, and yet every transaction since has made the file grow. */
  #isInVain = false;

  constructor(fd: number, oldestReader: () => number) {
    this.#fd = fd;
    this.#oldestReader = oldestReader;
  }

  /**
   * Must be called before each transaction, with the last commit's size and, if they are known, the
   * transaction's changes. Returns the page writes that sort the free list. The caller must finish
   * them before the transaction begins.
   */
  sortIfDue(sizeBytes: number, changes: Changes | undefined): PageWrite[] {
    const hasGrown = sizeBytes > this.#sizeBytes;
    const largeBytes = largeBytesOf(changes);
    this.#sizeBytes = sizeBytes;
    this.#transactions += 1;
    this.#largeBytes += largeBytes;
    this.#isInVain &&= hasGrown;
    const needsLongRun = largeBytes > 0 && this.#transactions > sortedTransactions;
    if (!hasGrown && !needsLongRun) return [];
    const metaPages = readMetaPages(this.#fd);
    const { freeList, lastPage } = newestMeta(metaPages);
    const listBytes = (freeList.leafPages + freeList.overflowPages) * pageBytes;
    if (listBytes <= loadedSlotsMax * slotBytes) return [];
    // A sort reads the free list and takes a byte for each page of the file. It waits for as many
    // bytes of growth, so that its cost stays in proportion to the growth.
    const workBytes = (listBytes + lastPage) * (this.#isInVain ? uselessSortFactor : 1);
    const growthBytes = hasGrown ? sizeBytes - this.#sortedBytes : this.#largeBytes;
    if (growthBytes < workBytes) return [];
    const writes = sortFreeList(this.#fd, metaPages, this.#oldestReader());
    this.#isInVain = writes.length > 0;
    this.#sizeBytes = (newestMeta(metaPages).lastPage + 1) * pageBytes;
    this.#sortedBytes = this.#sizeBytes;
    this.#transactions = 0;
    this.#largeBytes = 0;
    return writes;
  }
}

function largeBytesOf(changes: Changes | undefined): number {
  let bytes = 0;
  changes?.forEach(({ value, valueLength }) => {
    if (value !== undefined && valueLength >= largeValueBytes) bytes += valueLength;
  });
  return bytes;
}

/**
 * Joins the pages that no reader needs into runs, and puts the longest where lmdb looks first. It
 * returns the writes that do so, or none if lmdb sees all those pages anyway.
 *
 * No transaction may run, and the binding must have no free list in memory. Like a commit, this
 * writes only pages that no reader needs and then the meta page, so a crash leaves the last synced
 * commit (the checkpoint) intact. `metaPages` is changed.
 */
function sortFreeList(fd: number, metaPages: Buffer, oldestReader: number): PageWrite[] {
  const meta = newestMeta(metaPages);
  assert(oldestReader <= meta.transaction, 'the last commit keeps the pages that it has freed');
  const { records, ownSlots } = readFreeList(fd, meta);
  const reusable = records.filter(({ transaction }) => transaction < oldestReader);
  const reusableBytes = reusable.reduce((sum, { bytes }) => sum + bytes, 0);
  if (reusableBytes <= loadedSlotsMax * slotBytes) return [];
  const waiting = new Map(records.slice(reusable.length).map((it) => [it.transaction, it.read()]));
  // The checkpoint may still need the pages of the old free list, so they count as freed by the
  // last commit.
  const lastFreed = waiting.get(meta.transaction) ?? [];
  waiting.set(meta.transaction, Int32Array.from([...lastFreed, ...ownSlots]));
  const sorted = longestFirst(pagesIn(reusable, meta.lastPage));
  const build = (firstPage: number) => {
    const pages = new NewPages(firstPage, meta.transaction);
    const tree = new TreeBuilder(pages, 1);
    const newestFirst = inRecords(sorted, oldestReader - 1);
    for (const [i, slots] of newestFirst.reverse().entries()) addRecord(tree, i + 1, slots);
    for (const [transaction, slots] of waiting) addRecord(tree, transaction, slots);
    return { root: tree.finish(), ...pages.take() };
  };
  const treePages = build(0).bytes.length / pageBytes;
  const firstPage = takePages(sorted, treePages) ?? meta.lastPage + 1;
  const { root, bytes, position } = build(firstPage);
  assert(bytes.length === treePages * pageBytes && root.page !== undefined, 'the tree is as large');
  writeFreeList(metaPages, meta.slot, { ...root, page: root.page });
  writeLastPage(metaPages, meta.slot, Math.max(meta.lastPage, firstPage + treePages - 1));
  const metaAt = meta.slot * pageBytes;
  return [
    { bytes, position },
    { bytes: metaPages.subarray(metaAt, metaAt + pageBytes), position: metaAt },
  ];
}

/** One byte for each page of a commit: 1 if it is free. Throws if the list is damaged. */
export function freePagesOf(fd: number, meta: Meta): Uint8Array {
  return pagesIn(readFreeList(fd, meta).records, meta.lastPage);
}

/**
 * Returns one byte for each page of the commit `to`: 1 if a transaction after `from` may have
 * written the page. Such pages have left the free list, or lie in the file's new end. A read
 * transaction must have held `from` or an older commit all the time, so that no page was freed and
 * used again.
 */
export function pagesWrittenBetween(fd: number, from: Meta, to: Meta): Uint8Array {
  const isWritten = new Uint8Array(to.lastPage + 1).fill(1, from.lastPage + 1);
  try {
    const wasFree = freePagesOf(fd, from);
    const older = readFreeList(fd, to).records.filter((it) => it.transaction <= from.transaction);
    const isStillFree = pagesIn(older, to.lastPage);
    for (let page = wasFree.indexOf(1); page >= 0; page = wasFree.indexOf(1, page + 1)) {
      if (isStillFree[page] === 0) isWritten[page] = 1;
    }
  } catch {
    // The answer is only a hint, so the error is ignored. The member's check of its store reports a
    // damaged free list.
  }
  return isWritten;
}

/** Returns the free list's records, oldest first, and the pages that its own tree occupies. */
function readFreeList(fd: number, meta: Meta): { records: FreeRecord[]; ownSlots: number[] } {
  const file = new FileTables(meta, (...where) => readSync(fd, ...where));
  const records: FreeRecord[] = [];
  const ownSlots: number[] = [];
  const readSlots = (position: number, bytes: number): Slots => {
    const words = new Int32Array(bytes / Int32Array.BYTES_PER_ELEMENT);
    file.readAll(new Uint8Array(words.buffer), 0, bytes, position);
    // A record may be longer than its count says.
    const end = 2 + 2 * (words[0] as number);
    assert(end >= 2 && end <= words.length, 'a record of the free list has the slots it counts');
    return words.subarray(2, end);
  };
  const visit = (number: number, height: number): void => {
    const page = Buffer.allocUnsafe(pageBytes);
    file.readAll(page, 0, pageBytes, number * pageBytes);
    file.check(page, number, height);
    ownSlots.push(number, 0);
    for (let i = 0; i < keyCountOf(page); i++) {
      const node = nodeAt(page, i);
      if (height > 0) {
        visit(childAt(page, node), height - 1);
        continue;
      }
      let position = number * pageBytes + valueStartAt(page, node);
      if (nodeFlagsAt(page, node) === nodeFlag.bigData) {
        const { page: first, pages } = overflowAt(page, node);
        for (let at = 0; at < pages; at++) ownSlots.push(first + at, 0);
        position = overflowStartAt(page, node);
      }
      const [transaction, bytes] = [u64(page, node + nodeHeadBytes), valueLengthAt(page, node)];
      records.push({ transaction, bytes, read: () => readSlots(position, bytes) });
    }
  };
  const { page, depth } = meta.freeList;
  if (page !== undefined) visit(page, depth - 1);
  return { records, ownSlots };
}

/** One byte for each page of the file: 1 if the records name it. */
function pagesIn(records: readonly FreeRecord[], lastPage: number): Uint8Array {
  const isFree = new Uint8Array(lastPage + 1);
  for (const record of records) {
    const slots = record.read();
    for (let at = 0, length = 1; at < slots.length; at += 2) {
      const slot = slots[at] as number;
      if (slot < 0) length = -slot;
      if (slot <= 0) continue;
      assert(slot >= 2 && slot + length <= isFree.length, 'free pages lie within the file');
      for (let page = slot; page < slot + length; page++) isFree[page] = 1;
      length = 1;
    }
  }
  return isFree;
}

/**
 * Visits the runs of free pages from the file's end backwards. The binding merges them fastest in
 * that order.
 */
function eachRun(isFree: Uint8Array, visit: (page: number, length: number) => void): void {
  for (let page = isFree.length - 1, length = 0; page > 0; page--) {
    if (isFree[page] === 1) length += 1;
    else if (length > 0) {
      visit(page + 1, length);
      length = 0;
    }
  }
}

/**
 * Returns all runs, the longest first. The other runs follow regardless of their length, so lmdb
 * gets a fair sample of them wherever it stops loading.
 */
function longestFirst(isFree: Uint8Array): Slots {
  const counts = new Uint32Array(longPagesMax + 1);
  let slotCount = 0;
  eachRun(isFree, (_, length) => {
    (counts[Math.min(length, longPagesMax)] as number) += 1;
    slotCount += length === 1 ? 1 : 2;
  });
  // From here on, `counts` says how many runs of each length come first.
  let [firstRuns, firstSlots] = [0, 0];
  for (let length = longPagesMax; length > 0; length--) {
    const count = length === 1 ? 0 : Math.min(counts[length] as number, longRuns - firstRuns);
    counts[length] = count;
    firstRuns += count;
    firstSlots += 2 * count;
  }
  const slots = new Int32Array(2 * slotCount);
  const put = (at: number, page: number, length: number): number => {
    if (length > 1) {
      slots[at++] = -length;
      slots[at++] = -1;
    }
    slots[at] = page;
    return at + 2;
  };
  let [firstAt, otherAt] = [0, 2 * firstSlots];
  eachRun(isFree, (page, length) => {
    const kind = Math.min(length, longPagesMax);
    if (counts[kind] === 0) otherAt = put(otherAt, page, length);
    else {
      (counts[kind] as number) -= 1;
      firstAt = put(firstAt, page, length);
    }
  });
  return slots;
}

/**
 * Splits the slots into at most `countMax` records. Each record needs a transaction id below the
 * oldest reader's as its key, so a store with few transactions gets fewer and longer records.
 */
function inRecords(slots: Slots, countMax: number): Slots[] {
  const wordsMax = 2 * Math.max(recordSlots, Math.ceil(slots.length / 2 / countMax) + 1);
  const records: Slots[] = [];
  for (let at = 0; at < slots.length; ) {
    let end = Math.min(at + wordsMax, slots.length);
    // A run's length and its first page must stay in the same record.
    if ((slots[end - 2] as number) < 0) end -= 2;
    records.push(slots.subarray(at, end));
    at = end;
  }
  return records;
}

/**
 * Takes `count` pages from the end of the run that fits best, and returns the first of them. The
 * run keeps at least two pages, so that it needs as many slots as before.
 */
function takePages(slots: Slots, count: number): number | undefined {
  let [bestAt, bestLength] = [-1, Number.POSITIVE_INFINITY];
  for (let at = 0; at < slots.length; at += 2) {
    const length = -(slots[at] as number);
    if (length >= count + 2 && length < bestLength) [bestAt, bestLength] = [at, length];
  }
  if (bestAt < 0) return undefined;
  slots[bestAt] = count - bestLength;
  return (slots[bestAt + 2] as number) + bestLength - count;
}

function addRecord(tree: TreeBuilder, transaction: number, slots: Slots): void {
  const [key, count] = [Buffer.allocUnsafe(slotBytes), Buffer.allocUnsafe(slotBytes)];
  writeU64(key, 0, transaction);
  writeU64(count, 0, slots.length / 2);
  const bytes = Buffer.from(slots.buffer, slots.byteOffset, slots.byteLength);
  tree.add(key, 0, slotBytes, bytes, 0, bytes.length, count, slotBytes);
}
