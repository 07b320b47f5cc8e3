import { isMap } from '../api/unknown-fields.ts';

/**
 * Builds the merge patch that turns `before`, the API server's current value, into `next`. A merge
 * patch keeps the fields it omits, so removed fields are set to null.
 */
export function replacingPatch(before: unknown, next: object): object {
  const old = isMap(before) ? before : {};
  const gone = Object.keys(old).map((key) => [key, null]);
  const kept = Object.entries(next).flatMap(([key, value]: [string, unknown]) =>
    value === undefined ? [] : [[key, isMap(value) ? replacingPatch(old[key], value) : value]],
  );
  return Object.fromEntries([...gone, ...kept]) as object;
}
