import { hashBytes } from '../../../base/bytes.ts';
import type { Revision } from './revision.ts';

/**
 * The number of entries in a row, any of which a key may use. A row fills one line of the
 * processor's cache.
 */
const ways = 8;
/** With these, the table has 524,288 entries and takes 4 MiB. */
const rows = 2 ** 16;
/** An entry is two words: the main revision less `#base`, and the sub revision above the size. */
const sizeBits = 21;
const sizeEnd = 2 ** sizeBits;
const subEnd = 2 ** (32 - sizeBits);
const mainEnd = 2 ** 32;

/**
 * Remembers the stored size of each key's live version, which the index does not have. It forgets
 * sizes when it is full, but never returns a wrong one: the hash of a key only chooses the row, and
 * the revision identifies the version.
 */
export class LiveSizes {
  readonly #words = new Uint32Array(2 * ways * rows);
  #base = 0;

  /**
   * Notes a version of `key`, with 0 bytes for a deletion. Returns the size of `previous`, which it
   * replaces, or 0 if that is unknown.
   */
  replace(
    key: Uint8Array,
    previous: Revision | undefined,
    main: number,
    sub: number,
    bytes: number,
  ): number {
    const words = this.#words;
    if (main - this.#base >= mainEnd) {
      words.fill(0);
      this.#base = main - 1;
    }
    const row = 2 * ways * (hashBytes(key) & (rows - 1));
    const wanted = previous === undefined ? -1 : previous.main - this.#base;
    let place = row + 2 * ((main + sub) % ways);
    let previousBytes = 0;
    for (let at = row; at < row + 2 * ways; at += 2) {
      const second = words[at + 1] as number;
      if (second === 0) place = at;
      else if (words[at] === wanted && second >>> sizeBits === previous?.sub) {
        previousBytes = second & (sizeEnd - 1);
        place = at;
        break;
      }
    }
    const isKept = bytes > 0 && bytes < sizeEnd && sub < subEnd;
    if (!isKept && previousBytes === 0) return 0;
    words[place] = main - this.#base;
    words[place + 1] = isKept ? (sub << sizeBits) | bytes : 0;
    return previousBytes;
  }
}
