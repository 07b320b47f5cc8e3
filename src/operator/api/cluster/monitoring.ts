import { metadataFields } from '../pod-fields.ts';
import {
  choice,
  duration,
  flag,
  list,
  object,
  operatorDefault,
  type Parsed,
  reported,
  text,
  texts,
  time,
} from '../schema.ts';

export const alertNames = [
  'EtcdQuorumLost',
  'EtcdQuorumAtRisk',
  'EtcdMemberDown',
  'EtcdNoLeader',
  'EtcdFrequentElections',
  'EtcdMetricsMissing',
  'EtcdSlowDisk',
  'EtcdQuotaFilling',
  'EtcdClientsWaiting',
  'EtcdClientsAtRisk',
  'EtcdStoreOutgrowsVolume',
  'EtcdQuotaAlmostFull',
  'EtcdQuotaExceeded',
  'EtcdStoreDamaged',
  'EtcdPrefixNearlyFull',
  'EtcdPrefixRefused',
  'EtcdMembersDiffer',
  'EtcdCertificateExpiring',
  'EtcdCertificatesNotReady',
  'EtcdBackupLate',
  'EtcdBackupsFailing',
  'EtcdNotFaultTolerant',
  'EtcdMemberFenced',
  'EtcdDataLossPossible',
  'EtcdOperationStalled',
  'EtcdOperationSlow',
  'EtcdOperatorAbsent',
  'EtcdBackupDestinationShared',
  'EtcdReplicaStopped',
  'EtcdReplicaDiffers',
  'EtcdReplicaLagging',
  'EtcdSourceTakesPuts',
] as const;

export type AlertName = (typeof alertNames)[number];

const monitoring = object('PodMonitors, alert rules and a Grafana dashboard for this cluster.', {
  enabled: flag('Whether to create them.').default(true),
  alerts: operatorDefault(flag('Whether there is a PrometheusRule.'), true),
  dashboard: operatorDefault(flag("Whether there is a ConfigMap for Grafana's sidecar."), true),
  // The alerts' five-minute rates need several samples.
  interval: operatorDefault(
    text('The scrape interval, from 1s to 1m.', {
      pattern: /^(([1-9]|[1-5][0-9]|60)s|1m)$/,
      expected: 'whole seconds from 1s to 60s, or 1m',
    }),
    '30s',
  ),
  ...metadataFields(' to these objects, such as those that Prometheus selects by', ' to them'),
  disabledAlerts: list('Alerts to leave out.', choice('', alertNames), 64).exactOptional(),
  backupMaxAge: operatorDefault(
    duration('The age at which the last backup of a cluster with a schedule is late.'),
    '26h',
  ),
  // Prometheus expands templates in annotations, so braces are refused.
  runbookUrl: operatorDefault(
    text('The page that alerts link to, with their name in lower case as the anchor.', {
      maxLength: 512,
      pattern: /^https?:\/\/[!$-z~]+$/,
      expected: 'an http or https URL in ASCII, without an anchor, spaces or braces',
    }),
    'https://github.com/etcd-ts/etcd-ts/blob/main/docs/monitoring.md',
  ),
});

export type MonitoringSpec = Parsed<typeof monitoring>;

export const monitoringFields = {
  spec: { monitoring: monitoring.exactOptional() },
  status: {
    monitoring: reported('Present while monitoring is on, and until its objects are deleted.', {
      objects: texts('The objects that exist, by kind and name.'),
      backupDueTime: time('When the next good backup is late.').exactOptional(),
      certificate: reported('The certificate in use that is overdue first.', {
        secret: text('Its Secret.'),
        expiryTime: time('When it expires.'),
        overdueTime: time('When its renewal becomes overdue.'),
      }).exactOptional(),
    }).optional(),
  },
};
