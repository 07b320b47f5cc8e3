/**
 * Caches results across reconcile passes. Only for pure functions whose results are never mutated.
 */

/**
 * The limit on the total length of one function's cache keys. It allows a pod template or a few
 * certificates for each of 1,000 clusters.
 */
const KEY_CHARS_MAX = 4 * 1024 * 1024;

/** `keyOf` must differ for arguments that give different results. A full cache is cleared. */
export function memoized<Given extends readonly unknown[], Result>(
  keyOf: (...given: Given) => string,
  compute: (...given: Given) => Result,
): (...given: Given) => Result {
  const known = new Map<string, Result>();
  let chars = 0;
  return (...given) => {
    const key = keyOf(...given);
    const found = known.get(key);
    if (found !== undefined || known.has(key)) return found as Result;
    const result = compute(...given);
    chars += key.length;
    if (chars > KEY_CHARS_MAX) {
      known.clear();
      chars = key.length;
    }
    known.set(key, result);
    return result;
  };
}

/** Keeps each result for as long as its argument lives, such as the input of one pass. */
export function oncePer<Key extends object, Result>(
  compute: (key: Key) => Result,
): (key: Key) => Result {
  const known = new WeakMap<Key, Result>();
  return (key) => {
    if (!known.has(key)) known.set(key, compute(key));
    return known.get(key) as Result;
  };
}
