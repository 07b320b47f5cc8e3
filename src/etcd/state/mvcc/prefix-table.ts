import { concatBytes } from '../../../base/bytes.ts';

/** Finds the prefix of a key. It runs twice for each put, so the prefixes lie in one buffer. */
export class PrefixTable {
  readonly #bytes: Uint8Array;
  /** Where each prefix begins, and where the last one ends. */
  readonly #starts: Int32Array;

  /** The prefixes are sorted, and none begins with another. */
  constructor(prefixes: readonly Uint8Array[]) {
    let end = 0;
    this.#bytes = concatBytes(prefixes);
    this.#starts = Int32Array.of(0, ...prefixes.map(({ length }) => (end += length)));
  }

  /** Returns -1 if the key begins with none. */
  indexOf(key: Uint8Array): number {
    const bytes = this.#bytes;
    const starts = this.#starts;
    // The key shares this many bytes with the prefixes at both ends of the search interval, and so
    // with all prefixes between them.
    let lowShared = 0;
    let highShared = 0;
    for (let low = 0, high = starts.length - 1; low < high; ) {
      const middle = (low + high) >>> 1;
      const start = starts[middle] as number;
      const length = (starts[middle + 1] as number) - start;
      const end = Math.min(length, key.length);
      let at = Math.min(lowShared, highShared);
      while (at < end && key[at] === bytes[start + at]) at++;
      if (at === length) return middle;
      if (at < end && (key[at] as number) > (bytes[start + at] as number)) {
        low = middle + 1;
        lowShared = at;
      } else {
        high = middle;
        highShared = at;
      }
    }
    return -1;
  }
}
