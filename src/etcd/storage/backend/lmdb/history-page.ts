import { uint32At } from '../../../../base/bytes.ts';
import { headerBytes, isLeaf, keyCountOf, nodeHeadBytes } from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';

/**
 * A key of the history table is three 32-bit words: the high and the low half of the main revision,
 * and the sub revision.
 */
const keyBytes = 12;
/** A search tries the guessed element and its neighbour before it bisects. */
const guessesMax = 2;

/**
 * A page of the table `history`, which holds every version of every key by revision. A Range
 * request searches that table for each key that it returns.
 */
export class HistoryPage {
  readonly bytes = Buffer.alloc(pageBytes);
  readonly #view = new DataView(this.bytes.buffer, this.bytes.byteOffset, pageBytes);
  /** The first and the last element that have a key. */
  #first = 0;
  #last = 0;
  /** The first key's revision, and the mean difference between the revisions of adjacent keys. */
  #revision = 0;
  #step = 0;

  /** Must be called after another page has been read into `bytes` and checked. */
  loaded(): void {
    this.#first = isLeaf(this.bytes) ? 0 : 1;
    this.#last = keyCountOf(this.bytes) - 1;
    this.#step = 0;
    if (this.#last <= this.#first) return;
    this.#revision = this.#view.getUint32(this.#keyStart(this.#first) + 4);
    const span = this.#view.getUint32(this.#keyStart(this.#last) + 4) - this.#revision;
    this.#step = span / (this.#last - this.#first);
  }

  has(element: number, key: Uint8Array): boolean {
    if (element < this.#first || element > this.#last || key.length !== keyBytes) return false;
    return this.#compare(element, uint32At(key, 0), uint32At(key, 4), uint32At(key, 8)) === 0;
  }

  /**
   * Like `lastNotAbove` in lmdb-page.ts, but begins with a guess. Revisions are spread about
   * evenly, so the guess saves CPU cache misses.
   */
  lastNotAbove(key: Uint8Array): number {
    const upper = uint32At(key, 0);
    const lower = uint32At(key, 4);
    const sub = uint32At(key, 8);
    let low = this.#first;
    let high = this.#last;
    let guesses = this.#step >= 1 ? guessesMax : 0;
    const guess = (low + (lower - this.#revision) / this.#step) | 0;
    while (low <= high) {
      const middle = guesses-- > 0 ? Math.max(low, Math.min(guess, high)) : (low + high) >> 1;
      const order = this.#compare(middle, upper, lower, sub);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle - 1;
    }
    return high;
  }

  #keyStart(element: number): number {
    return headerBytes + this.#view.getUint16(headerBytes + 2 * element, true) + nodeHeadBytes;
  }

  #compare(element: number, upper: number, lower: number, sub: number): number {
    const view = this.#view;
    const at = this.#keyStart(element);
    return (
      view.getUint32(at) - upper || view.getUint32(at + 4) - lower || view.getUint32(at + 8) - sub
    );
  }
}
