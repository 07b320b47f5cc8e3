import { writeU64 } from '../../../../base/bytes.ts';
import { comparePlaced } from '../../../../base/cursor.ts';
import { pageBytes } from './prepare-file.ts';

/*
 * A page of lmdb's data format 2 as the npm package `lmdb` writes it (little endian, 64 bits):
 *
 *   page number u64 | transaction u64 | unused u16 | flags u16 | lower u16, upper u16
 *   | { node offset u16 }… | gap | nodes                                 (branch and leaf)
 *   | … u32 pages instead of lower and upper, then a value's bytes        (overflow)
 *   | a meta record                                                      (pages 0 and 1)
 *
 * Node offsets, lower and upper are relative to the end of the 24-byte header. A node:
 *
 *   low u16 | high u16 | flags u16 | key's length u16 | key | value       (even length)
 *
 * In a leaf low and high are the value's length; with `bigData` the value is { first page u64,
 * transaction u64, pages u64 } of overflow pages, with `subData` the root of a table. In a branch
 * low, high and flags are the number of the page below; the first node's key is not used.
 *
 * A root of a tree:
 *
 *   page size u32 | flags u16 | depth u16 | branch pages u64 | leaf pages u64 | overflow pages u64
 *   | entries u64 | page u64
 *
 * Pages are untrusted: the checks return a description of the problem instead of throwing.
 */
export const headerBytes = 24;
export const rootBytes = 48;
export const nodeHeadBytes = 8;
export const bodyBytes = pageBytes - headerBytes;
/** lmdb moves a value to overflow pages if its node would be larger, so that any two nodes fit. */
export const nodeBytesMax = bodyBytes / 2 - 2;
export const overflowRefBytes = 24;
/** lmdb's own bound for the depth of a tree. */
export const depthMax = 32;
/** The name, in damage reports, of lmdb's main database, which holds the roots of all tables. */
export const tablesName = 'table of tables';

export const pageFlag = { branch: 1, leaf: 2, overflow: 4, meta: 8 } as const;
export const kindMask = 0x6f;
export const nodeFlag = { bigData: 1, subData: 2 } as const;

const TWO_32 = 2 ** 32;
const TWO_64 = 2 ** 64;

/** Skips the argument checks of Buffer's method, for loops over every node of a page. */
function u16(page: Buffer, at: number): number {
  return (page[at] as number) | ((page[at + 1] as number) << 8);
}

/** Exact up to 2^53. Only corruption gives larger values, and those fail the range checks. */
export function u64(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + 4) * TWO_32 + bytes.readUInt32LE(at);
}

export type TreeRoot = {
  readonly depth: number;
  readonly branchPages: number;
  readonly leafPages: number;
  readonly overflowPages: number;
  readonly entries: number;
  /** The root page; undefined if the tree is empty. */
  readonly page: number | undefined;
};

export function readRoot(bytes: Buffer, at: number): TreeRoot {
  const page = u64(bytes, at + 40);
  return {
    depth: bytes.readUInt16LE(at + 6),
    branchPages: u64(bytes, at + 8),
    leafPages: u64(bytes, at + 16),
    overflowPages: u64(bytes, at + 24),
    entries: u64(bytes, at + 32),
    page: page >= TWO_64 - 2_048 ? undefined : page,
  };
}

export function writeRoot(bytes: Buffer, at: number, root: TreeRoot & { page: number }): void {
  bytes.writeUInt16LE(root.depth, at + 6);
  writeU64(bytes, at + 8, root.branchPages);
  writeU64(bytes, at + 16, root.leafPages);
  writeU64(bytes, at + 24, root.overflowPages);
  writeU64(bytes, at + 32, root.entries);
  writeU64(bytes, at + 40, root.page);
}

export function pageNumberOf(page: Buffer): number {
  return u64(page, 0);
}

export function transactionOf(page: Buffer): number {
  return u64(page, 8);
}

export function flagsOf(page: Buffer): number {
  return u16(page, 18);
}

export function isLeaf(page: Buffer): boolean {
  return (flagsOf(page) & kindMask) === pageFlag.leaf;
}

/** The page count in an overflow page's header. */
export function overflowPagesOf(page: Buffer): number {
  return page.readUInt32LE(20);
}

/** How many pages a value of this length takes. */
export function overflowPagesFor(valueBytes: number): number {
  return Math.floor((headerBytes - 1 + valueBytes) / pageBytes) + 1;
}

export function keyCountOf(page: Buffer): number {
  return u16(page, 20) >> 1;
}

/** The offset of a node in a page that has passed validation. */
export function nodeAt(page: Buffer, index: number): number {
  return headerBytes + u16(page, headerBytes + 2 * index);
}

export function keyAt(page: Buffer, node: number): Buffer {
  const start = node + nodeHeadBytes;
  return page.subarray(start, start + u16(page, node + 6));
}

/** Negative if the element's key sorts before `key`. */
export function compareKeyAt(page: Buffer, element: number, key: Uint8Array): number {
  const node = nodeAt(page, element);
  return comparePlaced(page, node + nodeHeadBytes, u16(page, node + 6), key, 0, key.length);
}

/** The last element with a key ≤ `key`, or −1. The first element of a branch has no key. */
export function lastNotAbove(page: Buffer, key: Uint8Array): number {
  let low = isLeaf(page) ? 0 : 1;
  let high = keyCountOf(page) - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    if (compareKeyAt(page, middle, key) <= 0) low = middle + 1;
    else high = middle - 1;
  }
  return high;
}

/** The number of a leaf's keys that sort before `key`. */
export function countBelow(leaf: Buffer, key: Uint8Array): number {
  const last = lastNotAbove(leaf, key);
  return last >= 0 && compareKeyAt(leaf, last, key) === 0 ? last : last + 1;
}

/** The npm package `lmdb` ends a table's name with a zero byte. */
export function tableNameAt(page: Buffer, node: number): string {
  return keyAt(page, node).toString('latin1').replace(/\0$/, '');
}

export function nodeFlagsAt(page: Buffer, node: number): number {
  return u16(page, node + 4);
}

/** The child page of a branch node. */
export function childAt(page: Buffer, node: number): number {
  return valueLengthAt(page, node) + u16(page, node + 4) * TWO_32;
}

export function valueLengthAt(page: Buffer, node: number): number {
  return u16(page, node) + u16(page, node + 2) * 0x1_0000;
}

/** The offset of a leaf node's value, overflow reference or table root. */
export function valueStartAt(page: Buffer, node: number): number {
  return node + nodeHeadBytes + u16(page, node + 6);
}

export type OverflowRef = {
  readonly page: number;
  readonly transaction: number;
  readonly pages: number;
};

export function overflowAt(page: Buffer, node: number): OverflowRef {
  const at = valueStartAt(page, node);
  return { page: u64(page, at), transaction: u64(page, at + 8), pages: u64(page, at + 16) };
}

/** Where in the file the value of a `bigData` node begins. */
export function overflowStartAt(page: Buffer, node: number): number {
  return u64(page, valueStartAt(page, node)) * pageBytes + headerBytes;
}

/** Why a page cannot be read as the branch or leaf with this number; undefined when it can. */
export function nodePageProblem(page: Buffer, number: number): string | undefined {
  if (pageNumberOf(page) !== number) return `its header says page ${pageNumberOf(page)}`;
  const kind = flagsOf(page) & kindMask;
  if (kind !== pageFlag.branch && kind !== pageFlag.leaf) {
    return `its flags ${hex(flagsOf(page))} are neither a branch's nor a leaf's`;
  }
  const lower = u16(page, 20);
  const upper = u16(page, 22);
  if (lower % 2 !== 0 || lower === 0 || lower > upper || upper > bodyBytes) {
    return `its bounds ${lower} and ${upper} are impossible`;
  }
  return nodesProblem(page, kind === pageFlag.leaf, upper);
}

function nodesProblem(page: Buffer, isLeafPage: boolean, upper: number): string | undefined {
  let bytes = 0;
  const count = keyCountOf(page);
  for (let i = 0; i < count; i++) {
    const place = u16(page, headerBytes + 2 * i);
    if (place < upper || place % 2 !== 0 || place + nodeHeadBytes > bodyBytes) {
      return `element ${i} is at the impossible place ${place}`;
    }
    const node = headerBytes + place;
    const flags = u16(page, node + 4);
    if (isLeafPage && flags > nodeFlag.subData)
      return `element ${i} has unknown flags ${hex(flags)}`;
    const length = nodeBytes(page, node, isLeafPage);
    if (place + length > bodyBytes) return `element ${i} ends behind the page`;
    bytes += length + (length & 1);
  }
  // lmdb packs elements without gaps, so any other total means an overlap or a lost element.
  if (bytes === bodyBytes - upper) return undefined;
  return `its elements take ${bytes} bytes of ${bodyBytes - upper}`;
}

export function nodeBytes(page: Buffer, node: number, isLeafPage: boolean): number {
  const head = nodeHeadBytes + u16(page, node + 6);
  if (!isLeafPage) return head;
  const flags = u16(page, node + 4);
  if (flags === nodeFlag.bigData) return head + overflowRefBytes;
  return head + valueLengthAt(page, node);
}

type KeyOrder = (a: Uint8Array, b: Uint8Array) => number;

/** The keys from `from` up to but excluding `to`. An undefined bound does not limit them. */
export type KeyBounds = { readonly from: Buffer | undefined; readonly to: Buffer | undefined };

/**
 * Checks that a page's keys are ordered and within bounds. A page's bounds lie within its parent's,
 * so pages that pass cannot form a cycle.
 */
export function keyOrderProblem(
  page: Buffer,
  { from, to }: KeyBounds,
  order?: KeyOrder,
): string | undefined {
  const first = isLeaf(page) ? 0 : 1;
  const count = keyCountOf(page);
  if (count === first) return undefined;
  const compare = (element: number, key: Buffer): number =>
    order ? order(keyAt(page, nodeAt(page, element)), key) : compareKeyAt(page, element, key);
  // Only a leaf may start with a key equal to its lower bound.
  const firstStep = from === undefined ? 1 : compare(first, from);
  if (firstStep < 0 || (firstStep === 0 && first === 1)) {
    return `the key of element ${first} does not sort where the page above says`;
  }
  for (let i = first + 1; i < count; i++) {
    const step = order ? compare(i, keyAt(page, nodeAt(page, i - 1))) : stepTo(page, i);
    if (!(step > 0)) return `the key of element ${i} does not sort behind element ${i - 1}`;
  }
  if (to === undefined || compare(count - 1, to) < 0) return undefined;
  return 'its last key belongs to the next page';
}

/** Compares an element's key with the previous element's key, without allocating views of them. */
function stepTo(page: Buffer, element: number): number {
  const node = nodeAt(page, element);
  const before = nodeAt(page, element - 1);
  const [start, length] = [node + nodeHeadBytes, u16(page, node + 6)];
  return comparePlaced(page, start, length, page, before + nodeHeadBytes, u16(page, before + 6));
}

/** The key bounds for the child page of a branch element. */
export function childBounds(page: Buffer, element: number, { from, to }: KeyBounds): KeyBounds {
  const isLast = element + 1 >= keyCountOf(page);
  return {
    from: element === 0 ? from : keyAt(page, nodeAt(page, element)),
    to: isLast ? to : keyAt(page, nodeAt(page, element + 1)),
  };
}

/** Why a page cannot be the first overflow page that a leaf refers to. */
export function overflowProblem(
  page: Buffer,
  ref: OverflowRef,
  valueBytes: number,
): string | undefined {
  if (pageNumberOf(page) !== ref.page) return `its header says page ${pageNumberOf(page)}`;
  if ((flagsOf(page) & kindMask) !== pageFlag.overflow) {
    return `its flags ${hex(flagsOf(page))} are not those of an overflow page`;
  }
  const needed = overflowPagesFor(valueBytes);
  // A value that shrinks within one transaction keeps all of its pages.
  if (overflowPagesOf(page) === ref.pages && ref.pages >= needed) return undefined;
  const found = `${overflowPagesOf(page)} in its header, ${ref.pages} in the leaf`;
  return `a value of ${valueBytes} bytes needs ${needed} pages, it has ${found}`;
}

function hex(value: number): string {
  return `0x${value.toString(16)}`;
}

/*
 * Pages 0 and 1 each hold a meta record after the header; the newer transaction wins:
 *
 *   magic u32 | version u32 | address u64 | map size u64 | root of the free list
 *   | root of the table of tables
 *   | last page u64 | transaction u64 | boot id u64
 */
const magic = 0xbeefc0de;
const version = 2;

export type Meta = {
  readonly slot: 0 | 1;
  readonly transaction: number;
  readonly lastPage: number;
  readonly freeList: TreeRoot;
  readonly tables: TreeRoot;
};

/** The meta record in a slot, or the reason why it is unreadable. */
export function readMeta(pages: Buffer, slot: 0 | 1): Meta | string {
  const page = pages.subarray(slot * pageBytes, (slot + 1) * pageBytes);
  if ((flagsOf(page) & pageFlag.meta) === 0) return `meta page ${slot} is not marked as one`;
  const at = headerBytes;
  if (page.readUInt32LE(at) !== magic) return `meta page ${slot} does not begin as lmdb's do`;
  const found = page.readUInt32LE(at + 4) & 0xffff;
  if (found !== version) return `meta page ${slot} has format ${found}, not ${version}`;
  const size = page.readUInt32LE(at + 24);
  if (size !== pageBytes) return `meta page ${slot} says pages of ${size} bytes, not ${pageBytes}`;
  return {
    slot,
    transaction: u64(page, at + 128),
    lastPage: u64(page, at + 120),
    freeList: readRoot(page, at + 24),
    tables: readRoot(page, at + 72),
  };
}

/** The record of the last commit. Throws if either record is unreadable. */
export function newestMeta(pages: Buffer): Meta {
  const [first, second] = [readMeta(pages, 0), readMeta(pages, 1)];
  if (typeof first === 'string') throw new Error(first);
  if (typeof second === 'string') throw new Error(second);
  return second.transaction > first.transaction ? second : first;
}

export function writeLastPage(pages: Buffer, slot: 0 | 1, lastPage: number): void {
  writeU64(pages, slot * pageBytes + headerBytes + 120, lastPage);
}

export function writeFreeList(pages: Buffer, slot: 0 | 1, root: TreeRoot & { page: number }): void {
  writeRoot(pages, slot * pageBytes + headerBytes + 24, root);
}
