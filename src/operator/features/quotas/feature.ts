import { byPrefix } from '../../../base/reports/prefix-quotas.ts';
import { listedPrefixesMax, type PrefixUsage } from '../../api/cluster/quotas.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { persistentWarnings } from '../../core/warnings.ts';
import type { Feature } from '../../feature.ts';
import { alarmConditions } from '../maintenance/explain-alarm.ts';
import { deliverQuotas, hasEmptyFile, pendingOf } from './delivery.ts';
import { largestPrefixes } from './full-store.ts';
import { compactHistory, compactionOf } from './history.ts';
import { quotasIo } from './io/quotas-io.ts';
import { declaredQuotas, hasQuotas, usagesOf, usedShareOf } from './usage.ts';
import { quotaWarnings } from './warnings.ts';

/**
 * A write of the ConfigMap with earlier prefix quotas that has timed out may still arrive, so the
 * ConfigMap is read for this long after the last quota is removed.
 */
const lateWriteMs = 120_000;

/**
 * The status is written before the ConfigMap, so after a crash the status says that a ConfigMap may
 * exist.
 */
const report: Reporter = (input, _, soFar) => {
  const { cluster, nowMs } = input;
  if (!hasQuotas(cluster)) return {};
  const emptySince = areDropped(input)
    ? (cluster.status?.quotas?.emptySince ?? isoSeconds(nowMs))
    : undefined;
  if (emptySince !== undefined && nowMs - Date.parse(emptySince) >= lateWriteMs) return {};
  const quotas = {
    prefixes: fullest(usagesOf(input)),
    pending: pendingOf(input),
    compaction: compactionOf(input),
    emptySince,
  };
  return {
    ...persistentWarnings(input, quotaWarnings(input)),
    status: { quotas },
    conditions: alarmConditions(input, soFar, largestPrefixes(input)),
  };
};

/** Whether the spec has no quotas, and neither the ConfigMap nor a member is known to have any. */
function areDropped(input: PlanInput): boolean {
  const { configMap = 'unread' } = input.observed.quotas ?? {};
  if (declaredQuotas(input.cluster).length !== 0 || configMap === 'unread') return false;
  const isEmpty = configMap === 'foreign' || hasEmptyFile(input);
  return isEmpty && pendingOf(input) === undefined;
}

function fullest(usages: readonly PrefixUsage[]): readonly PrefixUsage[] {
  const rank = (one: PrefixUsage) => (one.isHistoryLimited ? Number.MAX_VALUE : usedShareOf(one));
  return usages
    .toSorted((a, b) => rank(b) - rank(a) || byPrefix(a, b))
    .slice(0, listedPrefixesMax)
    .sort(byPrefix);
}

export const quotas: Feature = {
  subReconcilers: [deliverQuotas, compactHistory],
  reports: [report],
  io: quotasIo,
};
