import { isMap } from '../api/unknown-fields.ts';
import { contentHash } from './content-hash.ts';

/**
 * Returns the path at which an object differs from what was applied, such as `spec.minAvailable`;
 * undefined without drift. Defaults, fields and list entries added by others are ignored, because
 * an apply would not remove them either.
 */
export function driftOf(present: unknown, applied: unknown, path = ''): string | undefined {
  if (isEmpty(applied) && isEmpty(present)) return undefined;
  if (Array.isArray(applied)) {
    if (!Array.isArray(present)) return path;
    const isThere = (wanted: unknown): boolean =>
      present.some((one) => driftOf(one, wanted) === undefined);
    return applied.every(isThere) ? undefined : path;
  }
  if (!isMap(applied)) return present === applied ? undefined : path;
  if (!isMap(present)) return path;
  // A selector is compared as a whole: an extra label selects different pods.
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

/** The API server omits empty values, so their absence is not drift. */
function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === false || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
