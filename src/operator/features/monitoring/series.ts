import type { WarningReason } from '../../api/cluster/warnings.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';

export const clusterMetricNames = Object.freeze({
  condition: 'etcd_ts_operator_cluster_condition',
  warning: 'etcd_ts_operator_cluster_warning',
  clientAtRisk: 'etcd_ts_operator_cluster_client_at_risk',
  damagedStore: 'etcd_ts_operator_cluster_damaged_store',
  backupDue: 'etcd_ts_operator_cluster_backup_due_timestamp_seconds',
  certificateExpiry: 'etcd_ts_operator_cluster_certificate_expiry_timestamp_seconds',
  certificateOverdue: 'etcd_ts_operator_cluster_certificate_overdue_timestamp_seconds',
});

export function membersMonitorName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-members`;
}

export type Series = ReturnType<typeof seriesOf>;

/** The PromQL that alerts and dashboard share. Every selector names namespace and cluster. */
export function seriesOf(cluster: EtcdCluster) {
  const { namespace, name } = cluster.metadata;
  const selector =
    (own: string) =>
    (metric: string, ...more: readonly string[]) =>
      `${metric}{${[`namespace="${namespace}"`, own, ...more].join(',')}}`;
  // The Prometheus operator gives the job this name. A second scrape of the same pods is not
  // counted.
  const member = selector(`job="${namespace}/${membersMonitorName(cluster)}"`);
  // These series may come twice, because the chart's ServiceMonitor has them too. Never sum them.
  const operator = selector(`name="${name}"`);
  const anyCondition = operator(clusterMetricNames.condition);
  /**
   * Keeps the last value while the lease changes hands, or every alert's `for` would start again.
   */
  const bridged = (series: string) =>
    `max(${series} or (last_over_time(${series}[10m]) unless on () ${anyCondition}))`;
  const following = `${member('etcd_server_has_leader')} == 1`;
  const voting = `${member('etcd_server_is_learner')} == 0`;
  const outages = `${member('etcd_ts_outage_seconds')} > 0`;
  return {
    member,
    operator,
    anyCondition,
    voting,
    /** A series that has one value, without labels, while the condition has this status. */
    condition: (type: string, status: 'True' | 'False', ...more: readonly string[]) =>
      bridged(
        operator(clusterMetricNames.condition, `type="${type}"`, `status="${status}"`, ...more),
      ),
    warning: (reason: WarningReason) =>
      bridged(operator(clusterMetricNames.warning, `reason="${reason}"`)),
    timestamp: (which: 'backupDue' | 'certificateExpiry' | 'certificateOverdue') =>
      bridged(operator(clusterMetricNames[which])),
    /** The members that cannot serve, by cause. */
    outages,
    /** Voters that follow a leader or lead, and report no outage; no value if there are none. */
    healthyVoters: `count(max by (member) (${following} and ${voting}) unless on (member) ${outages})`,
    /** No value if the quota is off. */
    quota: `min(${member('etcd_server_quota_backend_bytes')} > 0)`,
    /** What counts against the quota. */
    used: `max(${member('etcd_mvcc_db_total_size_in_use_in_bytes')})`,
    /** Each prefix's share of its size, on the member where that is highest. */
    prefixShares:
      `max by (prefix) (${member('etcd_ts_prefix_used_bytes')} / ` +
      `${member('etcd_ts_prefix_quota_bytes')})`,
    p99: (histogram: string, by = 'member', window = '5m') =>
      `histogram_quantile(0.99, sum by (${by}, le) ` +
      `(rate(${member(`${histogram}_bucket`)}[${window}])))`,
  };
}
