/** Groups truncated keys (calls/names.ts) by prefix. */
import { escapedKey, nameBytesMax } from '../../telemetry/calls/names.ts';

export const depthByDefault = 3;

const SLASH = 0x2f;
const COLON = 0x3a;

/**
 * The first `depth` prefixes of a key that are longer than `from`, shortest first. A prefix ends
 * with `/` or `:`, but not at the key's first byte: `/a/b` has the prefix `/a/`, and not `/`.
 */
export function prefixesOf(key: string, depth: number, from = 0): string[] {
  const prefixes: string[] = [];
  for (let at = Math.max(from, 1); at < key.length && prefixes.length < depth; at++) {
    const code = key.charCodeAt(at);
    if (code === SLASH || code === COLON) prefixes.push(key.slice(0, at + 1));
  }
  return prefixes;
}

export function shownPrefix(prefix: string): string {
  return prefix === '' ? '(no prefix)' : escapedKey(prefix);
}

/**
 * Names a range. A paginated list makes requests that begin at different keys, and all of them get
 * the same name.
 */
export function rangeName(key: string, rangeEnd: string): string {
  if (rangeEnd === '') return key;
  if (rangeEnd === '\0') return key === '\0' ? '*' : `${key} ..`;
  const last = rangeEnd.length - 1;
  const prefix = rangeEnd.slice(0, last) + String.fromCharCode(rangeEnd.charCodeAt(last) - 1);
  if (key.startsWith(prefix)) return `${prefix}*`;
  return key.length > nameBytesMax ? key : `${key} .. ${rangeEnd}`;
}
