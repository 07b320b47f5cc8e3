import { ScratchBuffer } from '../../../../base/buffers/scratch-buffer.ts';
import { emptyBytes } from '../../../../base/bytes.ts';
import type {
  Bucket,
  Entry,
  PartialCount,
  PinnedRead,
  RangeOptions,
  WriteTxn,
} from '../backend.ts';
import type { ValueRef } from '../value-ref.ts';
import { assertKey } from '../write-behind/pending-writes.ts';

/** The methods of the binding's table that are used here. */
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

const scratchKey = new ScratchBuffer();
const scratchValue = new ScratchBuffer();
const lendingTables = new WeakMap<Db, Db>();
/** Replaces the binding's decoders, which allocate. Any other read overwrites their input. */
const lendingDecoders = {
  readKey: (bytes: Uint8Array, start: number, end: number) => scratchKey.copyOf(bytes, start, end),
  decoder: { decode: (bytes: Uint8Array, length: number) => scratchValue.copyOf(bytes, 0, length) },
  decoderCopies: true,
};

/** The same table, with ranges that yield borrowed entries. */
function lending(table: Db): Db {
  let lender = lendingTables.get(table);
  if (lender === undefined) {
    lender = Object.assign(
      Object.create(Object.getPrototypeOf(table)) as Db,
      table,
      lendingDecoders,
    );
    lendingTables.set(table, lender);
  }
  return lender;
}

/** Reads and writes of one transaction: the current one, or the pinned one. */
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
    const table = options?.isBorrowed === true ? lending(this.#dbs[bucket]) : this.#dbs[bucket];
    const bounds = this.#rangeOptions(from, to, options);
    if (options?.keysOnly === true)
      for (const key of table.getKeys(bounds)) yield [key, emptyBytes];
    else for (const { key, value } of table.getRange(bounds)) yield [key, value];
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

  /** The binding skips to an offset without looking at the range's end, and cannot limit a count. */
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
    if (this.#pin !== undefined) limits.transaction = this.#pin;
    return limits;
  }
}
