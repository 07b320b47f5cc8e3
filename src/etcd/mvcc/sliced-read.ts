import { sizeOf } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import type { ReadTxn } from '../backend/backend.ts';
import { limits } from '../config/limits.ts';
import { answerTooLarge } from '../errors.ts';
import { type RangeScan, ReadBudget } from './range-scan.ts';
import type { ReadAhead } from './read-ahead.ts';
import type { RangeQuery, ReadPoint } from './read-point.ts';
import { beginRange, isPointRead, type RangeResult, readKey } from './read-view.ts';

/** A generator that yields range queries, receives their results and returns the response. */
export type ReadSteps<T> = Generator<RangeQuery, T, RangeResult>;

export type ReadBounds = {
  /** Limits for one slice. The key or cached block that crosses a limit is still read. */
  readonly keysMax: number;
  readonly bytesMax: number;
  /** The size limit for one range's response. */
  readonly answerBytesMax: number;
};

const boundsDefault: ReadBounds = { ...limits.readSlice, answerBytesMax: limits.answerBytesMax };

/** Limits slices to a few keys while the store is disk-bound. */
export function diskAwareBounds(
  bounds = boundsDefault,
  ahead: Pick<ReadAhead, 'isWorth'>,
): ReadBounds {
  return {
    ...bounds,
    get keysMax() {
      return ahead.isWorth ? Math.min(limits.slowReadKeysMax, bounds.keysMax) : bounds.keysMax;
    },
  };
}

/** The approximate duration of a full slice, and the smallest share worth a slice's overhead. */
const fullSliceMs = 2;
const shareMin = 1 / 8;
/** Clients count as writing for this long after the revision has changed. */
const writingMs = 1_000;

/**
 * Shortens slices while clients write, because a write takes several event-loop turns and waits for
 * a slice in each. A slice still gets about as much time as the other work of its turn, so a busy
 * member does not starve long reads.
 */
export class SlicePace {
  readonly #clock: Clock | undefined;
  #revision: number | undefined;
  #wroteMs = Number.NEGATIVE_INFINITY;
  #endedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock | undefined) {
    this.#clock = clock;
  }

  /** Runs the next slice of `read`; `revision` is the store's current one. */
  run(read: SlicedRead<unknown>, txn: ReadTxn, revision: number): void {
    const clock = this.#clock;
    if (clock === undefined) return read.read(txn);
    const nowMs = clock.monotonicMs();
    // The write happened at some time after the previous slice, which may be long ago.
    if (revision !== this.#revision) this.#wroteMs = this.#endedMs;
    this.#revision = revision;
    const share = Math.min(Math.max((nowMs - this.#endedMs) / fullSliceMs, shareMin), 1);
    read.read(txn, nowMs - this.#wroteMs < writingMs ? share : 1);
    this.#endedMs = clock.monotonicMs();
  }
}

type BegunList = { readonly scan: RangeScan; readonly result: () => RangeResult };

/** Reads several ranges from one state, slice by slice. The ranges share each slice's budget. */
export class SlicedRead<T> {
  /** Ranges asked for so far. */
  ranges = 0;
  readonly #point: Omit<ReadPoint, 'txn'>;
  readonly #bounds: ReadBounds;
  readonly #steps: ReadSteps<T>;
  /** Many small ranges can add up to a large response. */
  #resultBytes = 0;
  #query: RangeQuery | undefined;
  #list: BegunList | undefined;
  #result: { readonly value: T } | undefined;

  constructor(point: Omit<ReadPoint, 'txn'>, steps: ReadSteps<T>, bounds: ReadBounds) {
    this.#point = point;
    this.#bounds = bounds;
    this.#steps = steps;
    this.#take(steps.next());
  }

  /** The range that the next slice starts with. */
  get next(): Pick<RangeQuery, 'key' | 'rangeEnd'> | undefined {
    const query = this.#query;
    const key = this.#list?.scan.next;
    return query && key ? { key, rangeEnd: query.rangeEnd } : query;
  }

  get isComplete(): boolean {
    return this.#result !== undefined;
  }

  get result(): T {
    return (this.#result as { readonly value: T }).value;
  }

  /** Tracks changes for the cache until `release`, because `read` will now get a pinned state. */
  hold(): void {
    const { lists } = this.#point;
    if (lists !== undefined) lists.fill = lists.cache.openFill();
  }

  release(): void {
    const { lists } = this.#point;
    if (lists?.fill === undefined) return;
    lists.cache.closeFill(lists.fill);
    lists.fill = undefined;
  }

  /** Reads one slice, of at most `share` of the full size. Every `txn` must see the same state. */
  read(txn: ReadTxn, share = 1): void {
    const { keysMax, bytesMax } = this.#bounds;
    const budget = new ReadBudget(
      Math.min(keysMax, limits.readSlice.keysMax * share),
      bytesMax * share,
    );
    while (this.#query !== undefined && !budget.isSpent) {
      const result = this.#rangeOf(txn, this.#query, budget);
      if (result === undefined) return;
      this.#list = undefined;
      const bytes = sizeOf(result.chunks);
      this.#resultBytes += bytes;
      if (this.ranges > 1) this.#point.room?.(this.#resultBytes, bytes);
      this.#take(this.#steps.next(result));
    }
  }

  /** Returns undefined if the range needs another slice. */
  #rangeOf(txn: ReadTxn, query: RangeQuery, budget: ReadBudget): RangeResult | undefined {
    const result = this.#list === undefined ? this.#begin(txn, query) : undefined;
    if (result === undefined) {
      const { scan, result: listed } = this.#list as BegunList;
      return scan.read(txn, budget) ? this.#checked(listed()) : undefined;
    }
    budget.keys -= 1;
    budget.bytes -= sizeOf(result.chunks);
    return result;
  }

  /** Returns the result if it needs no scan; otherwise starts the scan. */
  #begin(txn: ReadTxn, query: RangeQuery): RangeResult | undefined {
    const { currentRevision: revision, index } = this.#point;
    if (isPointRead(query)) return readKey(txn, index, query.key, revision);
    const begun = beginRange({ ...this.#point, txn }, query, this.#bounds.answerBytesMax);
    if (begun.kind === 'answer') return begun.result;
    this.#list = begun;
    return undefined;
  }

  #checked(result: RangeResult): RangeResult {
    const { answerBytesMax } = this.#bounds;
    const sizeBytes = sizeOf(result.chunks);
    if (sizeBytes > answerBytesMax) throw answerTooLarge(sizeBytes, answerBytesMax);
    return result;
  }

  #take(step: IteratorResult<RangeQuery, T>): void {
    if (step.done === true) {
      this.#result = { value: step.value };
      this.#query = undefined;
    } else {
      this.ranges += 1;
      this.#query = step.value;
    }
  }
}
