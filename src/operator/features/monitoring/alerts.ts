import { nearlyFullShare } from '../../../base/reports/fullness.ts';
import { bytesOf } from '../../../base/text/quantity.ts';
import { type AlertName, alertNames, type MonitoringSpec } from '../../api/cluster/monitoring.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { usedShareMax } from '../../core/template/volume-quota.ts';
import { defaultQuotaBytes, hasOwnQuota, volumeBytesFor } from '../../resources/store-quota.ts';
import { hasQuotas } from '../quotas/usage.ts';
import { isOrWasReplica, lagSecondsMax, replicaSeriesOf } from './replica.ts';
import { clusterMetricNames, type Series, seriesOf } from './series.ts';

type Alert = {
  readonly expr: string;
  readonly for: string;
  readonly severity: 'critical' | 'warning';
  /** The end of the alert's sentence, which begins with "EtcdCluster NAMESPACE/NAME". */
  readonly says: string;
};

type Alerts = Partial<Record<AlertName, Alert>>;

/**
 * A hibernated cluster keeps only these alerts, so that it stays quiet even without an operator.
 */
const whileHibernated: readonly AlertName[] = [
  'EtcdDataLossPossible',
  'EtcdOperationStalled',
  'EtcdOperatorAbsent',
];

/** The `spec` of the cluster's PrometheusRule, which is also a Prometheus rule file. */
export function alertRules(cluster: EtcdCluster, spec: MonitoringSpec) {
  const { namespace, name } = cluster.metadata;
  const series = seriesOf(cluster);
  const ofReplica = replicaAlerts(series);
  const ofPrefixes = prefixAlerts(series);
  const all: Record<AlertName, Alert> = {
    ...quorumAlerts(series, cluster),
    ...leaderAlerts(series),
    ...storeAlerts(series),
    ...damageAlerts(series),
    ...volumeAlerts(series, cluster),
    ...clientAlerts(series),
    ...deadlineAlerts(series),
    ...operatorAlerts(series),
    ...ofReplica,
    ...ofPrefixes,
  };
  const isHibernated = conditionIn(cluster.status, 'Hibernated')?.status === 'True';
  const rules = alertNames
    .filter((alert) => !spec.disabledAlerts?.includes(alert))
    .filter((alert) => isOrWasReplica(cluster) || !(alert in ofReplica))
    .filter((alert) => hasQuotas(cluster) || !(alert in ofPrefixes))
    .filter((alert) => !isHibernated || whileHibernated.includes(alert))
    .map((alert) => ({
      alert,
      expr: all[alert].expr,
      for: all[alert].for,
      labels: { severity: all[alert].severity, namespace, name },
      annotations: {
        summary: `EtcdCluster ${namespace}/${name} ${all[alert].says}`,
        description: `Begin with: kubectl etcd status ${name} -n ${namespace}`,
        runbook_url: `${spec.runbookUrl}#${alert.toLowerCase()}`,
      },
    }));
  return { groups: [{ name: `etcd/${namespace}/${name}`, rules }] };
}

/**
 * These alerts use the members' own metrics, because the operator may be down in the same outage.
 */
function quorumAlerts(
  { member, operator, condition, healthyVoters }: Series,
  { spec, status }: EtcdCluster,
) {
  const leading = `${member('etcd_server_is_leader')} == 1`;
  // The leader lists the voters. Without a leader, the size in the spec is used.
  const listed = `count by (instance) (${member('etcd_ts_voter')} and on (instance) ${leading})`;
  const quorum = `floor((max(${listed}) or vector(${spec.size})) / 2) + 1`;
  const short = `(${healthyVoters} < ${spec.size - (status?.fencedMembers?.length ?? 0)})`;
  // Other alerts keep the operator's last value while the operator is away (`bridged` in
  // series.ts). This one does not: the last value from an operator that died with the members must
  // not hide the outage.
  const available = (matcher: string) =>
    `max(${operator(clusterMetricNames.condition, 'type="Available"', matcher)})`;
  const unseen = `${available('status="True"')} unless max(${member('up')} == 1)`;
  // Any other reason says that no members should serve: they hibernate, or do not exist yet.
  const isDownAsPlanned = available('status="False",reason!~"QuorumLost|Electing|Alarm.+"');
  return {
    EtcdQuorumLost: {
      expr: `absent(${healthyVoters}) unless ${isDownAsPlanned} unless (${unseen})`,
      for: '2m',
      severity: 'critical',
      says: 'has no quorum and takes no writes',
    },
    EtcdQuorumAtRisk: {
      expr: `${short} <= ${quorum}`,
      for: '5m',
      severity: 'critical',
      says: `has {{ $value }} of ${spec.size} voters; one more failure stops it`,
    },
    EtcdMemberDown: {
      expr: `${short} > ${quorum}`,
      for: '15m',
      severity: 'warning',
      says: `has {{ $value }} of ${spec.size} voters`,
    },
    EtcdMetricsMissing: {
      expr: unseen,
      for: '5m',
      severity: 'warning',
      says: 'is available, but Prometheus reaches none of its members',
    },
    EtcdNotFaultTolerant: {
      expr: condition('FaultTolerant', 'False', 'reason!="TooFewMembers"'),
      for: '30m',
      severity: 'warning',
      says: 'would stop with the failure of one node or zone',
    },
    EtcdMemberFenced: {
      expr: condition('Fenced', 'True'),
      for: '2h',
      severity: 'warning',
      says: 'still has a fenced member',
    },
  } satisfies Alerts;
}

function leaderAlerts({ member, operator, voting }: Series) {
  const changes = `max(increase(${member('etcd_server_leader_changes_seen_total')}[15m]))`;
  const rolling = operator(
    clusterMetricNames.condition,
    'type="Progressing"',
    'reason=~"RollingOut|ChangingTls"',
  );
  return {
    EtcdNoLeader: {
      expr: `max by (member) (${member('etcd_server_has_leader')} and ${voting}) == 0`,
      for: '2m',
      severity: 'warning',
      says: 'has a member without a leader: {{ $labels.member }}',
    },
    EtcdFrequentElections: {
      expr: `round(${changes}) >= 4 unless max(last_over_time(${rolling}[15m]))`,
      for: '5m',
      severity: 'warning',
      says: 'changed its leader {{ $value }} times in 15 minutes',
    },
  } satisfies Alerts;
}

function clientAlerts({ member, operator }: Series) {
  // Every renewal supersedes a certificate, and most applications restart before it expires.
  const atRisk = operator(clusterMetricNames.clientAtRisk, 'reason!="CertificateSuperseded"');
  const rate = (what: string) =>
    `sum by (resource) (rate(${member(`etcd_ts_queue_${what}_total`)}[5m]))`;
  return {
    EtcdClientsAtRisk: {
      expr: `max by (reason, user, address) (${atRisk})`,
      for: '10m',
      severity: 'warning',
      says:
        'may cut off the client {{ with $labels.user }}{{ printf "%q" . }} {{ end }}at ' +
        '{{ $labels.address }} ({{ $labels.reason }}): restart it with its current connection Secret',
    },
    EtcdClientsWaiting: {
      expr: `${rate('long_waits')} > 1 or ${rate('refusals')} > 0`,
      for: '10m',
      severity: 'warning',
      says: 'makes clients wait, or refuses them, in its queue for {{ $labels.resource }}',
    },
  } satisfies Alerts;
}

function storeAlerts({ member, quota, used, p99 }: Series) {
  const alarm = (type: string) => member('etcd_debugging_server_alarms', `alarm_type="${type}"`);
  const spread = (metric: string) => `max(${member(metric)}) - min(${member(metric)})`;
  const diverged =
    `${spread('etcd_debugging_mvcc_current_revision')} > 0 ` +
    `and ${spread('etcd_server_proposals_applied_total')} == 0 ` +
    `unless max(${member('etcd_server_snapshot_apply_in_progress_total')}) > 0`;
  // Usage rises and falls between compactions, so the growth is that of the hourly peak.
  const peak = (offset: string) => `max_over_time(${used}[1h:1m]${offset})`;
  const growth = `(${peak('')} - ${peak(' offset 1h')}) / 3600 > 0`;
  return {
    EtcdSlowDisk: {
      expr: `${p99('etcd_disk_wal_fsync_duration_seconds')} > 0.25`,
      for: '10m',
      severity: 'warning',
      says: 'has a slow disk: syncs of {{ $labels.member }} take {{ $value | humanizeDuration }}',
    },
    EtcdQuotaFilling: {
      expr: `(${quota} - ${used} > 0) / (${growth}) < 86400 and ${used} / ${quota} > 0.25`,
      for: '15m',
      severity: 'warning',
      says: 'reaches its quota in {{ $value | humanizeDuration }}',
    },
    EtcdQuotaAlmostFull: {
      expr: `${used} / ${quota} > 0.9`,
      for: '5m',
      severity: 'critical',
      says: 'uses {{ $value | humanizePercentage }} of its quota',
    },
    EtcdQuotaExceeded: {
      expr: `max(${alarm('NOSPACE')}) > 0`,
      for: '1m',
      severity: 'critical',
      says: 'has reached its quota and takes no writes',
    },
    EtcdMembersDiffer: {
      // The operator soon disarms the alarm, but a person should hear of it.
      expr:
        `max(max_over_time(${alarm('CORRUPT')}[15m])) > 0 ` +
        `or max(${member('etcd_ts_member_differs')}) > 0 or (${diverged})`,
      for: '2m',
      severity: 'critical',
      says: 'has members whose data differ',
    },
  } satisfies Alerts;
}

/**
 * A damaged member may be replaced between two scrapes, so the alert lasts for as long as the
 * operator keeps that member's volume.
 */
function damageAlerts({ member, operator }: Series) {
  const known = `last_over_time(${operator(clusterMetricNames.damagedStore)}[5m])`;
  const own = `max by (member) (${member('etcd_ts_store_damaged')}) > 0`;
  return {
    EtcdStoreDamaged: {
      expr: `max by (member, finding) (${known}) or on (member) ${own}`,
      for: '1m',
      severity: 'warning',
      says: 'has found damage in the store of {{ $labels.member }}{{ with $labels.finding }}: {{ printf "%q" . }}{{ end }}',
    },
  } satisfies Alerts;
}

function prefixAlerts({ member, prefixShares }: Series) {
  const prefix = '{{ printf "%q" $labels.prefix }}';
  const refusals = `increase(${member('etcd_ts_prefix_refusals_total')}[5m])`;
  return {
    EtcdPrefixNearlyFull: {
      expr: `${prefixShares} >= ${nearlyFullShare}`,
      for: '1m',
      severity: 'warning',
      says: `has the prefix ${prefix} at {{ $value | humanizePercentage }} of its size`,
    },
    EtcdPrefixRefused: {
      expr: `sum by (prefix) (${refusals}) > 0`,
      for: '1m',
      severity: 'warning',
      says: `refuses writes to the prefix ${prefix}, for its size or its history`,
    },
  } satisfies Alerts;
}

/** No metric has a volume's size, so this uses the size that the manifest requests. */
function volumeAlerts({ quota, used }: Series, { spec }: EtcdCluster) {
  const size = spec.storageSpec.volumeSizeRequest;
  // A tmpfs of size 0 has no limit.
  const limit = Math.floor(bytesOf(size) / volumeBytesFor(1)) || 'Inf';
  // The operator sets a quota above the default only if the actual volume can hold the store
  // (database) twice.
  const isLarger = hasOwnQuota(spec.etcdOptions) ? '' : ` unless ${quota} > ${defaultQuotaBytes}`;
  return {
    EtcdStoreOutgrowsVolume: {
      expr: `${used} / ${limit} > ${usedShareMax} unless ${quota} <= ${limit}${isLarger}`,
      for: '15m',
      severity: 'warning',
      says: `is near or above the size that a new member can receive on a volume of ${size}`,
    },
  } satisfies Alerts;
}

function deadlineAlerts({ condition, warning, timestamp }: Series) {
  const left = `clamp_min(${timestamp('certificateExpiry')} - time(), 0)`;
  return {
    EtcdCertificateExpiring: {
      expr: `${left} and ${timestamp('certificateOverdue')} < time()`,
      for: '5m',
      severity: 'critical',
      says: 'has a certificate that was not renewed, with {{ $value | humanizeDuration }} left',
    },
    EtcdCertificatesNotReady: {
      expr: condition('TLSReady', 'False', 'reason!="Changing"'),
      for: '15m',
      severity: 'warning',
      says: 'has a certificate or CA that is unusable, or cannot be renewed',
    },
    EtcdBackupLate: {
      expr: `time() - ${timestamp('backupDue')} > 0`,
      for: '5m',
      severity: 'critical',
      says: 'should have had a good backup {{ $value | humanizeDuration }} ago',
    },
    EtcdBackupsFailing: {
      expr: condition('BackupReady', 'False'),
      for: '15m',
      severity: 'warning',
      says: 'has a backup, schedule or stream that fails',
    },
    EtcdBackupDestinationShared: {
      expr: warning('SharedDestination'),
      for: '5m',
      severity: 'warning',
      says: 'shares its backup destination with another running cluster',
    },
  } satisfies Alerts;
}

function operatorAlerts({ condition, anyCondition }: Series) {
  return {
    EtcdDataLossPossible: {
      expr: condition('DataLossPossible', 'True'),
      for: '1m',
      severity: 'warning',
      says: 'may have lost writes in a recovery',
    },
    EtcdOperationStalled: {
      expr: condition('Stalled', 'True'),
      for: '15m',
      severity: 'warning',
      says: 'cannot reach its spec until a person acts',
    },
    EtcdOperationSlow: {
      expr: `${condition('Reconciling', 'True')} unless ${condition('Fenced', 'True')}`,
      for: '1h',
      severity: 'warning',
      says: 'has not reached its spec for an hour',
    },
    EtcdOperatorAbsent: {
      // Only the operator pod with the lease reports on clusters.
      expr: `absent(${anyCondition})`,
      for: '5m',
      severity: 'warning',
      says: 'is not managed by any operator',
    },
  } satisfies Alerts;
}

function replicaAlerts(series: Series) {
  const { stopped, lagSeconds } = replicaSeriesOf(series);
  return {
    EtcdReplicaStopped: {
      expr: stopped('reason!="WrongHash"'),
      for: '1m',
      severity: 'critical',
      says: 'has stopped following its source for good ({{ $labels.reason }})',
    },
    EtcdReplicaDiffers: {
      expr: `max(${stopped('reason="WrongHash"')})`,
      for: '1m',
      severity: 'critical',
      says: 'differs from its source, and has stopped following it',
    },
    EtcdReplicaLagging: {
      expr: `${lagSeconds} > ${lagSecondsMax} unless on () ${stopped()}`,
      for: '2m',
      severity: 'warning',
      says: "may lack its source's changes of the last {{ $value | humanizeDuration }}",
    },
    EtcdSourceTakesPuts: {
      expr: series.warning('SourceTakesPuts'),
      for: '1m',
      severity: 'critical',
      says: 'lacks writes that its former source has taken after the promotion',
    },
  } satisfies Alerts;
}
