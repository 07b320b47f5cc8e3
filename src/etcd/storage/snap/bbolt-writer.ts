import { assert } from '../../../base/assert.ts';
import { compareBytes, utf8Bytes, writeU64 } from '../../../base/bytes.ts';
import { type Batch, type Cursor, copyBytes, IterableCursor } from '../../../base/cursor.ts';
import { limits } from '../../config/limits.ts';
import {
  BUCKET_ELEMENT,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  INLINE_BYTES_MAX,
  KEY_BYTES_MAX,
  META_PAGES,
  PAGE_BYTES,
  PAGE_HEADER_BYTES,
  PageFlag,
  writeMetaPage,
  writePageHeader,
} from './bbolt-format.ts';

/**
 * The contents of a bbolt file, with ascending keys per bucket. They are read twice, to plan and to
 * stream, and must not change in between: use one read transaction for both.
 */
export type BboltSource = {
  readonly buckets: readonly {
    readonly name: string;
    entries(): Iterable<readonly [Uint8Array, Uint8Array]>;
    /**
     * Yields the same entries as `entries`, but faster, and is preferred where it exists. With
     * `sizesOnly`, an entry may be too large by its `spareBytes`, and a key of even length one byte
     * too short.
     */
    cursor?(sizesOnly?: boolean): Cursor;
  }[];
};

/** The meta pages come first and name the root and the end, so both must be known beforehand. */
export type BboltPlan = { readonly sizeBytes: number; readonly rootPage: number };

/** Reads the source once, to learn the size of the file and where its root will be. */
export function planBbolt(source: BboltSource): BboltPlan {
  const counter = new PageCounter();
  const packing = packDatabase(source, counter);
  for (;;) {
    const step = packing.next();
    if (step.done === true) return planOf(counter, step.value);
  }
}

/** Like `planBbolt`, but awaits `nextTurn` at regular intervals and when `isLate`. */
export async function planBboltInTurns(
  source: BboltSource,
  nextTurn: () => Promise<void>,
  isLate = (): boolean => false,
): Promise<BboltPlan> {
  const counter = new PageCounter();
  const packing = packDatabase(source, counter);
  let entries = 0;
  let pages = counter.nextPage;
  for (;;) {
    const step = packing.next();
    if (step.done === true) return planOf(counter, step.value);
    entries += step.value;
    const bytes = (counter.nextPage - pages) * PAGE_BYTES;
    const isFull = entries >= limits.bboltEntriesPerTurn || bytes >= limits.bboltBytesPerTurn;
    if (!isFull && !isLate()) continue;
    entries = 0;
    pages = counter.nextPage;
    await nextTurn();
  }
}

/**
 * The file, in chunks of about `limits.bboltChunkBytes` (more only for a larger value) whose total
 * is exactly `plan.sizeBytes`. The caller may keep each chunk. A chunk ends early when `isLate`, so
 * that a slow disk blocks the caller for only a page or two.
 */
export function* streamBbolt(
  source: BboltSource,
  plan: BboltPlan,
  isLate = (): boolean => false,
): Iterable<Uint8Array> {
  const writer = new PageWriter(plan);
  const packing = packDatabase(source, writer);
  for (;;) {
    const step = packing.next();
    if (step.done !== true && isLate()) writer.endChunk();
    if (writer.hasFull) yield* writer.takeFull();
    if (step.done !== true) continue;
    const { sizeBytes, rootPage } = planOf(writer, step.value);
    assert(
      sizeBytes === plan.sizeBytes && rootPage === plan.rootPage,
      'a bbolt source changed between plan and stream',
    );
    yield writer.takeRest();
    return;
  }
}

function planOf(pages: { readonly nextPage: number }, rootPage: number): BboltPlan {
  return { sizeBytes: pages.nextPage * PAGE_BYTES, rootPage };
}

/** Yields a count of entries after each leaf, so that the caller can send or let other work run. */
function* packDatabase(source: BboltSource, sink: PageSink): Generator<number, number> {
  const buckets = source.buckets.map((bucket) => ({ bucket, name: utf8Bytes(bucket.name) }));
  buckets.sort((a, b) => compareBytes(a.name, b.name));
  const roots: [Uint8Array, Uint8Array][] = [];
  for (const { bucket, name } of buckets) {
    const tree = new TreePacker(sink, 0);
    const entry = bucket.cursor?.(!sink.needsValues) ?? new IterableCursor(bucket.entries());
    for (let count = tree.fillLeaf(entry); count > 0; count = tree.fillLeaf(entry)) yield count;
    roots.push([name, tree.finishAsValue()]);
  }
  const root = new TreePacker(sink, BUCKET_ELEMENT);
  for (const entry = new IterableCursor(roots); entry.next(); ) root.add(entry);
  return root.finish();
}

/** Receives pages in ascending order of their ids. */
interface PageSink {
  readonly nextPage: number;
  /** False when only sizes matter, so that values need not be read. */
  readonly needsValues: boolean;
  /** Each of these places a page and returns its id. */
  leaf(leaf: Leaf): number;
  branch(children: ChildList, from: number, to: number, bytes: number): number;
}

function roomFor({ key, valueBytes, spareBytes = 0 }: Cursor): number {
  return ELEMENT_BYTES + key.length + valueBytes + spareBytes;
}

/** The leaf page being filled. Its data is staged, because it follows the last element. */
class Leaf implements Batch {
  count = 0;
  bytes = PAGE_HEADER_BYTES;
  readonly #flags: number;
  readonly #keyBytes: number[] = [];
  readonly #valueBytes: number[] = [];
  readonly data = Buffer.alloc(PAGE_BYTES);
  #used = 0;
  /** An entry larger than a page is not staged: write the leaf before its cursor moves. */
  #oversized: Cursor | undefined;

  constructor(flags: number) {
    this.#flags = flags;
  }

  get firstKey(): Uint8Array {
    return this.#oversized?.key ?? this.data.subarray(0, this.#keyBytes[0] ?? 0);
  }

  add(entry: Cursor, needsValue: boolean): void {
    const { key, valueBytes } = entry;
    this.#keyBytes[this.count] = key.length;
    this.#valueBytes[this.count] = valueBytes;
    this.count += 1;
    this.bytes += roomFor(entry);
    if (this.bytes > PAGE_BYTES) {
      this.#oversized = entry;
      return;
    }
    if (needsValue || this.count === 1) this.data.set(key, this.#used);
    if (needsValue) entry.copyValue(this.data, this.#used + key.length, 0, valueBytes);
    this.#used += key.length + valueBytes;
  }

  reserve(keyBytes: number, valueBytes: number): number {
    const bytes = keyBytes + valueBytes;
    if (this.bytes + ELEMENT_BYTES + bytes > PAGE_BYTES) return -1;
    this.#keyBytes[this.count] = keyBytes;
    this.#valueBytes[this.count] = valueBytes;
    this.count += 1;
    this.bytes += ELEMENT_BYTES + bytes;
    this.#used += bytes;
    return this.#used - bytes;
  }

  write(page: Buffer, id: number, overflow: number): void {
    const { count } = this;
    writePageHeader(page, { id, flags: PageFlag.leaf, count, overflow });
    let at = PAGE_HEADER_BYTES + ELEMENT_BYTES * count;
    if (this.#oversized === undefined) {
      copyBytes(this.data, 0, this.#used, page, at);
    } else {
      const { key, valueBytes } = this.#oversized;
      page.set(key, at);
      this.#oversized.copyValue(page, at + key.length, 0, valueBytes);
    }
    const fields = new DataView(page.buffer, page.byteOffset, page.length);
    for (let i = 0; i < count; i += 1) {
      const element = PAGE_HEADER_BYTES + ELEMENT_BYTES * i;
      const keyBytes = this.#keyBytes[i] as number;
      const valueBytes = this.#valueBytes[i] as number;
      fields.setUint32(element, this.#flags, true);
      fields.setUint32(element + 4, at - element, true);
      fields.setUint32(element + 8, keyBytes, true);
      fields.setUint32(element + 12, valueBytes, true);
      at += keyBytes + valueBytes;
    }
  }

  clear(): void {
    this.count = 0;
    this.bytes = PAGE_HEADER_BYTES;
    this.#used = 0;
    this.#oversized = undefined;
  }
}

/**
 * Packs ascending entries into leaf pages as they come, then branch pages above them until one
 * page is left. An entry larger than a page gets a leaf of its own with overflow pages.
 */
class TreePacker {
  readonly #sink: PageSink;
  readonly #leaf: Leaf;
  readonly #leaves = new ChildList();
  #lastKey = Buffer.alloc(0);

  constructor(sink: PageSink, elementFlags: number) {
    this.#sink = sink;
    this.#leaf = new Leaf(elementFlags);
  }

  /** Adds entries until a leaf is placed or the cursor ends, and returns their number. */
  fillLeaf(entry: Cursor): number {
    const placed = this.#leaves.length;
    let count = 0;
    for (; this.#leaves.length === placed && entry.next(); count += 1) {
      this.add(entry);
      const before = this.#leaf.count;
      entry.fill?.(this.#leaf);
      count += this.#leaf.count - before;
    }
    return count;
  }

  add(entry: Cursor): void {
    const { key } = entry;
    assert(key.length > 0 && key.length <= KEY_BYTES_MAX, 'a bbolt key has 1 to 32768 bytes');
    if (this.#sink.needsValues) this.#checkOrder(key);
    const leaf = this.#leaf;
    if (leaf.count > 0 && leaf.bytes + roomFor(entry) > PAGE_BYTES) this.#endLeaf();
    leaf.add(entry, this.#sink.needsValues);
    if (leaf.bytes > PAGE_BYTES) this.#endLeaf();
  }

  /** The tree as a bucket's value in its parent: inline when small, else its root's page id. */
  finishAsValue(): Uint8Array {
    if (this.#leaves.length > 0 || this.#leaf.bytes > INLINE_BYTES_MAX) {
      const value = Buffer.alloc(BUCKET_HEADER_BYTES);
      writeU64(value, 0, this.finish());
      return value;
    }
    const value = Buffer.alloc(BUCKET_HEADER_BYTES + this.#leaf.bytes);
    this.#leaf.write(value.subarray(BUCKET_HEADER_BYTES), 0, 0);
    return value;
  }

  /** Places what is left and returns the page id of the root. */
  finish(): number {
    if (this.#leaf.count > 0 || this.#leaves.length === 0) this.#endLeaf();
    let level = this.#leaves;
    while (level.length > 1) level = this.#levelAbove(level);
    return level.pageOf(0);
  }

  #checkOrder(key: Uint8Array): void {
    assert(compareBytes(this.#lastKey, key) < 0, 'the keys of a bbolt source ascend');
    if (this.#lastKey.length !== key.length) this.#lastKey = Buffer.allocUnsafe(key.length);
    this.#lastKey.set(key);
  }

  #endLeaf(): void {
    this.#leaves.add(this.#leaf.firstKey, this.#sink.leaf(this.#leaf));
    this.#leaf.clear();
  }

  /** Builds the next level of branch pages, each with at least two children. */
  #levelAbove(children: ChildList): ChildList {
    const above = new ChildList();
    let from = 0;
    while (from < children.length) {
      let to = from;
      let bytes = PAGE_HEADER_BYTES;
      while (to < children.length) {
        // Rounded up to an even length. The plan may see a key one byte too short (see
        // `sizesOnly`), and must arrive at the same pages as the stream.
        const more = ELEMENT_BYTES + ((children.keyBytes(to) + 1) & ~1);
        const isAlone = to === children.length - 1;
        if (to - from >= 2 && bytes + more > PAGE_BYTES && !isAlone) break;
        bytes += more;
        to += 1;
      }
      above.add(children.keyOf(from), this.#sink.branch(children, from, to, bytes));
      from = to;
    }
    return above;
  }
}

/**
 * First key and page id of every page of one level, packed: a large file has millions of leaves.
 */
class ChildList {
  #keys = Buffer.allocUnsafe(1024);
  readonly #ends: number[] = [];
  readonly #pages: number[] = [];

  get length(): number {
    return this.#pages.length;
  }

  add(key: Uint8Array, page: number): void {
    const start = this.#ends.at(-1) ?? 0;
    const end = start + key.length;
    if (end > this.#keys.length) {
      const grown = Buffer.allocUnsafe(Math.max(end, this.#keys.length * 2));
      grown.set(this.#keys.subarray(0, start));
      this.#keys = grown;
    }
    this.#keys.set(key, start);
    this.#ends.push(end);
    this.#pages.push(page);
  }

  keyOf(i: number): Uint8Array {
    return this.#keys.subarray(this.#ends[i - 1] ?? 0, this.#ends[i]);
  }

  keyBytes(i: number): number {
    return (this.#ends[i] as number) - (this.#ends[i - 1] ?? 0);
  }

  pageOf(i: number): number {
    return this.#pages[i] as number;
  }
}

/** The plan's sink: only counts. */
class PageCounter implements PageSink {
  readonly needsValues = false;
  nextPage = META_PAGES;

  leaf({ bytes }: Leaf): number {
    return this.#place(bytes);
  }

  branch(_children: ChildList, _from: number, _to: number, bytes: number): number {
    return this.#place(bytes);
  }

  #place(bytes: number): number {
    const page = this.nextPage;
    this.nextPage += Math.ceil(bytes / PAGE_BYTES);
    return page;
  }
}

/** The stream's sink: pages in file order, gathered into chunks. */
class PageWriter implements PageSink {
  readonly needsValues = true;
  nextPage = 0;
  #full: Uint8Array[] = [];
  #chunk = Buffer.alloc(limits.bboltChunkBytes);
  #used = 0;

  constructor(plan: BboltPlan) {
    const meta = {
      pageBytes: PAGE_BYTES,
      root: plan.rootPage,
      highWater: plan.sizeBytes / PAGE_BYTES,
    };
    // A copied database has its newest transaction in page 0 and the one before in page 1.
    writeMetaPage(this.#place(PAGE_BYTES), 0, { ...meta, txid: 2n });
    writeMetaPage(this.#place(PAGE_BYTES), 1, { ...meta, txid: 1n });
  }

  leaf(leaf: Leaf): number {
    const id = this.nextPage;
    const page = this.#place(leaf.bytes);
    leaf.write(page, id, page.length / PAGE_BYTES - 1);
    return id;
  }

  branch(children: ChildList, from: number, to: number, bytes: number): number {
    const id = this.nextPage;
    const page = this.#place(bytes);
    const overflow = page.length / PAGE_BYTES - 1;
    writePageHeader(page, { id, flags: PageFlag.branch, count: to - from, overflow });
    let element = PAGE_HEADER_BYTES;
    let at = PAGE_HEADER_BYTES + ELEMENT_BYTES * (to - from);
    for (let i = from; i < to; i += 1) {
      const key = children.keyOf(i);
      page.writeUInt32LE(at - element, element);
      page.writeUInt32LE(key.length, element + 4);
      writeU64(page, element + 8, children.pageOf(i));
      page.set(key, at);
      at += key.length;
      element += ELEMENT_BYTES;
    }
    return id;
  }

  get hasFull(): boolean {
    return this.#full.length > 0;
  }

  endChunk(): void {
    if (this.#used === 0) return;
    this.#full.push(this.#chunk.subarray(0, this.#used));
    this.#chunk = this.#chunk.subarray(this.#used);
    this.#used = 0;
  }

  takeFull(): readonly Uint8Array[] {
    const full = this.#full;
    this.#full = [];
    return full;
  }

  takeRest(): Uint8Array {
    return this.#chunk.subarray(0, this.#used);
  }

  #place(bytes: number): Buffer {
    const pages = Math.ceil(bytes / PAGE_BYTES);
    const size = pages * PAGE_BYTES;
    if (this.#used + size > this.#chunk.length) {
      if (this.#used > 0) this.#full.push(this.#chunk.subarray(0, this.#used));
      this.#chunk = Buffer.alloc(Math.max(size, limits.bboltChunkBytes));
      this.#used = 0;
    }
    const page = this.#chunk.subarray(this.#used, this.#used + size);
    this.#used += size;
    this.nextPage += pages;
    return page;
  }
}
