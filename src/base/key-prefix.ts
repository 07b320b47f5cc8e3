import { equalBytes } from './bytes.ts';

export const slash = '/'.charCodeAt(0);

/**
 * Where a key lies among those that begin with a prefix. For the prefix `/blue`, the key `/blue/a`
 * is below it, and `/blueberry/a` is beside it. Nothing is beside a prefix that ends with a slash.
 */
export function placeUnder(
  prefix: Uint8Array,
  key: Uint8Array,
): 'itself' | 'below' | 'beside' | undefined {
  if (!equalBytes(key.subarray(0, prefix.length), prefix)) return undefined;
  if (key.length === prefix.length) return 'itself';
  const isWhole = prefix.length === 0 || prefix.at(-1) === slash;
  return isWhole || key[prefix.length] === slash ? 'below' : 'beside';
}
