/** Key ranges for `get`, `del`, `watch` and permissions. */

import { prefixEnd } from '../../base/bytes.ts';
import { bytesOf } from '../../base/text/go-text.ts';

export type KeyRange = { readonly key: Uint8Array; readonly rangeEnd: Uint8Array };

/** The range end that selects every key from the start key on. */
export const openEnd: Uint8Array = Buffer.of(0);
const none: Uint8Array = Buffer.alloc(0);

/** A single key, or the range up to but excluding `end`. */
export function plainRange(key: string, end = ''): KeyRange {
  return { key: bytesOf(key), rangeEnd: end === '' ? none : bytesOf(end) };
}

export function prefixRange(prefix: string): KeyRange {
  const key = bytesOf(prefix);
  return key.length === 0 ? fromKeyRange('') : { key, rangeEnd: prefixEnd(key) };
}

export function fromKeyRange(first: string): KeyRange {
  // No key is empty, so the first one possible is a zero byte.
  return { key: first === '' ? openEnd : bytesOf(first), rangeEnd: openEnd };
}
