/**
 * What a restore or a quorum recovery adds to the revision, so that it passes those of lost writes.
 * etcd's manual suggests the same: it covers a week at 1,500 writes a second.
 */
export const revisionBump = 1_000_000_000;

/** Lua prints a number with 14 digits, so its clients would round a revision from here on. */
export const exactRevisionLimit = 10 ** 14;

/**
 * A fixed bump gives two restores of one backup the same revisions. The operator's restores
 * therefore also count time, at a rate that no cluster sustains: 100,000 revisions a second.
 */
const revisionsPerMs = 100;
const epochMs = Date.UTC(2026, 0, 1);

/** Time leads no further, which is in 2054. That leaves room for 10,000 fixed bumps. */
export const timedRevisionMax = 0.9 * exactRevisionLimit;

/** The revision of a cluster that has been written to at that rate since the epoch. */
export function revisionAt(wallMs: number): number {
  return Math.max(0, Math.floor(wallMs - epochMs)) * revisionsPerMs;
}

/** The same, or 0 for a time past the limit: a clock that is so wrong must not use up the range. */
export function revisionFloorAt(wallMs: number): number {
  const revision = revisionAt(wallMs);
  return revision > timedRevisionMax ? 0 : revision;
}

/** Makes `backup restore` count time. Only the operator sets it. */
export const timedBumpVariable = 'ETCD_TS_RESTORE_TIMED_BUMP';
