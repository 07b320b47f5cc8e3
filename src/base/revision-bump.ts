/**
 * What a restore or a quorum recovery adds to the revision, so that the new revision exceeds those
 * of any lost writes. etcd's manual suggests the same number, which covers a week at 1,500 writes a
 * second.
 */
export const revisionBump = 1_000_000_000;

/**
 * Lua prints numbers with at most 14 digits, so clients in Lua would round a revision from here on.
 */
export const exactRevisionLimit = 10 ** 14;

/**
 * With only a fixed bump, two restores of one backup would get the same revisions. The operator's
 * restores therefore also raise the revision with the time, at a rate that no cluster sustains:
 * 100,000 revisions a second.
 */
const revisionsPerMs = 100;
const epochMs = Date.UTC(2026, 0, 1);

/**
 * The highest revision that is derived from the time, reached in 2054. It leaves room for 10,000
 * fixed bumps.
 */
export const timedRevisionMax = 0.9 * exactRevisionLimit;

/**
 * The revision of a cluster that has been written to at the rate `revisionsPerMs` since `epochMs`.
 */
export function revisionAt(wallMs: number): number {
  return Math.max(0, Math.floor(wallMs - epochMs)) * revisionsPerMs;
}

/**
 * Like `revisionAt`, but 0 for a time past the limit, so that a badly wrong clock cannot use up the
 * range of revisions.
 */
export function revisionFloorAt(wallMs: number): number {
  const revision = revisionAt(wallMs);
  return revision > timedRevisionMax ? 0 : revision;
}

/** Makes `backup restore` derive the revision from the time. Only the operator sets it. */
export const timedBumpVariable = 'ETCD_TS_RESTORE_TIMED_BUMP';
