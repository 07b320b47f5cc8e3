import { compareBytes, emptyBytes } from '../../base/bytes.ts';
import type { ReadTxn } from '../backend/backend.ts';
import { isTombstoneRecord } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import type { KeyRange } from './read-point.ts';

/** A count of keys that is taken in steps, between other work. */
export interface Census {
  readonly keys: number;
  /** The sum of the keys' weights. */
  readonly weight: number;
  readonly isComplete: boolean;
  step(txn: ReadTxn, index: KeyIndex, recordsMax: number): void;
}

/**
 * Counts the live keys of some ranges in steps, each key once even if ranges overlap. Steps may see
 * different revisions, so beside writes the result is an estimate.
 */
export class RangeCensus implements Census {
  keys = 0;
  weight = 0;
  readonly #weigh: (key: Uint8Array) => number;
  /** The unfinished ranges, lowest last. */
  readonly #ranges: KeyRange[];
  /** All keys below this one are counted. */
  #next: Uint8Array = emptyBytes;

  constructor(ranges: readonly KeyRange[], weigh: (key: Uint8Array) => number) {
    this.#weigh = weigh;
    this.#ranges = ranges.toSorted((a, b) => compareBytes(b.from, a.from));
  }

  get isComplete(): boolean {
    return this.#ranges.length === 0;
  }

  /** Reads up to `recordsMax` records of the index, deleted keys included. */
  step(txn: ReadTxn, index: KeyIndex, recordsMax: number): void {
    for (let left = recordsMax; left > 0 && !this.isComplete; ) {
      left -= this.#countLowest(txn, index, left);
    }
  }

  /** Returns the number of records read. */
  #countLowest(txn: ReadTxn, index: KeyIndex, recordsMax: number): number {
    const range = this.#ranges.pop() as KeyRange;
    const { from, to } = range;
    if (compareBytes(this.#next, from) < 0) this.#next = from;
    if (to !== undefined && compareBytes(to, this.#next) <= 0) return 0;
    let records = 0;
    for (const [key, record] of index.range(txn, this.#next, to)) {
      if (records === recordsMax) {
        this.#next = key;
        this.#ranges.push(range);
        return records;
      }
      records += 1;
      if (isTombstoneRecord(record)) continue;
      this.keys += 1;
      this.weight += this.#weigh(key);
    }
    if (to === undefined) this.#ranges.length = 0;
    else this.#next = to;
    return records;
  }
}
