import { Gauge, Registry } from 'prom-client';
import type { EtcdCluster } from './api/etcd-cluster.ts';
import { clusterMetricNames } from './features/monitoring/series.ts';

/** What the statuses of these clusters say, in Prometheus' text format. */
export function clusterMetrics(clusters: readonly EtcdCluster[]): Promise<string> {
  const registry = new Registry();
  const gauge = (which: keyof typeof clusterMetricNames, help: string, ...more: string[]) =>
    new Gauge({
      name: clusterMetricNames[which],
      help,
      labelNames: ['namespace', 'name', ...more],
      registers: [registry],
    });
  const condition = gauge(
    'condition',
    '1 for each condition of a cluster.',
    'type',
    'status',
    'reason',
  );
  const warning = gauge('warning', '1 for each reason in status.warningDetails.', 'reason');
  const client = gauge(
    'clientAtRisk',
    '1 for each entry of status.clientsAtRisk that will be cut off.',
    'reason',
    'user',
    'address',
  );
  const damaged = gauge(
    'damagedStore',
    '1 for each entry of status.damagedStores.',
    'member',
    'finding',
  );
  const due = gauge('backupDue', 'When the next good backup is late.');
  const expiry = gauge('certificateExpiry', 'When the certificate that is overdue first expires.');
  const overdue = gauge('certificateOverdue', 'When the renewal of a certificate becomes overdue.');
  for (const cluster of clusters) {
    const { namespace, name } = cluster.metadata;
    const { conditions = [], warningDetails = [], clientsAtRisk = [] } = cluster.status ?? {};
    for (const { type, status, reason } of conditions)
      condition.set({ namespace, name, type, status, reason }, 1);
    for (const { reason } of warningDetails) warning.set({ namespace, name, reason }, 1);
    for (const { reason, user = '', address } of clientsAtRisk)
      if (reason !== 'PlaintextLogin') client.set({ namespace, name, reason, user, address }, 1);
    const { monitoring, damagedStores = [] } = cluster.status ?? {};
    for (const { member, finding } of damagedStores)
      damaged.set({ namespace, name, member, finding: withoutNames(finding) }, 1);
    const setTime = (metric: Gauge, time: string | undefined): void => {
      if (time !== undefined) metric.set({ namespace, name }, Date.parse(time) / 1_000);
    };
    setTime(due, monitoring?.backupDueTime);
    setTime(expiry, monitoring?.certificate?.expiryTime);
    setTime(overdue, monitoring?.certificate?.overdueTime);
  }
  return registry.metrics();
}

/**
 * Removes the quoted names of keys and users from a finding, which is a member's description of
 * damage in its database. The names must go because every pod can read the metrics.
 */
function withoutNames(finding: string): string {
  // A finding that was cut may end inside a name.
  return finding.replace(finding.endsWith('...') ? /".*/ : /".*"/, '…');
}
