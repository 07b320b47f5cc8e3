import type { PlacedChange } from './backend.ts';

/** Keys by number. The result of `changeOf` may be reused by the next call. */
export type NumberedKeys = {
  changeOf(id: number): Pick<PlacedChange, 'key' | 'keyStart' | 'keyLength'>;
  compareEntries(a: number, b: number): number;
};

/** Up to this many keys are sorted by comparing them. */
const comparedMax = 8;
const wordBytes = 4;

/**
 * Sorts distinct keys bytewise, in place. It skips the prefix that a group of keys shares, sorts
 * the next four bytes of each as numbers, and repeats that for the groups that tie. Comparing whole
 * keys would read their long common prefixes log n times.
 */
export function sortByKey(ids: number[], keys: NumberedKeys): void {
  if (ids.length <= comparedMax) return sortFew(ids, 0, ids.length, keys);
  // Each pair is an id and, as its upper half on a little-endian machine, four bytes of the key.
  const pairs = new BigUint64Array(ids.length);
  const halves = new Uint32Array(pairs.buffer);
  const groups = [{ from: 0, to: ids.length, depth: 0 }];
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    const { from, to } = group;
    const depth = sharedBytes(ids, from, to, group.depth, keys);
    let lengthMax = 0;
    for (let i = from; i < to; i++) {
      const { key, keyStart, keyLength } = keys.changeOf(ids[i] as number);
      halves[2 * i] = ids[i] as number;
      halves[2 * i + 1] = wordAt(key, keyStart + depth, keyStart + keyLength);
      lengthMax = Math.max(lengthMax, keyLength);
    }
    pairs.subarray(from, to).sort();
    for (let start = from, i = from; i < to; i++) {
      ids[i] = halves[2 * i] as number;
      if (i + 1 < to && halves[2 * i + 3] === halves[2 * i + 1]) continue;
      // Keys that tie to their ends differ only in the number of their last zero bytes.
      if (i - start < comparedMax || depth >= lengthMax) sortFew(ids, start, i + 1, keys);
      else groups.push({ from: start, to: i + 1, depth: depth + wordBytes });
      start = i + 1;
    }
  }
}

/** The length of the group's common prefix, which is known to be at least `known`. */
function sharedBytes(
  ids: readonly number[],
  from: number,
  to: number,
  known: number,
  keys: NumberedKeys,
): number {
  const { key: first, keyStart: firstStart, keyLength } = keys.changeOf(ids[from] as number);
  let shared = keyLength;
  for (let i = from + 1; i < to && shared > known; i++) {
    const { key, keyStart, keyLength: length } = keys.changeOf(ids[i] as number);
    const end = Math.min(shared, length);
    for (shared = known; shared < end; shared++) {
      if (key[keyStart + shared] !== first[firstStart + shared]) break;
    }
  }
  return Math.max(shared, known);
}

/** Four bytes big endian, with zeros from `end` on. */
function wordAt(bytes: Uint8Array, start: number, end: number): number {
  let word = 0;
  for (let at = start; at < start + wordBytes; at++) {
    word = (word << 8) | (at < end ? (bytes[at] as number) : 0);
  }
  return word;
}

function sortFew(ids: number[], from: number, to: number, keys: NumberedKeys): void {
  for (let i = from + 1; i < to; i++) {
    const id = ids[i] as number;
    let at = i;
    for (; at > from && keys.compareEntries(ids[at - 1] as number, id) > 0; at--) {
      ids[at] = ids[at - 1] as number;
    }
    ids[at] = id;
  }
}
