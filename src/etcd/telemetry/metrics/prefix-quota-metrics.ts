import type { QuotaUsage } from '../../../proto/generated/etcdtspb.ts';
import type { Instruments } from './instruments.ts';

export type PrefixQuotaMetrics = ReturnType<typeof prefixQuotaMetrics>;

/** A member without `--prefix-quota-file` has none of these series. */
export function prefixQuotaMetrics(make: Instruments) {
  const gauge = (name: string, help: string) => make.gauge(name, help, ['prefix']);
  return {
    fileValid: make.optionalGauge(
      'etcd_ts_prefix_quota_file_valid',
      '0 while the member cannot load its prefix quota file, and keeps the previous quotas.',
    ),
    sizeBytes: gauge('etcd_ts_prefix_quota_bytes', 'The declared size of the prefix.'),
    usedBytes: gauge('etcd_ts_prefix_used_bytes', 'What the live keys of the prefix use of it.'),
    historyBytes: gauge(
      'etcd_ts_prefix_history_bytes',
      'Replaced versions and deletions in the prefix, which a compaction would remove.',
    ),
    historyLimited: gauge(
      'etcd_ts_prefix_history_limited',
      '1 while writes to the prefix are refused until its history is compacted.',
    ),
    refusals: make.counter(
      'etcd_ts_prefix_refusals_total',
      'Writes that this member refused for the size or the history of the prefix.',
      ['prefix'],
    ),
  };
}

export function samplePrefixQuotas(
  { fileValid, ...byPrefix }: PrefixQuotaMetrics,
  quotas: readonly QuotaUsage[],
  isFileValid: boolean,
): void {
  fileValid.set(Number(isFileValid));
  for (const instrument of Object.values(byPrefix)) instrument.reset();
  for (const quota of quotas) {
    const labels = { prefix: quota.prefix };
    byPrefix.sizeBytes.set(labels, quota.sizeBytes);
    byPrefix.historyLimited.set(labels, Number(quota.isHistoryLimited));
    byPrefix.refusals.inc(labels, quota.refusals);
    if (!quota.isCounted) continue;
    byPrefix.usedBytes.set(labels, quota.usedBytes);
    byPrefix.historyBytes.set(labels, quota.historyBytes);
  }
}
