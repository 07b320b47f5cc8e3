/**
 * Decides the revision at which a restored cluster begins. No I/O.
 *
 * The bump is how far a restore raises the revision, as with etcdutl's `--bump-revision`, so that
 * clients never see a revision twice. A destination is the folder or bucket that holds the backups.
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one.
 */

import {
  exactRevisionLimit,
  revisionAt,
  revisionFloorAt,
  timedRevisionMax,
} from '../../base/revision-bump.ts';
import { endOf, hasBegun } from '../destination/series.ts';
import type { History } from '../history/histories.ts';
import { marksOf } from '../history/identify.ts';

export type BumpRequest = {
  /** How far the revision jumps. 0 keeps the revision. */
  readonly amount: number;
  /** `amount` is added to this revision instead of the restored one, if this revision is higher. */
  readonly from: number;
  /**
   * The present time, if the bump is to grow with time. It must be undefined for members that are
   * restored one by one, which would otherwise get different revisions.
   */
  readonly nowMs: number | undefined;
};

export type Bump = { readonly amount: number; readonly warnings: readonly string[] };

/** Clocks that are kept in sync differ by less than this. */
const skewMsMax = 60_000;

type Stored = { readonly revision: number; readonly atMs: number };

export function bumpFor(all: readonly History[], revision: number, request: BumpRequest): Bump {
  const { amount, from, nowMs } = request;
  if (amount === 0) return { amount, warnings: [] };
  // Only a manual bump leads to a revision beyond the limit. Such revisions are ignored, or every
  // later restore would have to exceed the limit too.
  const stored = all.flatMap(storedIn).filter((one) => one.revision < exactRevisionLimit);
  const highest = stored.reduce((most, one) => Math.max(most, one.revision), 0);
  const timed = nowMs === undefined ? undefined : timedBase(stored, nowMs);
  const start = Math.max(revision, from, timed ? Math.max(timed.base, highest) : 0) + amount;
  const warnings = [
    timed?.doubt &&
      `${timed.doubt}, so an earlier restore may have used the same revisions: restart all clients`,
    start <= highest &&
      `the destination has revision ${highest}, and this cluster begins at ${start}: ` +
        `restart all clients, or restore with --bump-from=${highest}`,
    start >= exactRevisionLimit &&
      `revision ${start} has more than 14 digits, which clients in Lua print rounded`,
  ];
  return { amount: start - revision, warnings: warnings.flatMap((one) => one || []) };
}

/** A cluster may have held this many elections since its last backup. */
const unseenTermsMax = 1_000;
/**
 * The term is at least the revision divided by this. A bump that grows with time then also raises
 * the term, by one every ten seconds.
 */
const revisionsPerTerm = 1_000_000;

/**
 * The raft term of a single member that begins at `revision`. The member may have the cluster ID of
 * the member that it replaces, and Patroni refuses a known cluster whose term has gone back.
 */
export function termFor(all: readonly History[], revision: number): number {
  const seen = all.flatMap(marksOf).reduce((most, { term }) => Math.max(most, term), 0);
  return Math.max(seen, Math.floor(revision / revisionsPerTerm)) + unseenTermsMax;
}

function storedIn({ backups, series }: History): readonly Stored[] {
  return [
    ...backups.map(({ metadata: { revision, savedAt } }) => ({
      revision,
      atMs: Date.parse(savedAt),
    })),
    ...series.filter(hasBegun).map(endOf),
  ];
}

/**
 * An upper bound for the revision that any cluster of this destination can have reached by now. It
 * is counted from the stored revisions, at the rate in base/revision-bump.ts. The result does not
 * depend on which backup is restored, and rises with the clock. So a later restore begins at a
 * higher revision, even if it takes an older backup and the cluster in between has stored nothing.
 */
function timedBase(stored: readonly Stored[], nowMs: number): { base: number; doubt?: string } {
  const floor = revisionFloorAt(nowMs);
  const clock = `the clock says ${new Date(nowMs).toISOString()}`;
  if (floor === 0) return { base: 0, doubt: clock };
  const base = stored.reduce(
    (most, { revision, atMs }) => Math.max(most, revision + Math.max(0, floor - revisionAt(atMs))),
    floor,
  );
  if (base > timedRevisionMax)
    return { base: timedRevisionMax, doubt: 'the revision is too high to grow with time' };
  const isBehind = stored.some(
    ({ revision, atMs }) => atMs > nowMs + skewMsMax && revision >= base,
  );
  return isBehind ? { base, doubt: `${clock}, which is before a backup's time` } : { base };
}
