import { afterKey, compareBytes, emptyBytes, isBefore } from '../../../../base/bytes.ts';
import type { DamageError } from '../../../../proto/errors.ts';
import {
  type Bucket,
  buckets,
  countPartially,
  cursorsOf,
  type Entry,
  type FileAccess,
  type OpenCursor,
  type PartialCount,
  type PinnedRead,
  type RangeOptions,
  type ReadTxn,
  type WriteTxn,
} from '../backend.ts';
import type { ValueRef } from '../value-ref.ts';
import { type DamageListener, damageError, type Hole } from './damage.ts';
import { isInline, sideEnd, sideKey } from './record-checksum.ts';

/**
 * A hole is a range of keys for which a damaged tree may give wrong answers. With more holes than
 * this, the whole table counts as one hole, which keeps each read's check short.
 */
const holesMax = 64;

/** The holes of one store, as found by a walk (a check of all of its pages and records). */
export class Fence {
  readonly #listener: DamageListener;
  readonly #holes = new Map<Bucket, Hole[]>();

  constructor(listener: DamageListener) {
    this.#listener = listener;
  }

  /** A hole in `checksums` becomes holes in the tables whose checksums it had. */
  add(hole: Hole): void {
    const { bucket, from, to } = hole;
    if (bucket !== 'checksums') {
      // Each walk finds the same holes again.
      if (this.holesOf(bucket).some((known) => covers(known, hole))) return;
      const holes = [...this.holesOf(bucket), hole].sort((a, b) => compareBytes(a.from, b.from));
      const whole = { bucket, from: emptyBytes, to: undefined };
      this.#holes.set(bucket, holes.length > holesMax ? [whole] : holes);
      return;
    }
    for (const other of buckets) {
      const [start, end] = [sideKey(other, emptyBytes), sideEnd(other)];
      if (isInline(other) || other === bucket || !overlaps(hole, start, end)) continue;
      this.add({
        bucket: other,
        from: from[0] === start[0] ? from.subarray(1) : emptyBytes,
        to: to !== undefined && to[0] === start[0] ? to.subarray(1) : undefined,
      });
    }
  }

  holesOf(bucket: Bucket): readonly Hole[] {
    return this.#holes.get(bucket) ?? [];
  }

  errorAt(bucket: Bucket, key: Uint8Array, extent?: 'from'): DamageError {
    const finding = `the tree of the table ${bucket} is damaged there`;
    return damageError(this.#listener, bucket, key, finding, extent);
  }
}

/**
 * Keeps reads and writes out of the holes, where lmdb could give a wrong answer or abort the
 * process. It lies above the caches, because they may hold what was read from a hole before the
 * walk found it.
 */
export class FencedTxn implements WriteTxn, PinnedRead {
  readonly #below: ReadTxn & Partial<WriteTxn & PinnedRead>;
  readonly #fence: Fence;

  constructor(below: ReadTxn | WriteTxn | PinnedRead, fence: Fence) {
    this.#below = below;
    this.#fence = fence;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#checkKey(bucket, key);
    return this.#below.get(bucket, key) ?? this.#checkKey(bucket, key, true);
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean {
    this.#checkKey(bucket, key);
    return this.#below.find(bucket, key, place) || (this.#checkKey(bucket, key, true) ?? false);
  }

  /** Yields the entries before the first hole, and throws if the caller wants more. */
  *range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry> {
    // Entries that were applied on top of an outdated index have left wrong events in the table
    // `history`, with valid checksums.
    const mayBeWrong = bucket === 'history' && this.#fence.holesOf('index').length > 0;
    // A backward read is allowed, because only a start makes one, and only to learn the last
    // revision.
    if (mayBeWrong && options?.reverse !== true) throw this.#fence.errorAt(bucket, from, 'from');
    const holes = this.#fence.holesOf(bucket).filter((hole) => overlaps(hole, from, to));
    if (holes.length === 0) return yield* this.#below.range(bucket, from, to, options);
    let [start, end] = [from, to];
    if (options?.reverse !== true) end = (holes[0] as Hole).from;
    else if (holes.some((hole) => hole.to === undefined)) end = from;
    else
      start =
        holes
          .map((hole) => hole.to as Uint8Array)
          .sort(compareBytes)
          .at(-1) ?? from;
    let count = 0;
    if (isBefore(start, end)) {
      for (const entry of this.#below.range(bucket, start, end, options)) {
        count += 1;
        yield entry;
      }
    }
    if (count !== options?.limit) throw this.#fence.errorAt(bucket, from, 'from');
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    return this.countSome(bucket, from, to, Number.POSITIVE_INFINITY).count;
  }

  /**
   * To split a count, lmdb would step past the end of the range, perhaps into a hole. So a count is
   * not split if a hole lies ahead.
   */
  countSome(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
  ): PartialCount {
    const holes = this.#fence.holesOf(bucket);
    if (holes.some((hole) => overlaps(hole, from, to))) {
      throw this.#fence.errorAt(bucket, from, 'from');
    }
    const isSplit = holes.every((hole) => compareBytes(hole.from, from) < 0);
    return countPartially(this.#below, bucket, from, to, isSplit ? about : Infinity);
  }

  async cursors(access?: FileAccess): Promise<OpenCursor> {
    const open = await cursorsOf(this.#below, access);
    return (bucket, options) => {
      if (this.#fence.holesOf(bucket).length > 0) throw this.#fence.errorAt(bucket, emptyBytes);
      return open(bucket, options);
    };
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#checkKey(bucket, key);
    this.#below.put?.(bucket, key, value);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#checkKey(bucket, key);
    this.#below.append?.(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#checkKey(bucket, key);
    this.#below.delete?.(bucket, key);
  }

  close(): void {
    this.#below.close?.();
  }

  /** A hole that only lacks records fails a key only if the lookup has missed it. */
  #checkKey(bucket: Bucket, key: Uint8Array, isMiss = false): undefined {
    for (const hole of this.#fence.holesOf(bucket)) {
      const applies = isMiss || hole.isOnlyIncomplete !== true;
      if (applies && overlaps(hole, key, afterKey(key))) throw this.#fence.errorAt(bucket, key);
    }
  }
}

function overlaps(hole: Hole, from: Uint8Array, to: Uint8Array | undefined): boolean {
  return isBefore(hole.from, to) && isBefore(from, hole.to);
}

function covers(known: Hole, { from, to, isOnlyIncomplete }: Hole): boolean {
  if (known.isOnlyIncomplete === true && isOnlyIncomplete !== true) return false;
  const reachesEnd = known.to === undefined || (to !== undefined && !isBefore(known.to, to));
  return !isBefore(from, known.from) && reachesEnd;
}
