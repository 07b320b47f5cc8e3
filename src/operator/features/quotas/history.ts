/** Members refuse a prefix whose history fills the store, until a compaction removes that. */
import type { QuotasStatus } from '../../api/cluster/quotas.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { isOutOfSpace } from '../../core/alarms.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { commonRevision, compactIfAsked } from '../maintenance/reclaim-space.ts';
import { usagesOf } from './usage.ts';

/** A person may have compacted to the named revision, unseen between two limits. */
const namedMsMax = 600_000;

/**
 * The revision at which the limit was first seen. It stands still although other tenants write, so
 * the suggested command does too, and their watchers have passed it when it is compacted.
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

/** The limit prevents the alarm NOSPACE, at which `Remediate` would compact otherwise. */
export const compactHistory = subReconciler(
  { needs: ['quorum', 'login'], isUnreported: true },
  (input) => {
    const due = input.observed.quotas?.members.length ? compactionOf(input) : undefined;
    if (due === undefined || isOutOfSpace(input.state)) return proceed;
    return compactIfAsked(input, { ...due, why: "a prefix's history fills the store" });
  },
);
