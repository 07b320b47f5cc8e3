import { compareBytes, emptyBytes } from '../../../../base/bytes.ts';
import { type Cursor, copyBytes, type TakeEntry } from '../../../../base/cursor.ts';
import type { Bucket, Entry, RangeOptions, ReadTxn } from '../backend.ts';
import type { PendingWrites } from './pending-writes.ts';

/**
 * Merges pending writes (newest first) with the underlying store. Yields each key once, in order,
 * with its newest value, and skips deleted keys.
 */
export function* mergeRange(
  below: ReadTxn,
  pending: readonly PendingWrites[],
  bucket: Bucket,
  from: Uint8Array,
  to: Uint8Array | undefined,
  options: RangeOptions | undefined,
): Iterable<Entry> {
  const reverse = options?.reverse === true;
  const walk = new PendingWalk(pending, bucket, from, to, reverse);
  let left = options?.limit ?? Number.POSITIVE_INFINITY;
  const keysOnly = options?.keysOnly === true;
  const isBorrowed = options?.isBorrowed === true;
  const stored = below
    .range(bucket, from, to, { reverse, keysOnly, isBorrowed })
    [Symbol.iterator]();
  try {
    let next = stored.next();
    while (left > 0) {
      const key = walk.key;
      const order = orderOf(next, key, reverse);
      if (order < 0) {
        left -= 1;
        yield next.value as Entry;
        next = stored.next();
        continue;
      }
      if (key === undefined) return;
      const value = walk.value;
      walk.advance();
      if (order === 0) next = stored.next();
      if (value === undefined) continue;
      left -= 1;
      yield isBorrowed ? [key, value] : [Buffer.from(key), Buffer.from(value)];
    }
  } finally {
    stored.return?.();
  }
}

/** Negative: the stored entry comes first; zero: both have the key, or both are at their end. */
function orderOf(stored: IteratorResult<Entry>, key: Buffer | undefined, reverse: boolean): number {
  if (stored.done === true) return key === undefined ? 0 : 1;
  if (key === undefined) return -1;
  const order = compareBytes(stored.value[0], key);
  return reverse ? -order : order;
}

/** By how much pending writes change the number of keys in a range. */
export function countMerged(
  below: ReadTxn,
  pending: readonly PendingWrites[],
  bucket: Bucket,
  from: Uint8Array,
  to: Uint8Array | undefined,
): number {
  let difference = 0;
  const walk = new PendingWalk(pending, bucket, from, to, false);
  for (let key = walk.key; key !== undefined; key = walk.key) {
    const isThere = walk.value !== undefined;
    if (isThere !== (below.get(bucket, key) !== undefined)) difference += isThere ? 1 : -1;
    walk.advance();
  }
  return difference;
}

/** `mergeRange` over a whole bucket, as a cursor. */
export class MergedCursor implements Cursor {
  key: Uint8Array = emptyBytes;
  valueBytes = 0;
  readonly #stored: Cursor;
  readonly #pending: PendingWalk;
  /** The state of the stored cursor's current entry. */
  #storedEntry: 'consumed' | 'waiting' | 'end' = 'consumed';
  /** Undefined when the current entry is the stored one. */
  #pendingValue: Buffer | undefined;

  constructor(stored: Cursor, pending: readonly PendingWrites[], bucket: Bucket) {
    this.#stored = stored;
    this.#pending = new PendingWalk(pending, bucket, emptyBytes, undefined, false);
  }

  next(): boolean {
    const stored = this.#stored;
    for (;;) {
      const { key, value } = this.#pending;
      const order = this.#storedOrder(key);
      if (order <= 0) this.#storedEntry = 'consumed';
      if (order < 0) return this.#moveTo(stored.key, stored.valueBytes, undefined);
      if (key === undefined) return false;
      this.#pending.advance();
      if (value !== undefined) return this.#moveTo(key, value.length, value);
    }
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    if (this.#pendingValue === undefined) this.#stored.copyValue(target, at, start, end);
    else copyBytes(this.#pendingValue, start, end, target, at);
  }

  skim(take: TakeEntry, before?: Uint8Array): void {
    if (this.#storedEntry !== 'consumed' || before !== undefined) return;
    this.#stored.skim?.(take, this.#pending.key);
  }

  /** Negative when the next stored entry comes before the pending key. */
  #storedOrder(pendingKey: Buffer | undefined): number {
    if (this.#storedEntry === 'consumed') {
      this.#storedEntry = this.#stored.next() ? 'waiting' : 'end';
    }
    if (this.#storedEntry === 'end') return 1;
    return pendingKey === undefined ? -1 : compareBytes(this.#stored.key, pendingKey);
  }

  #moveTo(key: Uint8Array, valueBytes: number, pendingValue: Buffer | undefined): true {
    this.key = key;
    this.valueBytes = valueBytes;
    this.#pendingValue = pendingValue;
    return true;
  }
}

type LayerCursor = {
  readonly writes: PendingWrites;
  readonly ids: readonly number[];
  at: number;
  end: number;
};

/** The keys of pending writes in order, each once with its newest value. */
class PendingWalk {
  readonly #cursors: LayerCursor[] = [];
  readonly #reverse: boolean;
  /** undefined at the end. A view, like `value`. */
  key: Buffer | undefined;
  /** undefined: the key is deleted. */
  value: Buffer | undefined;

  constructor(
    pending: readonly PendingWrites[],
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    reverse: boolean,
  ) {
    this.#reverse = reverse;
    for (const writes of pending) {
      const ids = writes.inOrder(bucket);
      const start = writes.lowerBound(ids, ids.length, from);
      const end = to === undefined ? ids.length : writes.lowerBound(ids, ids.length, to);
      if (start < end) this.#cursors.push({ writes, ids, at: start, end });
    }
    this.#find();
  }

  advance(): void {
    const { key } = this;
    if (key === undefined) return;
    for (const cursor of this.#cursors) {
      const id = idAt(cursor, this.#reverse);
      if (id === undefined || cursor.writes.compareKey(id, key) !== 0) continue;
      if (this.#reverse) cursor.end -= 1;
      else cursor.at += 1;
    }
    this.#find();
  }

  /** If several layers have the key, the first is the newest. */
  #find(): void {
    this.key = undefined;
    let found: LayerCursor | undefined;
    for (const cursor of this.#cursors) {
      const id = idAt(cursor, this.#reverse);
      if (id === undefined) continue;
      const order = this.key === undefined ? -1 : cursor.writes.compareKey(id, this.key);
      if ((this.key !== undefined && this.#reverse ? -order : order) >= 0) continue;
      found = cursor;
      this.key = cursor.writes.keyOf(id);
    }
    this.value = found?.writes.valueOf(idAt(found, this.#reverse) as number);
  }
}

function idAt({ ids, at, end }: LayerCursor, reverse: boolean): number | undefined {
  if (at >= end) return undefined;
  return reverse ? ids[end - 1] : ids[at];
}
