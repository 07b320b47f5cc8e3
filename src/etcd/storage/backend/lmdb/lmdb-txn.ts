import { ScratchBuffer } from '../../../../base/buffers/scratch-buffer.ts';
import { emptyBytes } from '../../../../base/bytes.ts';
import type {
  Bucket,
  Entry,
  PartialCount,
  PinnedRead,
  RangeOptions,
  Side,
  WriteTxn,
} from '../backend.ts';
import type { ValueRef } from '../value-ref.ts';
import { assertKey } from '../write-behind/pending-writes.ts';

/** The methods that are used here of a table in the binding (the npm package `lmdb`). */
export type Db = {
  getBinary(key: Uint8Array, options?: object): Uint8Array | undefined;
  /** Returns the binding's scratch buffer with its `length` overridden, or a view of the file. */
  getBinaryFast(key: Uint8Array, options?: object): Uint8Array | undefined;
  getRange(options: object): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>;
  getKeys(options: object): Iterable<Uint8Array>;
  getKeysCount(options: object): number;
  ensureReadTxn(): void;
  readonly db: { stat(): { readonly entryCount: number } };
  putSync(key: Uint8Array, value: Uint8Array, options?: object): void;
  removeSync(key: Uint8Array): void;
};
export type Dbs = Readonly<Record<Bucket, Db>>;
export type Pin = { done(): void };

/** The smallest possible key, since keys are never empty. */
const firstKey = Buffer.from([0]);
const appendOption = { append: true };

/**
 * Returns a copy of the table object whose ranges yield their entries in reused buffers. The
 * buffers belong to that copy.
 */
function lendingTable(table: Db): Db {
  const [scratchKey, scratchValue] = [new ScratchBuffer(), new ScratchBuffer()];
  // These functions replace the binding's decoders, which allocate. They must copy, because any
  // other read overwrites their input.
  return Object.assign(Object.create(Object.getPrototypeOf(table)) as Db, table, {
    readKey: (bytes: Uint8Array, start: number, end: number) =>
      scratchKey.copyOf(bytes, start, end),
    decoder: {
      decode: (bytes: Uint8Array, length: number) => scratchValue.copyOf(bytes, 0, length),
    },
    decoderCopies: true,
  });
}

/**
 * A range of the binding that is created once and iterated many times. Creating a range is most of
 * the cost of a short search.
 */
class Search {
  readonly #options: { start: Uint8Array; transaction: Pin | undefined };
  readonly #range: ReturnType<Db['getRange']>;

  constructor(table: Db, side: Side) {
    const backwards = { reverse: true, end: undefined };
    this.#options = {
      ...(side === 'before' && backwards),
      start: firstKey,
      transaction: undefined,
    };
    this.#range = lendingTable(table).getRange(this.#options);
  }

  first(key: Uint8Array, pin: Pin | undefined): Entry | undefined {
    this.#options.start = key;
    this.#options.transaction = pin;
    const entries = this.#range[Symbol.iterator]();
    const step = entries.next();
    entries.return?.();
    return step.done === true ? undefined : [step.value.key, step.value.value];
  }
}

type Readers = Record<Side, Search> & { readonly lending: Db };
const readers = new WeakMap<Db, Readers>();

function readersOf(table: Db): Readers {
  let own = readers.get(table);
  if (own === undefined) {
    const [before, after] = [new Search(table, 'before'), new Search(table, 'after')];
    own = { before, after, lending: lendingTable(table) };
    readers.set(table, own);
  }
  return own;
}

/**
 * The reads and writes of lmdb's current transaction, or the reads of a pin, which is a read
 * transaction that stays open.
 */
export class LmdbTxn implements WriteTxn, PinnedRead {
  readonly #dbs: Dbs;
  readonly #pin: Pin | undefined;
  readonly #at: { transaction: Pin } | undefined;
  readonly #isOfLastCommit: boolean;

  /** `isOfLastCommit` promises that this instance is never used inside a write transaction. */
  constructor(dbs: Dbs, pin: Pin | undefined, isOfLastCommit = false) {
    this.#isOfLastCommit = isOfLastCommit;
    this.#dbs = dbs;
    this.#pin = pin;
    this.#at = pin === undefined ? undefined : { transaction: pin };
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.#dbs[bucket].getBinary(key, this.#at);
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean {
    return place.borrowed(this.#dbs[bucket].getBinaryFast(key, this.#at));
  }

  *range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry> {
    const plain = this.#dbs[bucket];
    const table = options?.isBorrowed === true ? readersOf(plain).lending : plain;
    const bounds = this.#rangeOptions(from, to, options);
    if (options?.keysOnly === true)
      for (const key of table.getKeys(bounds)) yield [key, emptyBytes];
    else for (const { key, value } of table.getRange(bounds)) yield [key, value];
  }

  neighbour(bucket: Bucket, key: Uint8Array, side: Side): Entry | undefined {
    return readersOf(this.#dbs[bucket])[side].first(key, this.#pin);
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    if (this.#isOfLastCommit && from.length === 0 && to === undefined) {
      // Use the stored entry count; counting would read the whole table from disk.
      const table = this.#dbs[bucket];
      table.ensureReadTxn();
      return table.db.stat().entryCount;
    }
    return this.#dbs[bucket].getKeysCount(this.#rangeOptions(from, to, undefined));
  }

  /**
   * The binding cannot limit a count, so this skips `about` keys instead. The binding skips to an
   * offset without looking at the range's end.
   */
  countSome(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
  ): PartialCount {
    const bounds = { ...this.#rangeOptions(from, to, { limit: 1 }), offset: about };
    for (const next of this.#dbs[bucket].getKeys(bounds)) return { count: about, next };
    return { count: this.count(bucket, from, to), next: undefined };
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    assertKey(key);
    this.#dbs[bucket].putSync(key, value);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    assertKey(key);
    this.#dbs[bucket].putSync(key, value, appendOption);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#dbs[bucket].removeSync(key);
  }

  close(): void {
    this.#pin?.done();
  }

  #rangeOptions(
    from: Uint8Array,
    to: Uint8Array | undefined,
    options: RangeOptions | undefined,
  ): Record<string, unknown> {
    const start = from.length === 0 ? firstKey : from;
    const limits: Record<string, unknown> =
      options?.reverse === true
        ? { start: to, end: start, reverse: true, exclusiveStart: true, inclusiveEnd: true }
        : { start, end: to };
    if (options?.limit !== undefined) limits.limit = options.limit;
    if (options?.offset !== undefined) limits.offset = options.offset;
    if (this.#pin !== undefined) limits.transaction = this.#pin;
    return limits;
  }
}

/**
 * Copies a range's value out of the binding's scratch buffer. The binding's own copy allocates an
 * ArrayBuffer per record, which dominates a scan of the table `history`.
 */
export function pooledCopy(bytes: Buffer & { readonly isGlobal?: boolean }): Buffer {
  if (bytes.isGlobal !== true) return bytes;
  const copy = Buffer.allocUnsafe(bytes.length);
  bytes.copy(copy, 0, 0, bytes.length);
  return copy;
}
