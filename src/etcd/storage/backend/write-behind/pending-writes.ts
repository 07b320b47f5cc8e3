import { broken } from '../../../../base/assert.ts';
import { FreeBuffers } from '../../../../base/buffers/free-buffers.ts';
import { hashBytes } from '../../../../base/bytes.ts';
import { comparePlaced } from '../../../../base/cursor.ts';
import {
  type Bucket,
  backendKeyBytesMax,
  buckets,
  type ChangeRef,
  type Changes,
} from '../backend.ts';
import { sortByKey } from '../key-sort.ts';
import { type ValueRef, viewOf } from '../value-ref.ts';

/*
 * The newest change of each key, kept outside the JavaScript heap: with an object for every change
 * the garbage collector would take more time than the changes.
 *
 *   chunks   byte buffers, filled from the start: keys and values one after the other
 *   fields   of each entry: hash | bucket | key: chunk, start, length | value: chunk, start, length
 *            | what the entry's first change has replaced
 *   slots    hash table of entry numbers + 1, linear probing, at most half full
 *
 * A value's length of −1 says that the key is deleted. A new value of the same key goes to a new
 * place, so that it can be rolled back. Later transactions reuse the places of short values. A long
 * value that replaces another gets a chunk of its own, which is dropped as soon as no rollback
 * needs it: one transaction may rewrite a list of long keys thousands of times.
 */
const Field = {
  hash: 0,
  bucket: 1,
  keyChunk: 2,
  keyStart: 3,
  keyLength: 4,
  valueChunk: 5,
  valueStart: 6,
  valueLength: 7,
  replaced: 8,
} as const;

const stride = 9;
/** An entry's size in `fields` and `slots`. */
const entryBytes = 4 * (stride + 3);
const deleted = -1;
/** A flag in the bucket field for an appended key. */
const appendMark = 0x100;
/** Another flag there, for an entry that has the field `replaced`. */
const replacedMark = 0x200;
const bucketMask = appendMark - 1;
const noBytes = Buffer.alloc(0);
const slotsMin = 1024;
/** Up to this length a loop copies faster than a call into the runtime. */
const loopBytesMax = 16;
/** The most unsorted keys that are scanned linearly instead of being sorted. */
const unsortedMax = 1024;

/** Values up to this length take a multiple of `placeBytes`, so that their places fit others. */
const shortBytesMax = 128;
const placeBytes = 16;

const longBytesMin = 4 * 1024;

/** Values of this size and more get a chunk of their own. */
export const chunkBytes = 256 * 1024;

/** Entries of one bucket: the first `sorted` of them are in key order. */
type Order = { ids: number[]; sorted: number };

const historyNumber = buckets.indexOf('history');
const indexNumber = buckets.indexOf('index');

/**
 * The bucket's position in `buckets`. Every put needs the positions of `history` and `index`, so
 * those two skip the slow lookup by name.
 */
export function bucketNumber(bucket: Bucket): number {
  if (bucket === 'index') return indexNumber;
  return bucket === 'history' ? historyNumber : buckets.indexOf(bucket);
}

/** The `slots` and `fields` for half as many entries as there are slots. */
type Table = { readonly slots: Int32Array; readonly fields: Int32Array };

/** Larger tables come from unusual transactions and are not kept. */
const pooledSlotsMax = 65_536;
const noTable: Table = { slots: new Int32Array(1), fields: new Int32Array(0) };

/** Recycles chunks and tables, so that sustained writing does not allocate. */
export class ChunkPool {
  readonly #free: FreeBuffers;
  /** One free table of each size. */
  readonly #tables = new Map<number, Table>();

  constructor(chunksMax: number) {
    this.#free = new FreeBuffers(chunkBytes, chunksMax);
  }

  take(): Buffer {
    return this.#free.take();
  }

  takeTable(slotCount: number): Table {
    const free = this.#tables.get(slotCount);
    if (free === undefined) {
      return { slots: new Int32Array(slotCount), fields: new Int32Array((slotCount / 2) * stride) };
    }
    this.#tables.delete(slotCount);
    free.slots.fill(0);
    return free;
  }

  giveTable(table: Table): void {
    if (table.slots.length <= pooledSlotsMax) this.#tables.set(table.slots.length, table);
  }

  /** Leaves the chunks that were unused since the last call to the garbage collector. */
  trim(): void {
    this.#free.trim(0);
  }

  /** Leaves all that is free to the garbage collector. */
  clear(): void {
    this.#free.trim(0, Infinity);
    this.#tables.clear();
  }

  give(chunks: readonly Buffer[]): void {
    for (const chunk of chunks) this.#free.give(chunk);
  }
}

class Place implements ChangeRef {
  bucket: Bucket = 'meta';
  isAppend = false;
  replaced: number | undefined = undefined;
  key: Buffer = noBytes;
  keyStart = 0;
  keyLength = 0;
  value: Buffer | undefined = undefined;
  valueStart = 0;
  valueLength = 0;
}

export function hashKey(bucket: Bucket, key: Uint8Array): number {
  return hashBytes(key) ^ bucketNumber(bucket);
}

export function assertKey(key: Uint8Array): void {
  if (key.length > 0 && key.length <= backendKeyBytesMax) return;
  throw broken(`a backend key has 1 to ${backendKeyBytesMax} bytes, not ${key.length}`);
}

/** Changes that are not in the store yet. Later ones of a key replace earlier ones. */
export class PendingWrites implements Changes {
  readonly #pool: ChunkPool;
  readonly #place = new Place();
  #slots = noTable.slots;
  #fields = noTable.fields;
  readonly #chunks: Buffer[] = [];
  /** The shared chunk that is being filled, its number, and how much of it is filled. */
  #chunk: Buffer = noBytes;
  #chunkNumber = 0;
  #used = 0;
  #count = 0;
  #bytes = 0;
  /**
   * The entries of each bucket in key order. They are built only when a range read needs them, and
   * cover the first `#ordered` entries.
   */
  readonly #orders: (Order | undefined)[] = [];
  #ordered = 0;
  /** Undo log: the counts at the transaction's start, and each replaced entry's value fields. */
  #mark = 0;
  #chunksMark = 0;
  readonly #replaced: number[] = [];
  /**
   * The used length of `#replaced`. Resetting the array's own length would free its memory in every
   * transaction.
   */
  #replacedEnd = 0;
  /** For each `sizeClassOf`, the chunk and start of the places that are free for reuse. */
  readonly #unused: number[][] = Array.from({ length: shortBytesMax / placeBytes + 1 }, () => []);

  constructor(pool: ChunkPool) {
    this.#pool = pool;
  }

  /** The number of changed keys. */
  get count(): number {
    return this.#count;
  }

  /** Bytes in memory, including replaced values in shared chunks. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Everything from here on is undone by `rollBack`. */
  begin(): void {
    this.#mark = this.#count;
    this.#chunksMark = this.#chunks.length;
    const replaced = this.#replaced;
    for (let at = 0; at < this.#replacedEnd; at += 4) {
      const chunk = replaced[at + 1] as number;
      const length = replaced[at + 3] as number;
      const sizeClass = sizeClassOf(length);
      if (sizeClass === 0) this.#dropOwnChunk(chunk, length);
      else this.#unused[sizeClass]?.push(chunk, replaced[at + 2] as number);
    }
    this.#replacedEnd = 0;
  }

  rollBack(): void {
    for (let at = this.#replacedEnd - 4; at >= 0; at -= 4) {
      const base = (this.#replaced[at] as number) * stride;
      this.#fields[base + Field.valueChunk] = this.#replaced[at + 1] as number;
      this.#fields[base + Field.valueStart] = this.#replaced[at + 2] as number;
      this.#fields[base + Field.valueLength] = this.#replaced[at + 3] as number;
    }
    this.#replacedEnd = 0;
    this.#count = this.#mark;
    this.#ordered = Math.min(this.#ordered, this.#mark);
    for (const order of this.#orders) {
      if (order === undefined) continue;
      const isKept = (id: number): boolean => id < this.#mark;
      order.sorted = order.ids.slice(0, order.sorted).filter(isKept).length;
      order.ids = order.ids.filter(isKept);
    }
    this.#slots.fill(0);
    for (let id = 0; id < this.#count; id++) this.#link(id);
  }

  /** Copies the key and value. An undefined value deletes the key. */
  set(bucket: Bucket, key: Uint8Array, value: Uint8Array | undefined, replaced?: number): void {
    assertKey(key);
    const newId = this.#count;
    this.#set(bucket, key, hashKey(bucket, key), value);
    if (replaced === undefined || this.#count === newId) return;
    (this.#fields[newId * stride + Field.bucket] as number) |= replacedMark;
    this.#fields[newId * stride + Field.replaced] = replaced;
  }

  /** Like `set`, for an entry of another instance. */
  copyEntry(source: PendingWrites, id: number): void {
    const base = id * stride;
    const bucket = buckets[(source.#fields[base + Field.bucket] as number) & bucketMask] as Bucket;
    const value = source.isDeleted(id) ? undefined : source.#plainView(id, Field.valueChunk);
    this.#set(bucket, source.#plainView(id, Field.keyChunk), source.#fields[base] as number, value);
  }

  #set(bucket: Bucket, key: Uint8Array, hash: number, value: Uint8Array | undefined): void {
    const id = this.find(bucket, key, hash);
    if (id < 0) return this.#setValue(this.#add(bucket, key, hash), value, chunkBytes);
    this.#replace(id);
    this.#setValue(id, value, longBytesMin);
  }

  /** Like `set` of a key that has no entry. */
  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    assertKey(key);
    const id = this.#add(bucket, key, hashKey(bucket, key));
    this.#fields[id * stride + Field.bucket] = bucketNumber(bucket) | appendMark;
    this.#setValue(id, value, chunkBytes);
  }

  /** A value of `ownBytesMin` or more gets a chunk of its own. */
  #setValue(id: number, value: Uint8Array | undefined, ownBytesMin: number): void {
    const base = id * stride;
    const length = value === undefined ? 0 : value.length;
    const sizeClass = sizeClassOf(length);
    const unused = this.#unused[sizeClass] as number[];
    let start = 0;
    let chunk: number;
    if (length >= ownBytesMin) {
      chunk = this.#chunks.push(Buffer.allocUnsafeSlow(length)) - 1;
      this.#bytes += length;
    } else if (unused.length > 0) {
      start = unused.pop() as number;
      chunk = unused.pop() as number;
    } else {
      start = this.#reserve(sizeClass * placeBytes || length);
      chunk = this.#chunkNumber;
    }
    if (value !== undefined) copyInto(this.#chunks[chunk] as Buffer, start, value);
    this.#fields[base + Field.valueChunk] = chunk;
    this.#fields[base + Field.valueStart] = start;
    this.#fields[base + Field.valueLength] = value === undefined ? deleted : length;
  }

  /** Returns the key's entry, or −1. `hash` must be `hashKey(bucket, key)`. */
  find(bucket: Bucket, key: Uint8Array, hash: number): number {
    const slots = this.#slots;
    const fields = this.#fields;
    const mask = slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const id = (slots[slot] as number) - 1;
      if (id < 0) return -1;
      const base = id * stride;
      if (fields[base] !== hash || fields[base + Field.keyLength] !== key.length) continue;
      const found = (fields[base + Field.bucket] as number) & bucketMask;
      if (found !== bucketNumber(bucket)) continue;
      if (this.compareKey(id, key) === 0) return id;
    }
  }

  isDeleted(id: number): boolean {
    return this.#fields[id * stride + Field.valueLength] === deleted;
  }

  /** A view that is valid until `release`. */
  keyOf(id: number): Buffer {
    return this.#view(id, Field.keyChunk);
  }

  /** A view that is valid until the next `begin`; undefined when the key is deleted. */
  valueOf(id: number): Buffer | undefined {
    return this.isDeleted(id) ? undefined : this.#view(id, Field.valueChunk);
  }

  /** As `valueOf`; false when the key is deleted. */
  placeOf(id: number, place: ValueRef): boolean {
    const base = id * stride + Field.valueChunk;
    const length = this.#fields[base + 2] as number;
    if (length === deleted) return false;
    const start = this.#fields[base + 1] as number;
    return place.at(this.#chunks[this.#fields[base] as number] as Buffer, start, start + length);
  }

  forEach(visit: (change: ChangeRef) => void): void {
    for (let id = 0; id < this.#count; id++) visit(this.changeOf(id));
  }

  /** The result is reused by the next call. */
  changeOf(id: number): ChangeRef {
    const place = this.#place;
    const base = id * stride;
    const bucket = this.#fields[base + Field.bucket] as number;
    place.bucket = buckets[bucket & bucketMask] as Bucket;
    place.isAppend = (bucket & appendMark) !== 0;
    place.replaced =
      (bucket & replacedMark) === 0 ? undefined : this.#fields[base + Field.replaced];
    place.key = this.#chunks[this.#fields[base + Field.keyChunk] as number] as Buffer;
    place.keyStart = this.#fields[base + Field.keyStart] as number;
    place.keyLength = this.#fields[base + Field.keyLength] as number;
    const length = this.#fields[base + Field.valueLength] as number;
    const chunk = this.#chunks[this.#fields[base + Field.valueChunk] as number] as Buffer;
    place.value = length === deleted ? undefined : chunk;
    place.valueStart = this.#fields[base + Field.valueStart] as number;
    place.valueLength = length;
    return place;
  }

  /** Whether the range may contain a pending key. Assumes so when many keys are unsorted. */
  mayHaveIn(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): boolean {
    const order = this.#orderOf(bucket);
    if (order === undefined) return false;
    const { ids, sorted } = order;
    if (ids.length - sorted > unsortedMax) return true;
    const isIn = (id: number): boolean =>
      this.compareKey(id, from) >= 0 && (to === undefined || this.compareKey(id, to) < 0);
    for (let i = sorted; i < ids.length; i += 1) if (isIn(ids[i] as number)) return true;
    const first = this.lowerBound(ids, sorted, from);
    return first < sorted && isIn(ids[first] as number);
  }

  /** Counts the keys below `key` among the first `end` entries, which must be sorted. */
  lowerBound(ids: readonly number[], end: number, key: Uint8Array): number {
    let low = 0;
    let high = end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compareKey(ids[middle] as number, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The bucket's entries by key. Valid until the next `set`. */
  inOrder(bucket: Bucket): readonly number[] {
    const order = this.#orderOf(bucket);
    if (order === undefined) return [];
    if (order.sorted < order.ids.length) this.#sort(order);
    return order.ids;
  }

  compareKey(id: number, key: Uint8Array): number {
    return this.#compareAt(id, key, 0, key.length);
  }

  #compareAt(id: number, key: Uint8Array, keyStart: number, keyLength: number): number {
    const base = id * stride;
    const bytes = this.#chunks[this.#fields[base + Field.keyChunk] as number] as Buffer;
    const start = this.#fields[base + Field.keyStart] as number;
    const length = this.#fields[base + Field.keyLength] as number;
    return comparePlaced(bytes, start, length, key, keyStart, keyLength);
  }

  /** Returns the chunks to the pool, which invalidates all views. */
  release(): void {
    this.#pool.give(this.#chunks);
    this.#chunks.length = 0;
    this.#chunk = noBytes;
    this.#use(noTable);
    this.#count = 0;
  }

  #view(id: number, field: number): Buffer {
    const base = id * stride + field;
    const chunk = this.#chunks[this.#fields[base] as number] as Buffer;
    const start = this.#fields[base + 1] as number;
    return chunk.subarray(start, start + (this.#fields[base + 2] as number));
  }

  #plainView(id: number, field: number): Uint8Array {
    const base = id * stride + field;
    const chunk = this.#chunks[this.#fields[base] as number] as Buffer;
    const start = this.#fields[base + 1] as number;
    return viewOf(chunk, start, start + (this.#fields[base + 2] as number));
  }

  compareEntries(a: number, b: number): number {
    const base = b * stride + Field.keyChunk;
    const chunk = this.#chunks[this.#fields[base] as number] as Buffer;
    return this.#compareAt(
      a,
      chunk,
      this.#fields[base + 1] as number,
      this.#fields[base + 2] as number,
    );
  }

  #add(bucket: Bucket, key: Uint8Array, hash: number): number {
    const id = this.#count++;
    if (2 * this.#count > this.#slots.length) this.#grow();
    const start = this.#reserve(key.length);
    copyInto(this.#chunk, start, key);
    const base = id * stride;
    const fields = this.#fields;
    fields[base] = hash;
    fields[base + Field.bucket] = bucketNumber(bucket);
    fields[base + Field.keyChunk] = this.#chunkNumber;
    fields[base + Field.keyStart] = start;
    fields[base + Field.keyLength] = key.length;
    this.#link(id);
    this.#bytes += entryBytes;
    return id;
  }

  #orderOf(bucket: Bucket): Order | undefined {
    while (this.#ordered < this.#count) this.#enqueue(this.#ordered++);
    return this.#orders[bucketNumber(bucket)];
  }

  /** Keys that come in order, as revisions do, need no sorting. */
  #enqueue(id: number): void {
    const number = (this.#fields[id * stride + Field.bucket] as number) & bucketMask;
    const order = this.#orders[number];
    if (order === undefined) {
      this.#orders[number] = { ids: [id], sorted: 1 };
      return;
    }
    const { ids, sorted } = order;
    const last = ids[ids.length - 1];
    if (sorted === ids.length && (last === undefined || this.compareEntries(last, id) < 0)) {
      order.sorted += 1;
    }
    ids.push(id);
  }

  #sort(order: Order): void {
    const { ids, sorted } = order;
    const late = ids.slice(sorted);
    sortByKey(late, this);
    const merged: number[] = [];
    let next = 0;
    for (let i = 0; i < sorted; i++) {
      const id = ids[i] as number;
      while (next < late.length && this.compareEntries(late[next] as number, id) < 0) {
        merged.push(late[next++] as number);
      }
      merged.push(id);
    }
    while (next < late.length) merged.push(late[next++] as number);
    order.ids = merged;
    order.sorted = merged.length;
  }

  #replace(id: number): void {
    const base = id * stride;
    (this.#fields[base + Field.bucket] as number) &= ~appendMark;
    const chunk = this.#fields[base + Field.valueChunk] as number;
    const length = this.#fields[base + Field.valueLength] as number;
    if (chunk >= this.#chunksMark) this.#dropOwnChunk(chunk, length);
    if (id >= this.#mark) return;
    const at = this.#replacedEnd;
    this.#replacedEnd += 4;
    this.#replaced[at] = id;
    this.#replaced[at + 1] = chunk;
    this.#replaced[at + 2] = this.#fields[base + Field.valueStart] as number;
    this.#replaced[at + 3] = length;
  }

  /** Does nothing if the value of this length shares its chunk. */
  #dropOwnChunk(chunk: number, length: number): void {
    if (length < longBytesMin || this.#chunks[chunk]?.length !== length) return;
    this.#chunks[chunk] = noBytes;
    this.#bytes -= length;
  }

  /** Reserves space in the shared chunk and returns its offset. */
  #reserve(length: number): number {
    if (this.#used + length > this.#chunk.length) {
      this.#chunk = this.#pool.take();
      this.#chunkNumber = this.#chunks.push(this.#chunk) - 1;
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += length;
    this.#bytes += length;
    return start;
  }

  #grow(): void {
    const table = this.#pool.takeTable(Math.max(slotsMin, 2 * this.#slots.length));
    table.fields.set(this.#fields);
    this.#use(table);
    // The caller links the entry that is being added.
    for (let id = 0; id < this.#count - 1; id++) this.#link(id);
  }

  #use({ slots, fields }: Table): void {
    this.#pool.giveTable({ slots: this.#slots, fields: this.#fields });
    this.#slots = slots;
    this.#fields = fields;
  }

  #link(id: number): void {
    const mask = this.#slots.length - 1;
    let slot = (this.#fields[id * stride] as number) & mask;
    while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
    this.#slots[slot] = id + 1;
  }
}

/** How many times `placeBytes` a short value takes; 0 for any other, and for a deletion. */
function sizeClassOf(length: number): number {
  return length > 0 && length <= shortBytesMax ? Math.ceil(length / placeBytes) : 0;
}

function copyInto(chunk: Buffer, start: number, bytes: Uint8Array): void {
  if (bytes.length > loopBytesMax) chunk.set(bytes, start);
  else for (let i = 0; i < bytes.length; i++) chunk[start + i] = bytes[i] as number;
}
