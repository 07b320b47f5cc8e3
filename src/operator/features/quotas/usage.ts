/**
 * The quotas of key prefixes that the spec declares, and the usage that the members have counted.
 */
import { type PrefixQuota, usableQuotas } from '../../../base/reports/prefix-quotas.ts';
import { printableJson } from '../../../base/text/printable.ts';
import { inBytes, type PrefixUsage } from '../../api/cluster/quotas.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { StepInput } from '../../core/step.ts';
import { oncePer } from '../../resources/memoize.ts';

/** The status keeps its quotas after the spec has dropped them, until the quota file is empty. */
export function hasQuotas({ spec, status }: EtcdCluster): boolean {
  return (spec.quotas ?? []).length > 0 || status?.quotas !== undefined;
}

/** Quotas that break a rule are left out, so that one mistake costs no other tenant its quota. */
export const declaredQuotas = oncePer(({ spec }: EtcdCluster): readonly PrefixQuota[] =>
  usableQuotas(inBytes(spec.quotas)),
);

/** A member's answer for one prefix. */
type Counted = Pick<PrefixQuota, 'prefix' | 'sizeBytes'> &
  Readonly<Record<'usedBytes' | 'historyBytes', number>> &
  Readonly<Record<'isEnforced' | 'isCounted' | 'isHistoryLimited', boolean>>;

export function readUsage(counted: Counted): PrefixUsage {
  const { prefix, sizeBytes, usedBytes, historyBytes } = counted;
  return {
    prefix,
    sizeBytes,
    mode: counted.isEnforced ? 'Enforce' : 'Warn',
    ...(counted.isCounted && { usedBytes, historyBytes }),
    ...(counted.isHistoryLimited && { isHistoryLimited: true }),
  };
}

/**
 * The usage of each prefix, as the leader counts it. Each member decides by its own database
 * whether a prefix has too many old revisions, so a prefix counts as limited if any member limits
 * it. While no member answers, and in the preview of `kubectl etcd diff`, the last counts are shown
 * with the declared sizes.
 */
export const usagesOf = oncePer(({ cluster, observed }: StepInput): readonly PrefixUsage[] => {
  const { members = [] } = observed.quotas ?? {};
  if (members.length === 0) {
    const last = cluster.status?.quotas?.prefixes ?? [];
    const known = new Map(last.map((one) => [one.prefix, one]));
    const declared = declaredQuotas(cluster).filter(({ prefix }) => known.has(prefix));
    return declared.map((one) => ({ ...known.get(one.prefix), ...one }));
  }
  const lists = members.flatMap(({ usages }) => (usages?.length ? [usages] : []));
  const limited = new Set(lists.flat().flatMap((one) => (one.isHistoryLimited ? one.prefix : [])));
  return (lists[0] ?? []).map((one) =>
    limited.has(one.prefix) ? { ...one, isHistoryLimited: true } : one,
  );
});

export function usedShareOf({ usedBytes = 0, sizeBytes }: PrefixUsage): number {
  return usedBytes / sizeBytes;
}

/** A prefix is any text, so messages show it as a JSON string. */
export function quoted({ prefix }: Pick<PrefixUsage, 'prefix'>): string {
  return printableJson(JSON.stringify(prefix));
}
