/**
 * Members refuse writes to a key prefix whose old revisions (its history) fill the database, until
 * a compaction removes them. This is called the history limit.
 */
import type { QuotasStatus } from '../../api/cluster/quotas.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { isOutOfSpace } from '../../core/alarms.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { commonRevision, compactIfAsked } from '../maintenance/reclaim-space.ts';
import { usagesOf } from './usage.ts';

/**
 * A suggested revision is replaced after this time. A person may have compacted to it, and the
 * limit may have been reached again before the operator noticed.
 */
const namedMsMax = 600_000;

/**
 * The revision to compact to, which is the revision at which the limit was first seen. It does not
 * move although other tenants write. So the suggested command stays the same, and the other
 * tenants' watchers have passed that revision when it is compacted.
 */
export function compactionOf(input: PlanInput): QuotasStatus['compaction'] {
  const { cluster, state, nowMs } = input;
  if (!usagesOf(input).some(({ isHistoryLimited }) => isHistoryLimited)) return undefined;
  const before = cluster.status?.quotas?.compaction;
  const revision = commonRevision(state);
  if (revision === Infinity || revision === before?.revision) return before;
  const isDone = before?.revision === cluster.status?.maintenance?.compactedRevision;
  const keepMs = isDone ? reconcileLimits.reclaimPauseMs : namedMsMax;
  const isKept = before !== undefined && nowMs - Date.parse(before.time) < keepMs;
  return isKept ? before : { revision, time: isoSeconds(nowMs) };
}

/**
 * `Remediate` normally compacts at the alarm NOSPACE. The history limit prevents that alarm, so it
 * compacts at the limit too.
 */
export const compactHistory = subReconciler(
  { needs: ['quorum', 'login'], isUnreported: true },
  (input) => {
    const due = input.observed.quotas?.members.length ? compactionOf(input) : undefined;
    if (due === undefined || isOutOfSpace(input.state)) return proceed;
    return compactIfAsked(input, { ...due, why: "a prefix's history fills the store" });
  },
);
