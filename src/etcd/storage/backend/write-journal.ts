import { latin1Text } from '../../../base/bytes.ts';
import {
  type Backend,
  type Bucket,
  buckets,
  countPartially,
  type Entry,
  type RangeOptions,
  type ReadTxn,
  type WriteTxn,
} from './backend.ts';
import { isInline, withRoom } from './checksums/record-checksum.ts';
import type { ValueRef } from './value-ref.ts';

/** The approximate overhead of a Set entry. */
const entryBytes = 64;

/** An amount of work. */
type Amount = { keys: number; bytes: number };

const markOf = new Map(buckets.map((bucket, at) => [bucket, String.fromCharCode(at)]));

/**
 * Records which keys were written since a copy began, so that the copy can catch up. Values are
 * read when they are copied. For appended keys only the first is recorded, as the place to resume
 * from.
 */
export class WriteJournal {
  readonly #bytesMax: number;
  /**
   * Each string is one character for the bucket, followed by the key with one character per byte.
   */
  readonly #keys = new Set<string>();
  readonly #appendedFrom = new Map<Bucket, Uint8Array>();
  #bytes = 0;
  #isFull = false;
  #recorded: Amount = { keys: 0, bytes: 0 };

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether the journal overflowed, in which case the copy can no longer catch up. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Returns what was written since the last call. */
  takeRecorded(): Amount {
    const recorded = this.#recorded;
    this.#recorded = { keys: 0, bytes: 0 };
    return recorded;
  }

  /** The same transaction, with its writes recorded. */
  recording(txn: WriteTxn): WriteTxn {
    return new RecordingTxn(txn, this);
  }

  changed(bucket: Bucket, key: Uint8Array, valueBytes: number): void {
    this.#recorded.keys += 1;
    this.#recorded.bytes += valueBytes;
    if (this.#isFull) return;
    const name = latin1Text(key);
    const entry = `${markOf.get(bucket)}${name}`;
    if (this.#keys.has(entry)) return;
    this.#bytes += entryBytes + entry.length;
    if (this.#bytes > this.#bytesMax) this.#isFull = true;
    else this.#keys.add(entry);
  }

  appended(bucket: Bucket, key: Uint8Array, valueBytes: number): void {
    this.#recorded.keys += 1;
    this.#recorded.bytes += valueBytes;
    if (!this.#appendedFrom.has(bucket)) this.#appendedFrom.set(bucket, Uint8Array.from(key));
  }

  /**
   * Prefetches in one store what the next `copySome` with this much room reads or replaces. Copying
   * a large store has pushed those pages out of memory, and the copy's were never in it.
   */
  async prefetch(store: Pick<Backend, 'load' | 'loadRange'>, room: Amount): Promise<void> {
    const next = new Map<Bucket, Uint8Array[]>();
    let count = 0;
    for (const entry of this.#keys) {
      if (count++ >= room.keys) break;
      const [bucket, key] = parse(entry);
      if (next.get(bucket)?.push(key) === undefined) next.set(bucket, [key]);
    }
    // Pages are up to twice as large as their values.
    const bounds = { to: undefined, entriesMax: room.keys + 1, bytesMax: 2 * room.bytes };
    await Promise.allSettled([
      ...[...this.#appendedFrom].map(([bucket, from]) =>
        store.loadRange(bucket, { ...bounds, from }),
      ),
      ...[...next].map(([bucket, keys]) => store.load(bucket, keys)),
    ]);
  }

  /**
   * Copies keys with their current values in `live`, until `room` is used up. Returns false when
   * nothing is left. `isOld` means that `live` is from an earlier release, so only the copy has
   * checksums.
   */
  copySome(live: ReadTxn, copy: WriteTxn, room: Amount, isOld = false): boolean {
    const isUsedUp = (): boolean => room.keys <= 0 || room.bytes <= 0;
    const copyKey = (bucket: Bucket, key: Uint8Array, value: Uint8Array | undefined): void => {
      room.keys -= 1;
      room.bytes -= value?.length ?? 0;
      // Not `append`: the copy may have it already.
      if (value === undefined) copy.delete(bucket, key);
      else copy.put(bucket, key, isOld && isInline(bucket) ? withRoom(bucket, value) : value);
    };
    for (const [bucket, from] of Array.from(this.#appendedFrom)) {
      for (const [key, value] of live.range(bucket, from, undefined, { limit: room.keys + 1 })) {
        if (isUsedUp()) {
          this.#appendedFrom.set(bucket, key);
          return true;
        }
        copyKey(bucket, key, value);
      }
      this.#appendedFrom.delete(bucket);
    }
    for (const entry of this.#keys) {
      if (isUsedUp()) return true;
      this.#keys.delete(entry);
      this.#bytes -= entryBytes + entry.length;
      const [bucket, key] = parse(entry);
      copyKey(bucket, key, live.get(bucket, key));
    }
    return false;
  }
}

function parse(entry: string): readonly [Bucket, Uint8Array] {
  return [buckets[entry.charCodeAt(0)] as Bucket, Buffer.from(entry.slice(1), 'latin1')];
}

class RecordingTxn implements WriteTxn {
  readonly #txn: WriteTxn;
  readonly #journal: WriteJournal;

  constructor(txn: WriteTxn, journal: WriteJournal) {
    this.#txn = txn;
    this.#journal = journal;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.#txn.get(bucket, key);
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean {
    return this.#txn.find(bucket, key, place);
  }

  range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry> {
    return this.#txn.range(bucket, from, to, options);
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    return this.#txn.count(bucket, from, to);
  }

  countSome: NonNullable<WriteTxn['countSome']> = (...range) => countPartially(this.#txn, ...range);

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#journal.changed(bucket, key, value.length);
    this.#txn.put(bucket, key, value);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#journal.appended(bucket, key, value.length);
    this.#txn.append(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#journal.changed(bucket, key, 0);
    this.#txn.delete(bucket, key);
  }
}
