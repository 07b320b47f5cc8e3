import type { ChangeRef } from './backend.ts';

/** Keys by number. The result of `changeOf` may be reused by the next call. */
export type NumberedKeys = {
  changeOf(id: number): Pick<ChangeRef, 'key' | 'keyStart' | 'keyLength'>;
  compareEntries(a: number, b: number): number;
};

/** Up to this many keys are sorted by comparing them. */
const comparedMax = 8;
const wordBytes = 4;
/** From this many keys on, four passes that count bytes are faster than comparing numbers. */
const countedMin = 256;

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
  const groups: Group[] = [{ from: 0, to: ids.length, depth: 0 }];
  // Each loop over the keys is a function, so that V8 optimizes one without having seen the next.
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    const { from, to } = group;
    group.depth = sharedBytes(ids, from, to, group.depth, keys);
    const isOver = readWords(ids, group, keys, halves) <= group.depth;
    if (to - from < countedMin) pairs.subarray(from, to).sort();
    else sortByCounting(halves.subarray(2 * from, 2 * to));
    for (let start = from; start < to; ) {
      const end = takeTies(ids, start, to, halves);
      // Keys that are still tied at their ends differ only in their number of trailing zero bytes.
      if (end - start <= comparedMax || isOver) sortFew(ids, start, end, keys);
      else groups.push({ from: start, to: end, depth: group.depth + wordBytes });
      start = end;
    }
  }
}

/** The keys from `from` up to `to` share their first `depth` bytes. */
type Group = { readonly from: number; readonly to: number; depth: number };

/** Fills the group's pairs, and returns the length of its longest key. */
function readWords(
  ids: readonly number[],
  { from, to, depth }: Group,
  keys: NumberedKeys,
  halves: Uint32Array,
): number {
  let lengthMax = 0;
  for (let i = from; i < to; i++) {
    const { key, keyStart, keyLength } = keys.changeOf(ids[i] as number);
    halves[2 * i] = ids[i] as number;
    halves[2 * i + 1] = wordAt(key, keyStart + depth, keyStart + keyLength);
    lengthMax = Math.max(lengthMax, keyLength);
  }
  return lengthMax;
}

/** Copies back the ids of the sorted pairs that tie with the one at `from`. Returns their end. */
function takeTies(ids: number[], from: number, to: number, halves: Uint32Array): number {
  let i = from;
  for (; i < to && halves[2 * i + 1] === halves[2 * from + 1]; i++)
    ids[i] = halves[2 * i] as number;
  return i;
}

/** Sorts pairs by their upper halves, a byte at a time from the lowest. */
function sortByCounting(halves: Uint32Array): void {
  let [source, target]: [Uint32Array, Uint32Array] = [halves, new Uint32Array(halves.length)];
  for (let shift = 0; shift < 32; shift += 8) {
    if (moveByByte(source, target, shift)) [source, target] = [target, source];
  }
  if (source !== halves) halves.set(source);
}

const byteStarts = new Int32Array(256);

/** Keeps the order of ties. Returns false, and moves nothing, if all pairs have the same byte. */
function moveByByte(source: Uint32Array, target: Uint32Array, shift: number): boolean {
  const starts = byteStarts.fill(0);
  for (let at = 1; at < source.length; at += 2) {
    (starts[((source[at] as number) >>> shift) & 0xff] as number) += 2;
  }
  for (let byte = 0, start = 0; byte < starts.length; byte++) {
    const size = starts[byte] as number;
    if (size === source.length) return false;
    starts[byte] = start;
    start += size;
  }
  for (let at = 0; at < source.length; at += 2) {
    const word = source[at + 1] as number;
    const byte = (word >>> shift) & 0xff;
    const to = starts[byte] as number;
    starts[byte] = to + 2;
    target[to] = source[at] as number;
    target[to + 1] = word;
  }
  return true;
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
