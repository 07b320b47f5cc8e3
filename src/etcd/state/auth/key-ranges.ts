import { compareBytes, isBefore } from '../../../base/bytes.ts';
import { IntervalTree, isOpenEnd, type KeyRange } from './interval-tree.ts';

/** A union of key ranges, with overlapping and adjacent ranges merged. */
export class KeyRanges {
  /** Ascending. */
  readonly #ranges: readonly KeyRange[];
  readonly #unmerged: readonly KeyRange[];
  #tree: IntervalTree | undefined;

  constructor(ranges: readonly KeyRange[]) {
    this.#ranges = merged(ranges);
    this.#unmerged = ranges;
  }

  hasKey(key: Uint8Array): boolean {
    const range = this.#startingAtOrBefore(key);
    return range !== undefined && isBefore(key, range.to);
  }

  /** The first key from `key` on that the union lacks; undefined if it has them all. */
  nextOutside(key: Uint8Array): Uint8Array | undefined {
    return this.hasKey(key) ? this.#startingAtOrBefore(key)?.to : key;
  }

  /**
   * Whether the union covers the whole range. An inverted range gets the same result as in etcd.
   */
  hasRange(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (rangeEnd.length === 0) return this.hasKey(key);
    if (!isOpenEnd(rangeEnd) && compareBytes(rangeEnd, key) <= 0) {
      this.#tree ??= new IntervalTree(this.#unmerged);
      return this.#tree.covers({ from: key, to: rangeEnd });
    }
    const range = this.#startingAtOrBefore(key);
    if (range === undefined || !isBefore(key, range.to)) return false;
    if (range.to === undefined) return true;
    return !isOpenEnd(rangeEnd) && compareBytes(rangeEnd, range.to) <= 0;
  }

  covers(other: KeyRanges): boolean {
    return other.#ranges.every(({ from, to }) => this.hasRange(from, to ?? Uint8Array.of(0)));
  }

  #startingAtOrBefore(key: Uint8Array): KeyRange | undefined {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes((this.#ranges[middle] as KeyRange).from, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return this.#ranges[low - 1];
  }
}

export const noKeys = new KeyRanges([]);
export const everyKey = new KeyRanges([{ from: new Uint8Array(0), to: undefined }]);

function merged(ranges: readonly KeyRange[]): KeyRange[] {
  const sorted = ranges
    .filter(({ from, to }) => isBefore(from, to))
    .sort((a, b) => compareBytes(a.from, b.from));
  const result: KeyRange[] = [];
  for (const range of sorted) {
    const last = result.at(-1);
    if (last === undefined || !reaches(last.to, range.from)) {
      result.push(range);
    } else if (last.to !== undefined && (range.to === undefined || isBefore(last.to, range.to))) {
      result[result.length - 1] = { from: last.from, to: range.to };
    }
  }
  return result;
}

function reaches(end: Uint8Array | undefined, start: Uint8Array): boolean {
  return end === undefined || compareBytes(start, end) <= 0;
}
