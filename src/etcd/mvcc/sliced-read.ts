import { sizeOf } from '../../base/bytes.ts';
import type { ReadTxn } from '../backend/backend.ts';
import { limits } from '../config/limits.ts';
import { answerTooLarge } from '../errors.ts';
import { type RangeScan, ReadBudget } from './range-scan.ts';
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

export const readBoundsDefault: ReadBounds = {
  ...limits.readSlice,
  answerBytesMax: limits.answerBytesMax,
};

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

  /** What the next slice starts with. The rest of a list has no limit: its index is paged in. */
  get next(): RangeQuery | undefined {
    const query = this.#query;
    const key = this.#list?.scan.next;
    return query && key ? { ...query, key, limit: 0 } : query;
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

  /**
   * Reads one slice of at most `loadedKeys`, and returns how many keys it took from the store.
   * Every `txn` must see the same state.
   */
  read(txn: ReadTxn, loadedKeys: number): number {
    const keysMax = Math.min(this.#bounds.keysMax, loadedKeys);
    const budget = new ReadBudget(keysMax, this.#bounds.bytesMax);
    while (this.#query !== undefined && !budget.isSpent) {
      const result = this.#rangeOf(txn, this.#query, budget);
      if (result === undefined) break;
      this.#list = undefined;
      const bytes = sizeOf(result.chunks);
      this.#resultBytes += bytes;
      if (this.ranges > 1) this.#point.room?.(this.#resultBytes, bytes);
      this.#take(this.#steps.next(result));
    }
    return keysMax - budget.keys;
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
