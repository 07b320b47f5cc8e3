/**
 * Steps through entries in ascending key order without allocating per entry. A value is only read
 * when it is copied, so measuring a bucket is cheap.
 */
export interface Cursor {
  /** Moves to the next entry, initially the first. Returns false from the end on. */
  next(): boolean;
  /** Owned by the cursor and valid until `next`. */
  readonly key: Uint8Array;
  readonly valueBytes: number;
  /**
   * If the entries were measured beforehand: by how many bytes that measurement overestimated this
   * entry.
   */
  readonly spareBytes?: number;
  /** Copies the value's bytes from `start` up to `end` into `target` at `at`. */
  copyValue(target: Uint8Array, at: number, start: number, end: number): void;
  /**
   * Passes the following entries to `take` without copying them, until `take` returns false. That
   * costs half as much as `next`. `skim` may stop early for its own reasons, and always stops
   * before the key `before`. The cursor then has no current entry until `next` is called.
   */
  skim?(take: TakeEntry, before?: Uint8Array): void;
  /** Like `skim`, but copies the entries into `batch` until that is full. */
  fill?(batch: Batch): void;
}

export type TakeEntry = (
  bytes: Buffer,
  keyStart: number,
  valueStart: number,
  end: number,
) => boolean;

/** Larger entries get a buffer of their own, which is not kept. */
const scratchEntry = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * Passes the next entries to `visit`, in the fastest way that the cursor has. It stops after the
 * entry for which `visit` returns false. Returns false if the cursor has ended. The bytes are valid
 * only during the call of `visit`, which must not visit another cursor.
 */
export function visitEntries(cursor: Cursor, visit: TakeEntry): boolean {
  let goesOn = true;
  const take: TakeEntry = (bytes, keyStart, valueStart, end) => {
    if (!goesOn) return false;
    goesOn = visit(bytes, keyStart, valueStart, end);
    return true;
  };
  for (cursor.skim?.(take); goesOn; cursor.skim?.(take)) {
    if (!cursor.next()) return false;
    const { key, valueBytes } = cursor;
    const end = key.length + valueBytes;
    const bytes = end <= scratchEntry.length ? scratchEntry : Buffer.allocUnsafeSlow(end);
    bytes.set(key);
    cursor.copyValue(bytes, key.length, 0, valueBytes);
    take(bytes, 0, key.length, end);
  }
  return true;
}

/**
 * A buffer into which a cursor copies several entries, each value after its key. A cursor that only
 * measures calls `reserve`, but does not write to `data`.
 */
export interface Batch {
  readonly data: Buffer;
  /** Returns where in `data` the entry goes, or −1 if it does not fit. */
  reserve(keyBytes: number, valueBytes: number): number;
}

type Entry = readonly [key: Uint8Array, value: Uint8Array];

export class IterableCursor implements Cursor {
  key: Uint8Array = new Uint8Array(0);
  valueBytes = 0;
  #value = this.key;
  readonly #entries: Iterator<Entry>;

  constructor(entries: Iterable<Entry>) {
    this.#entries = entries[Symbol.iterator]();
  }

  next(): boolean {
    const step = this.#entries.next();
    if (step.done === true) return false;
    this.key = step.value[0];
    this.#value = step.value[1];
    this.valueBytes = this.#value.length;
    return true;
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    copyBytes(this.#value, start, end, target, at);
  }
}

/**
 * A cursor whose entries are offsets into a larger buffer, each value directly after its key. The
 * bytes are valid until `next`.
 */
export interface PlacedCursor {
  next(): boolean;
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly valueStart: number;
  readonly end: number;
}

/** A `PlacedCursor` over separate keys and values, which it copies into one buffer. */
export class CopyingCursor implements PlacedCursor {
  bytes = Buffer.alloc(0);
  readonly keyStart = 0;
  valueStart = 0;
  end = 0;
  readonly #entries: Iterator<Entry>;

  constructor(entries: Iterable<Entry>) {
    this.#entries = entries[Symbol.iterator]();
  }

  next(): boolean {
    const step = this.#entries.next();
    if (step.done === true) return false;
    const [key, value] = step.value;
    this.valueStart = key.length;
    this.end = key.length + value.length;
    if (this.end > this.bytes.length) this.bytes = Buffer.allocUnsafeSlow(2 * this.end);
    this.bytes.set(key);
    this.bytes.set(value, key.length);
    return true;
  }
}

/** Compares two byte ranges, as `compareBytes` compares whole arrays. */
export function comparePlaced(
  a: Uint8Array,
  aStart: number,
  aLength: number,
  b: Uint8Array,
  bStart: number,
  bLength: number,
): number {
  const length = Math.min(aLength, bLength);
  for (let i = 0; i < length; i++) {
    const difference = (a[aStart + i] as number) - (b[bStart + i] as number);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

/** Up to this length a loop is faster than a call into the runtime. */
const loopBytesMax = 32;
// Looked up once, because the global `Buffer` is a getter that would run for every copy.
// oxlint-disable-next-line typescript/unbound-method -- `copyBytes` passes the source as `this`.
const copyNatively: Buffer['copy'] = Buffer.prototype.copy;

export function copyBytes(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
): void {
  const length = end - start;
  if (length <= loopBytesMax) {
    for (let i = 0; i < length; i++) target[at + i] = source[start + i] as number;
  } else if (length === source.byteLength) {
    target.set(source, at);
  } else {
    copyNatively.call(source, target, at, start, end);
  }
}
