/**
 * The warnings about the quotas of key prefixes. Their texts have no figure that changes with
 * writes, because each new text causes an event.
 */
import { nearlyFullShare } from '../../../base/reports/fullness.ts';
import { byPrefix } from '../../../base/reports/prefix-quotas.ts';
import { binaryBytes } from '../../../base/text/human-bytes.ts';
import { printable } from '../../../base/text/printable.ts';
import type { PrefixUsage } from '../../api/cluster/quotas.ts';
import type { Suggestion } from '../../api/cluster/remedies.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import { type Warning, warn } from '../../api/cluster/warnings.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { PlanInput } from '../../core/step.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { numerically } from '../../resources/names.ts';
import { quotaConfigMapName } from '../../resources/quota-file.ts';
import { defaultQuotaBytes } from '../../resources/store-quota.ts';
import { growing, lookingAtKeys } from '../maintenance/explain-alarm.ts';
import { pendingOf, syncMsOf } from './delivery.ts';
import { compactionOf } from './history.ts';
import { declaredQuotas, quoted, usagesOf, usedShareOf } from './usage.ts';
import { wideRoles } from './wide-roles.ts';

/** One warning covers all prefixes in the same state, and names at most this many. */
const namedMax = 5;

export function quotaWarnings(input: PlanInput): readonly Warning[] {
  return [
    ...fullPrefixes(input),
    ...limitedHistory(input),
    ...overcommitted(input),
    ...undelivered(input),
    ...wideRoles(input),
  ];
}

/**
 * Notes for `kubectl etcd diff` on prefixes whose usage the status lacks. That command cannot warn
 * that such a prefix would be full.
 */
export function uncountedNotes(before: EtcdCluster, after: EtcdCluster): readonly string[] {
  const earlier = new Map(declaredQuotas(before).map((one) => [one.prefix, one]));
  const listed = before.status?.quotas?.prefixes ?? [];
  const tightened = declaredQuotas(after).filter(({ prefix, sizeBytes, mode }) => {
    const old = earlier.get(prefix);
    if (mode === 'Warn' || (old?.mode === mode && old.sizeBytes <= sizeBytes)) return false;
    return !listed.some((one) => one.prefix === prefix && one.usedBytes !== undefined);
  });
  if (tightened.length === 0) return [];
  return [
    `${whichHave(tightened)} no usage in the status: above the size, new keys are refused at once, and none is deleted`,
  ];
}

/** `prefix "/a/" has`, or `prefixes "/a/", "/b/" have`. */
function whichHave(usages: readonly PrefixUsage[]): string {
  const names = usages.toSorted(byPrefix).slice(0, namedMax).map(quoted).join(', ');
  if (usages.length === 1) return `prefix ${names} has`;
  const more = usages.length > namedMax ? ` and ${usages.length - namedMax} more` : '';
  return `prefixes ${names}${more} have`;
}

function fullPrefixes(input: PlanInput): readonly Warning[] {
  const { cluster, settings } = input;
  const { refused, exceeded, nearly } = Object.groupBy(usagesOf(input), (one) => {
    if (usedShareOf(one) >= 1) return one.mode === 'Enforce' ? 'refused' : 'exceeded';
    return usedShareOf(one) >= nearlyFullShare ? 'nearly' : 'fine';
  });
  const remedies = [
    lookingAtKeys(input),
    { action: 'Delete keys, or raise the size', command: settings.advice.edit(cluster) },
  ];
  const rows = [
    ['PrefixFull', refused, 'reached the size in spec.quotas, so new keys are refused there'],
    ['PrefixFull', exceeded, 'reached the size in spec.quotas; the mode Warn refuses nothing'],
    ['PrefixNearlyFull', nearly, `reached ${nearlyFullShare * 100}% of the size in spec.quotas`],
  ] as const;
  return rows.flatMap(([reason, usages, what]) =>
    usages ? { reason, message: `${whichHave(usages)} ${what}`, remedies } : [],
  );
}

function limitedHistory(input: PlanInput): readonly Warning[] {
  const { cluster, settings } = input;
  const { revision } = compactionOf(input) ?? {};
  if (revision === undefined) return [];
  const limited = usagesOf(input).filter(({ isHistoryLimited }) => isHistoryLimited);
  const problem = `${whichHave(limited)} filled much of the store with history, so writes there are refused until a compaction`;
  if (isReplica(cluster)) return warn('PrefixHistoryLimited', `${problem} of the source`);
  if (cluster.spec.maintenance?.nospace === 'Remediate')
    return warn(
      'PrefixHistoryLimited',
      `${problem}. The operator compacts to revision ${revision}`,
    );
  const compacting: Suggestion = {
    action: 'To discard the history of all prefixes',
    command: settings.advice.etcdctl(cluster, `compact ${revision}`),
  };
  return [{ reason: 'PrefixHistoryLimited', message: problem, remedies: [compacting] }];
}

/**
 * Warns if the sizes in `spec.quotas` add up to more than half of the backend quota. The other half
 * is for old revisions and for other keys.
 */
function overcommitted(input: PlanInput): readonly Warning[] {
  const total = declaredQuotas(input.cluster).reduce((sum, one) => sum + one.sizeBytes, 0);
  const quotas = input.state.members.flatMap(({ report }) =>
    report ? report.dbSizeQuota || defaultQuotaBytes : [],
  );
  // A negative quota means no limit.
  const quota = Math.min(...quotas.filter((bytes) => bytes > 0));
  if (total <= quota / 2) return [];
  const message =
    `the sizes in spec.quotas add up to ${binaryBytes(total)}, more than half of the backend ` +
    `quota of ${binaryBytes(quota)}, so the store may fill up before a prefix does`;
  return [{ reason: 'QuotasOvercommitted', message, remedies: [growing(input)] }];
}

function undelivered(input: PlanInput): readonly Warning[] {
  const { cluster, observed } = input;
  const { members = [], configMap } = observed.quotas ?? {};
  const lacking = members
    .flatMap(({ name, usages }) => (usages ? [] : name))
    .sort(numerically)
    .join(', ');
  const declared = declaredQuotas(cluster);
  const kept = new Set(declared.map(({ prefix }) => prefix));
  const leftOut = (cluster.spec.quotas ?? []).filter(({ prefix }) => !kept.has(prefix));
  const more = leftOut.length > namedMax ? ` and ${leftOut.length - namedMax} more` : '';
  const problems = [
    leftOut.length > 0 &&
      `spec.quotas breaks a rule, so there is no quota for ${leftOut.slice(0, namedMax).map(quoted).join(', ')}${more}. All others hold`,
    configMap === 'foreign' &&
      `ConfigMap ${quotaConfigMapName(cluster)} does not belong to this cluster, so spec.quotas cannot be written to it: delete it`,
    lacking !== '' &&
      declared.length !== 0 &&
      `spec.quotas has no effect on ${lacking}, whose image has no prefix quotas: set a newer spec.version or spec.image`,
  ].filter((one) => one !== false);
  const refusals = members
    .filter(({ fileError }) => fileError !== '')
    .sort((a, b) => numerically(a.name, b.name))
    .map(({ name: member, fileError }): Warning => {
      const message = `${member} refuses its quota file, and keeps the last good one: ${printable(fileError)}`;
      return { reason: 'QuotaFileRefused', member, message };
    });
  const explained = [...warn('QuotasNotApplied', ...problems), ...refusals];
  return explained.length > 0 ? explained : overdue(input);
}

function overdue(input: PlanInput): readonly Warning[] {
  const { cluster, observed, settings, nowMs } = input;
  const pending = pendingOf(input);
  if (pending === undefined || nowMs - Date.parse(pending.since) < syncMsOf(input)) return [];
  const name = `ConfigMap ${quotaConfigMapName(cluster)}`;
  if (observed.quotas?.configMap === 'unread')
    return warn('QuotasNotApplied', `the operator cannot read ${name}, and its log says why`);
  const restarting: Suggestion = {
    action: 'If an earlier release of the operator created their pods, restart the members',
    command: settings.advice.annotate(cluster, annotationKeys.restartedAt, pending.since),
  };
  const message = `spec.quotas has not reached ${pending.members.join(', ')} through ${name}`;
  return [{ reason: 'QuotasNotApplied', message, remedies: [restarting] }];
}
