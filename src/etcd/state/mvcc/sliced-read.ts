import { sizeOf } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import { Budget } from '../../../base/steps.ts';
import { responseTooLarge } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { type RangeScan } from './range-scan.ts';
import type { ColdRead, KeyRange, RangeQuery, ReadPoint } from './read-point.ts';
import { isPointRead, type RangeResult, readKey, readRange } from './read-view.ts';

/**
 * A generator that yields range queries, receives their results and returns the response. Between
 * them it may yield the number of keys that it has worked on, so that its slice (its work in one
 * turn of the event loop) can end.
 */
export type ReadSteps<T> = Generator<RangeQuery | number, T, RangeResult>;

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

/** The state that a read sees, apart from its slices. */
export type ReadState = Omit<ReadPoint, 'txn' | 'budget'>;

/** Reads several ranges from one state, slice by slice. The ranges share each slice's budget. */
export class SlicedRead<T> {
  /** Ranges asked for so far. */
  ranges = 0;
  readonly #state: ReadState;
  readonly #bounds: ReadBounds;
  readonly #steps: ReadSteps<T>;
  readonly #cold: ColdRead = { isPrefetched: false, uncounted: undefined };
  #begun: { readonly point: ReadPoint & { txn: ReadTxn }; readonly work: Steps<T> } | undefined;
  /** Many small ranges can add up to a large response. */
  #resultBytes = 0;
  #query: RangeQuery | undefined;
  #scan: RangeScan | undefined;
  #result: { readonly value: T } | undefined;

  constructor(state: ReadState, steps: ReadSteps<T>, bounds: ReadBounds) {
    this.#state = state;
    this.#bounds = bounds;
    this.#steps = steps;
  }

  /** The range whose keys the next slice reads, if any. */
  get next(): RangeQuery | undefined {
    const [query, scan] = [this.#query, this.#scan];
    if (query === undefined || scan === undefined) return query;
    return scan.isComplete ? undefined : { ...query, key: scan.next as Uint8Array };
  }

  /** The range that the next slice goes on counting, if any. */
  get uncounted(): KeyRange | undefined {
    return this.#cold.uncounted;
  }

  /** The list that is being read. */
  get scan(): RangeScan | undefined {
    return this.#scan;
  }

  /** The size of the results so far. */
  get bytes(): number {
    return this.#resultBytes + (this.#scan?.sizeBytes ?? 0);
  }

  get isComplete(): boolean {
    return this.#result !== undefined;
  }

  get result(): T {
    return (this.#result as { readonly value: T }).value;
  }

  /**
   * Tracks changes for the cache until `release`, because `read` will from now on get a fixed view
   * of the store, which does not show them.
   */
  hold(): void {
    const { lists } = this.#state;
    if (lists !== undefined) lists.fill = lists.cache.openFill();
  }

  release(): void {
    const { lists } = this.#state;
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
    const cold = this.#cold;
    cold.isPrefetched = Number.isFinite(loadedKeys);
    cold.uncounted = undefined;
    if (this.#begun === undefined) {
      const { index, currentRevision, compactRevision, lists, memoryGuard } = this.#state;
      const budget = new Budget();
      const first = {
        txn,
        budget,
        index,
        currentRevision,
        compactRevision,
        lists,
        memoryGuard,
        cold,
      };
      this.#begun = { point: first, work: this.#work(first) };
    }
    const { point, work } = this.#begun;
    point.txn = txn;
    point.budget.renew(keysMax, this.#bounds.bytesMax);
    const step = work.next();
    if (step.done === true) this.#result = step;
    return keysMax - point.budget.keys;
  }

  *#work(point: ReadPoint): Steps<T> {
    const { budget } = point;
    const { answerBytesMax } = this.#bounds;
    const began = (scan: RangeScan): void => {
      this.#scan = scan;
    };
    let step = this.#steps.next();
    while (step.done !== true) {
      const query = step.value;
      if (typeof query === 'number') {
        if (budget.spend(query)) yield;
        step = this.#steps.next();
        continue;
      }
      this.ranges += 1;
      this.#query = query;
      if (budget.isSpent) yield;
      if (query.countOnly) this.#query = undefined;
      const result = isPointRead(query)
        ? readKey(point.txn, point.index, query.key, point.currentRevision)
        : yield* readRange(point, query, answerBytesMax, began);
      const bytes = sizeOf(result.chunks);
      if (bytes > answerBytesMax) throw responseTooLarge(bytes, answerBytesMax);
      budget.spend(1, isPointRead(query) ? bytes : 0);
      this.#query = undefined;
      this.#scan = undefined;
      this.#resultBytes += bytes;
      if (this.ranges > 1) point.memoryGuard?.(this.#resultBytes, bytes);
      step = this.#steps.next(result);
    }
    return step.value;
  }
}
