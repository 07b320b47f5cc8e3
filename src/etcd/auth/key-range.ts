import { afterKey } from '../../base/bytes.ts';

/** The half-open range [from, to); an undefined `to` is unbounded. */
export type KeyRange = { readonly from: Uint8Array; readonly to: Uint8Array | undefined };

/** Converts etcd's notation: an empty end means one key, and `\0` means no upper bound. */
export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (rangeEnd.length === 0) return { from: key, to: afterKey(key) };
  return { from: key, to: isOpenEnd(rangeEnd) ? undefined : rangeEnd };
}

export function isOpenEnd(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}
