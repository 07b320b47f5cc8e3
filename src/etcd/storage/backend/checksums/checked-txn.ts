import { assert } from '../../../../base/assert.ts';
import { compareBytes, emptyBytes, equalBytes, isBefore } from '../../../../base/bytes.ts';
import {
  type Bucket,
  type Entry,
  neighbourOf,
  type PartialCount,
  type RangeOptions,
  type ReadTxn,
  type Side,
} from '../backend.ts';
import { isDamagedRead } from '../lmdb/lmdb-errors.ts';
import { ValueRef } from '../value-ref.ts';
import {
  type DamageListener,
  damageError,
  FailedCheck,
  mismatchText,
  recordName,
} from './damage.ts';
import {
  type InlineBucket,
  isInline,
  isIntact,
  isKeyIntact,
  keyCrcOf,
  matchesSide,
  sideEnd,
  sideKey,
} from './record-checksum.ts';

const scratchPlace = new ValueRef();
const scratchFound = new ValueRef();

/**
 * Verifies every record that it reads from a store, and throws DamageError if one is damaged.
 *
 * A damaged key also misleads the search for other keys. Such a search always ends beside the
 * damaged record, so a miss verifies both of its neighbours, and a range the records just outside
 * of it. The small tables need neither, because `checksums` has a second copy of their keys.
 *
 * A method whose check fails calls itself once more, and passes that failure as `first`.
 */
export class CheckedTxn implements ReadTxn {
  readonly #below: ReadTxn;
  readonly #listener: DamageListener;

  constructor(below: ReadTxn, listener: DamageListener) {
    this.#below = below;
    this.#listener = listener;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.find(bucket, key, scratchPlace) ? scratchPlace.taken() : undefined;
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef, first?: FailedCheck): boolean {
    try {
      return isInline(bucket)
        ? this.#findInline(bucket, key, place)
        : place.owned(this.#getWithSide(bucket, key));
    } catch (error) {
      return this.find(bucket, key, place, this.#failed(error, first, bucket, key, 'one'));
    }
  }

  range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options: RangeOptions = {},
  ): Iterable<Entry> {
    return isInline(bucket)
      ? this.#rangeInline(bucket, from, to, options)
      : this.#rangeWithSide(bucket, from, to, options);
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    return this.countSome(bucket, from, to, Number.POSITIVE_INFINITY).count;
  }

  /** A count reads no records, so only the places where it begins and ends need to be verified. */
  countSome(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
    first?: FailedCheck,
  ): PartialCount {
    if (!isBefore(from, to)) return { count: 0, next: undefined };
    try {
      if (isInline(bucket)) return this.#countInline(bucket, from, to, about);
      return { count: this.#countWithSide(bucket, from, to), next: undefined };
    } catch (error) {
      const failed = this.#failed(error, first, bucket, from, 'from');
      return this.countSome(bucket, from, to, about, failed);
    }
  }

  #findInline(bucket: InlineBucket, key: Uint8Array, place: ValueRef): boolean {
    if (this.#below.find(bucket, key, place)) {
      if (isIntact(bucket, keyCrcOf(key), place.bytes, place.start, place.end)) return true;
      throw new FailedCheck(mismatchText(bucket, key));
    }
    this.#checkNeighbour(bucket, key, 'before');
    this.#checkNeighbour(bucket, key, 'after');
    if (place.isRequired) throw new FailedCheck(`${recordName(bucket, key)} is missing`);
    return false;
  }

  #getWithSide(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const value = this.#below.get(bucket, key);
    const side = this.#below.get('checksums', sideKey(bucket, key));
    if (value === undefined ? side === undefined : side && matchesSide(key, value, side)) {
      return value;
    }
    throw new FailedCheck(mismatchText(bucket, key));
  }

  /**
   * The underlying range is opened without an end, because the first record after the range must be
   * verified too.
   */
  *#rangeInline(
    bucket: InlineBucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options: RangeOptions,
    first?: FailedCheck,
  ): Iterable<Entry> {
    const { reverse = false, isBorrowed = false, limit = Infinity, offset = 0 } = options;
    const verify = options.keysOnly === true ? isKeyIntact : isIntact;
    assert(
      !reverse || to === undefined,
      "a verified range goes backwards only from its table's end",
    );
    if (limit <= 0 || !isBefore(from, to)) return;
    let count = 0;
    try {
      if (!reverse) this.#checkNeighbour(bucket, from, 'before');
      const start = reverse ? emptyBytes : from;
      for (const entry of this.#below.range(bucket, start, undefined, {
        reverse,
        isBorrowed,
        offset,
      })) {
        const key = entry[0];
        const value = entry[1];
        const isInside = reverse ? compareBytes(key, from) >= 0 : isBefore(key, to);
        if (!(isInside ? verify : isKeyIntact)(bucket, keyCrcOf(key), value, 0, value.length)) {
          throw new FailedCheck(
            mismatchText(bucket, key),
            isWithin(key, from, to) ? key : undefined,
          );
        }
        if (!isInside) return;
        if (count === 0 && !isWithin(key, from, to)) throw misplaced(bucket, key);
        yield entry;
        if (++count >= limit) return;
      }
    } catch (error) {
      const failed = this.#failed(error, count === 0 ? first : undefined, bucket, from, 'from');
      const rest = { ...options, limit: limit - count, offset: offset + count };
      yield* this.#rangeInline(bucket, from, to, rest, failed);
    }
  }

  *#rangeWithSide(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options: RangeOptions,
    first?: FailedCheck,
  ): Iterable<Entry> {
    const { reverse = false, limit = Infinity, offset = 0 } = options;
    const bounds = { reverse, offset, ...(limit < Infinity && { limit }) };
    let sides: Iterator<Entry> | undefined;
    let count = 0;
    try {
      const [start, end] = [sideKey(bucket, from), to ? sideKey(bucket, to) : sideEnd(bucket)];
      sides = this.#below.range('checksums', start, end, bounds)[Symbol.iterator]();
      for (const entry of this.#below.range(bucket, from, to, bounds)) {
        const side = sides.next().value as Entry | undefined;
        const isSameKey = side !== undefined && equalBytes(side[0].subarray(1), entry[0]);
        if (!isSameKey || !matchesSide(entry[0], entry[1], side[1])) {
          throw new FailedCheck(mismatchText(bucket, entry[0]));
        }
        yield entry;
        count += 1;
      }
      const extra = sides.next().value as Entry | undefined;
      if (extra) throw new FailedCheck(`${recordName(bucket, extra[0].subarray(1))} is missing`);
    } catch (error) {
      const failed = this.#failed(error, count === 0 ? first : undefined, bucket, from, 'from');
      const rest = { ...options, limit: limit - count, offset: offset + count };
      yield* this.#rangeWithSide(bucket, from, to, rest, failed);
    } finally {
      sides?.return?.();
    }
  }

  #checkNeighbour(bucket: InlineBucket, key: Uint8Array, side: Side): void {
    const entry = key.length === 0 ? undefined : neighbourOf(this.#below, bucket, key, side);
    if (entry === undefined) return;
    checkKey(bucket, entry);
    // A damaged inner page sends the search to the wrong leaf, whose records are intact. Stepping
    // back from that leaf can even reach the very key that the search has missed.
    const order = compareBytes(entry[0], key);
    if (side === 'after' ? order < 0 : order > 0) throw misplaced(bucket, entry[0]);
    if (side === 'before' && order === 0 && !this.#below.find(bucket, key, scratchFound)) {
      throw misplaced(bucket, key);
    }
  }

  #countInline(
    bucket: InlineBucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
  ): PartialCount {
    this.#checkNeighbour(bucket, from, 'before');
    this.#checkNeighbour(bucket, from, 'after');
    const next = Number.isFinite(about) ? this.#keyAt(bucket, from, about) : undefined;
    if (next !== undefined && isBefore(next, to)) return { count: about, next };
    const count = this.#below.count(bucket, from, to);
    if (to !== undefined) {
      // A damaged key can end the count too early, or let it pass the end of the range.
      this.#keyAt(bucket, from, count);
      this.#checkNeighbour(bucket, to, 'before');
    }
    return { count, next: undefined };
  }

  /** The verified key that comes `offset` records after `from`. */
  #keyAt(bucket: InlineBucket, from: Uint8Array, offset: number): Uint8Array | undefined {
    const [entry] = this.#below.range(bucket, from, undefined, { offset, limit: 1 });
    if (entry !== undefined) checkKey(bucket, entry);
    return entry?.[0];
  }

  #countWithSide(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    const count = this.#below.count(bucket, from, to);
    const end = to === undefined ? sideEnd(bucket) : sideKey(bucket, to);
    if (this.#below.count('checksums', sideKey(bucket, from), end) === count) return count;
    throw new FailedCheck(`the table ${bucket} has other keys than its checksums`);
  }

  /**
   * Returns a failed check if it is the first one, so that the caller reads again. Otherwise it
   * reports the damage and throws DamageError.
   */
  #failed(
    error: unknown,
    first: FailedCheck | undefined,
    bucket: Bucket,
    key: Uint8Array,
    extent: 'one' | 'from',
  ): FailedCheck {
    if (!(error instanceof FailedCheck) && !isDamagedRead(error)) throw error;
    const failed = error instanceof FailedCheck ? error : undefined;
    if (failed !== undefined && first === undefined) return failed;
    // After its own error, lmdb refuses a second read in the same transaction.
    if (failed !== undefined && failed.message === first?.message) {
      this.#listener.found(failed.message);
    } else this.#listener.suspect();
    const { message } = error as Error;
    if (failed?.key === undefined) throw damageError(this.#listener, bucket, key, message, extent);
    throw damageError(this.#listener, bucket, failed.key, message);
  }
}

function isWithin(key: Uint8Array, from: Uint8Array, to: Uint8Array | undefined): boolean {
  return compareBytes(key, from) >= 0 && isBefore(key, to);
}

function checkKey(bucket: InlineBucket, [key, value]: Entry): void {
  if (isKeyIntact(bucket, keyCrcOf(key), value, 0, value.length)) return;
  throw new FailedCheck(mismatchText(bucket, key));
}

function misplaced(bucket: Bucket, key: Uint8Array): FailedCheck {
  return new FailedCheck(`${recordName(bucket, key)} is not where the pages above it say`);
}
