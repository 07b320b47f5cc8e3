import { assert } from '../../../base/assert.ts';
import { compareBytes, concatBytes, emptyBytes, equalBytes } from '../../../base/bytes.ts';
import { VarintReader, varintBytes, writeVarint } from '../../../proto/fields.ts';
import type { Entry, PointTxn, ReadTxn } from '../../storage/backend/backend.ts';

/**
 * Longer keys do not fit a backend key. They share one entry of `index_long` per first
 * `shortKeyBytesMax` bytes, whose value lists the rest of each key with its record, sorted:
 *
 *   { length | rest of the key | length | record }…       (lengths are varints)
 */
export const shortKeyBytesMax = 1900;

export type LongEntry = { readonly rest: Uint8Array; readonly record: Uint8Array };

type Getter = Pick<ReadTxn, 'get'>;
type List = {
  readonly prefix: Uint8Array;
  readonly entries: LongEntry[];
  /**
   * The transaction in which the entries were changed, as long as those changes are not yet stored.
   */
  changedIn: PointTxn | undefined;
};

/** The part of the index that has the long keys. */
export class LongKeys {
  /** The transaction of `gathering`, and the list that it used last. */
  #txn: Getter | undefined;
  #held: List | undefined;

  /**
   * Runs `work`, reading and storing a list only once for a run of calls with `txn` that concern
   * it. Otherwise visiting n keys of one list would copy it n times. If `work` throws, a writing
   * `txn` must be rolled back.
   */
  gathering<T>(txn: Getter, work: () => T): T {
    assert(this.#txn === undefined, 'one transaction at a time gathers long keys');
    this.#txn = txn;
    try {
      const result = work();
      this.#storeHeld();
      return result;
    } finally {
      this.#txn = undefined;
      this.#held = undefined;
    }
  }

  get(txn: Getter, key: Uint8Array): Uint8Array | undefined {
    const { entries } = this.#listOf(txn, key);
    const rest = key.subarray(shortKeyBytesMax);
    const entry = entries[placeOf(entries, rest)];
    return entry !== undefined && equalBytes(entry.rest, rest) ? entry.record : undefined;
  }

  /** Without a record, the key is forgotten. */
  set(txn: PointTxn, key: Uint8Array, record: Uint8Array | undefined): void {
    const list = this.#listOf(txn, key);
    const { entries } = list;
    const rest = key.subarray(shortKeyBytesMax);
    const at = placeOf(entries, rest);
    const next = entries[at]?.rest;
    const known = next !== undefined && equalBytes(next, rest) ? next : undefined;
    if (known !== undefined) entries.splice(at, 1);
    // Callers reuse the memory of both arguments.
    if (record !== undefined) {
      entries.splice(at, 0, {
        rest: known ?? new Uint8Array(rest),
        record: new Uint8Array(record),
      });
    }
    if (list === this.#held) list.changedIn = txn;
    else store(txn, list);
  }

  /** Iterate before the next change. `end` is `to`, cut to fit the backend. */
  range(
    txn: ReadTxn,
    from: Uint8Array,
    to: Uint8Array | undefined,
    end: Uint8Array | undefined,
  ): Generator<Entry> {
    this.#storeHeld();
    return entriesOf(txn.range('index_long', from.subarray(0, shortKeyBytesMax), end), from, to);
  }

  #listOf(txn: Getter, key: Uint8Array): List {
    const prefix = key.subarray(0, shortKeyBytesMax);
    const held = this.#held;
    const isGathering = txn === this.#txn;
    if (isGathering && held !== undefined && equalBytes(held.prefix, prefix)) return held;
    this.#storeHeld();
    const entries = parseLong(txn.get('index_long', prefix) ?? emptyBytes);
    const list = { prefix: new Uint8Array(prefix), entries, changedIn: undefined };
    this.#held = isGathering ? list : undefined;
    return list;
  }

  #storeHeld(): void {
    const held = this.#held;
    if (held?.changedIn === undefined) return;
    store(held.changedIn, held);
    held.changedIn = undefined;
  }
}

function* entriesOf(
  lists: Iterable<Entry>,
  from: Uint8Array,
  to: Uint8Array | undefined,
): Generator<Entry> {
  for (const [prefix, value] of lists) {
    for (const { rest, record } of parseLong(value)) {
      const key = concatBytes([prefix, rest]);
      if (to !== undefined && compareBytes(key, to) >= 0) return;
      if (compareBytes(key, from) >= 0) yield [key, record];
    }
  }
}

/** The position of the first entry that does not sort before `rest`. */
function placeOf(entries: readonly LongEntry[], rest: Uint8Array): number {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes((entries[middle] as LongEntry).rest, rest) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function store(txn: PointTxn, { prefix, entries }: List): void {
  if (entries.length === 0) txn.delete('index_long', prefix);
  else txn.put('index_long', prefix, formatLong(entries));
}

/** Parses a value of `index_long`; throws if it is truncated. */
export function parseLong(value: Uint8Array): LongEntry[] {
  const reader = new VarintReader();
  reader.start(value, 0);
  const take = (): Uint8Array => {
    const length = reader.next();
    reader.at += length;
    assert(reader.at <= value.length, 'a stored list of long keys is cut short');
    return value.subarray(reader.at - length, reader.at);
  };
  const entries: LongEntry[] = [];
  while (reader.at < value.length) entries.push({ rest: take(), record: take() });
  return entries;
}

function formatLong(entries: readonly LongEntry[]): Uint8Array {
  const fields = entries.flatMap(({ rest, record }) => [rest, record]);
  const size = fields.reduce((sum, field) => sum + varintBytes(field.length) + field.length, 0);
  const value = Buffer.allocUnsafe(size);
  let at = 0;
  for (const field of fields) {
    at = writeVarint(value, at, field.length);
    value.set(field, at);
    at += field.length;
  }
  return value;
}
