import type { Budget, Steps } from '../../../base/steps.ts';

/** This many comparisons take as long as reading one key. */
const comparesPerKey = 16;

/**
 * A stable merge sort that can yield to the event loop between its steps. It keeps only the first
 * `limit` items.
 */
export class SlicedSort<T> {
  readonly #compare: (a: T, b: T) => number;
  readonly #limit: number;
  readonly #budget: Budget;
  /** Sorted, oldest first, each more than twice as long as the next. */
  readonly #runs: T[][] = [];

  constructor(compare: (a: T, b: T) => number, limit: number, budget: Budget) {
    this.#compare = (a, b) => {
      budget.keys -= 1 / comparesPerKey;
      return compare(a, b);
    };
    this.#limit = limit;
    this.#budget = budget;
  }

  /** Takes over an array that is short enough to sort at once. */
  *add(items: T[]): Steps<void> {
    if (items.length === 0) return;
    let run = items.sort(this.#compare).slice(0, this.#limit);
    while ((this.#runs.at(-1)?.length ?? Number.POSITIVE_INFINITY) <= 2 * run.length) {
      run = yield* this.#merge(this.#runs.pop() as T[], run);
    }
    this.#runs.push(run);
  }

  *result(): Steps<T[]> {
    let run = this.#runs.pop() ?? [];
    while (this.#runs.length > 0) run = yield* this.#merge(this.#runs.pop() as T[], run);
    return run;
  }

  *#merge(older: T[], newer: T[]): Steps<T[]> {
    const compare = this.#compare;
    const length = Math.min(older.length + newer.length, this.#limit);
    let merged: T[] = [];
    if (compare(older.at(-1) as T, newer[0] as T) <= 0) merged = older.concat(newer);
    else if (compare(older[0] as T, newer.at(-1) as T) > 0) merged = newer.concat(older);
    for (let [i, j] = [0, 0]; merged.length < length; ) {
      const isOlder =
        j === newer.length || (i < older.length && compare(older[i] as T, newer[j] as T) <= 0);
      merged.push((isOlder ? older[i++] : newer[j++]) as T);
      if (this.#budget.isSpent) yield;
    }
    merged.length = length;
    return merged;
  }
}
