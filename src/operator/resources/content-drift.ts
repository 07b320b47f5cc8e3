import { contentHash } from './content-hash.ts';

/**
 * Where an object differs from what was applied, as a path such as `spec.minAvailable`; undefined
 * when everything that was set is there. What others added (defaults, fields and list entries of
 * their own) is theirs: an apply would not take it away either.
 */
export function driftOf(present: unknown, applied: unknown, path = ''): string | undefined {
  if (isEmpty(applied) && isEmpty(present)) return undefined;
  if (Array.isArray(applied)) {
    if (!Array.isArray(present)) return path;
    const isThere = (wanted: unknown): boolean =>
      present.some((one) => driftOf(one, wanted) === undefined);
    return applied.every(isThere) ? undefined : path;
  }
  if (!isFields(applied)) return present === applied ? undefined : path;
  if (!isFields(present)) return path;
  // A selector is one value: a label more chooses other pods.
  if (path.endsWith('selector')) {
    return contentHash(present) === contentHash(applied) ? undefined : path;
  }
  for (const [key, wanted] of Object.entries(applied)) {
    const at = path === '' ? key : `${path}.${key}`;
    const found = driftOf(present[key], wanted, at);
    if (found !== undefined) return found;
  }
  return undefined;
}

export function isFields(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Left out of an answer, which is as good as written there. */
function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === false || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
