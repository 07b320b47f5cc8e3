import { isFields } from '../resources/content-drift.ts';

/**
 * What a merge patch must say to make `next` of `before`: such a patch keeps what it does not name,
 * so whatever is to go stands in it as null. `before` is what the API server has now.
 */
export function replacingPatch(before: unknown, next: object): object {
  const old = isFields(before) ? before : {};
  const gone = Object.keys(old).map((key) => [key, null]);
  const kept = Object.entries(next).flatMap(([key, value]: [string, unknown]) =>
    value === undefined ? [] : [[key, isFields(value) ? replacingPatch(old[key], value) : value]],
  );
  return Object.fromEntries([...gone, ...kept]) as object;
}
