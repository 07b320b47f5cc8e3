import type { KubernetesObject } from '@kubernetes/client-node';
import type { MonitoringSpec } from '../../api/cluster/monitoring.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { contentHash } from '../../resources/content-hash.ts';
import {
  annotationKeys,
  childMetadata,
  clusterSelector,
  labelKeys,
  operatorLabels,
} from '../../resources/labels.ts';
import { containerName, podName } from '../../resources/names.ts';
import { alertRules } from './alerts.ts';
import { dashboard } from './dashboard.ts';
import { membersMonitorName } from './series.ts';

export type MonitoringObject = {
  readonly kind: 'PodMonitor' | 'PrometheusRule' | 'ConfigMap';
  readonly name: string;
  /** The wanted content; undefined if the object must not exist. */
  readonly wanted: KubernetesObject | undefined;
};

/** Every object that monitoring can have. None of them touches a member's pod. */
export function monitoringObjects(
  cluster: EtcdCluster,
  operatorNamespace: string,
): readonly MonitoringObject[] {
  const { namespace, name } = cluster.metadata;
  // The file name includes the namespace, because Grafana's sidecar writes the dashboards of all
  // namespaces into one folder.
  const file = `etcd_${namespace}_${name}.json`;
  const spec = cluster.spec.monitoring?.enabled === true ? cluster.spec.monitoring : undefined;
  const members = spec && { spec: membersMonitor(cluster, spec) };
  const operator = spec && { spec: operatorMonitor(cluster, spec, operatorNamespace) };
  const alerts = spec?.alerts && { spec: alertRules(cluster, spec) };
  const board = spec?.dashboard && { data: { [file]: JSON.stringify(dashboard(cluster, spec)) } };
  return [
    child(cluster, 'PodMonitor', membersMonitorName(cluster), members),
    child(cluster, 'PodMonitor', `${name}-operator`, operator),
    child(cluster, 'PrometheusRule', `${name}-alerts`, alerts),
    child(cluster, 'ConfigMap', `${name}-dashboard`, board),
  ];
}

function child(
  cluster: EtcdCluster,
  kind: MonitoringObject['kind'],
  name: string,
  content: object | false | undefined,
): MonitoringObject {
  const spec = cluster.spec.monitoring;
  if (!content) return { kind, name, wanted: undefined };
  const own = childMetadata(cluster, name);
  const isDashboard = kind === 'ConfigMap';
  const labels = { ...(isDashboard && { grafana_dashboard: '1' }), ...spec?.labels, ...own.labels };
  const hash = contentHash([content, labels, spec?.annotations]);
  const metadata = {
    ...own,
    labels,
    annotations: { ...spec?.annotations, [annotationKeys.hash]: hash },
  };
  const apiVersion = isDashboard ? 'v1' : 'monitoring.coreos.com/v1';
  return { kind, name, wanted: { apiVersion, kind, metadata, ...content } };
}

/**
 * Whether etcd's own alerts, which kube-prometheus-stack installs, select this cluster's jobs.
 * Those alerts treat targets that differ only in `instance` and `pod` as one etcd cluster, and fire
 * unless most of the targets are up.
 */
function matchesEtcdMixin({ metadata }: EtcdCluster): boolean {
  return `${metadata.namespace}/${metadata.name}`.includes('etcd');
}

/** The metrics port is plain HTTP without a login, whatever the client port demands. */
function membersMonitor(cluster: EtcdCluster, { interval }: MonitoringSpec) {
  const memberLabel = `__meta_kubernetes_pod_label_${labelKeys.member.replace(/\W/g, '_')}`;
  // A sidecar may have a port of the same name.
  const onlyServer = {
    action: 'keep',
    sourceLabels: ['__meta_kubernetes_pod_container_name'],
    regex: containerName,
  };
  const member = { action: 'replace', targetLabel: 'member' };
  // If `up` had the label `member`, etcd's own alerts would treat each member as a cluster. Metric
  // relabelings leave `up` alone.
  const labelling = matchesEtcdMixin(cluster)
    ? {
        relabelings: [onlyServer],
        metricRelabelings: [{ ...member, sourceLabels: ['pod'], regex: podName('(.+)') }],
      }
    : { relabelings: [onlyServer, { ...member, sourceLabels: [memberLabel] }] };
  return {
    selector: { matchLabels: clusterSelector(cluster) },
    podMetricsEndpoints: [{ port: 'metrics', interval, ...labelling }],
  };
}

/**
 * Scrapes the operator for its metrics about this cluster alone. Each cluster has such a
 * PodMonitor, so monitoring needs no setting in the operator's Helm chart.
 */
function operatorMonitor(
  cluster: EtcdCluster,
  { interval }: MonitoringSpec,
  operatorNamespace: string,
) {
  const { metadata } = cluster;
  // etcd's own alerts would count an operator pod that is down as a lost quorum. EtcdOperatorAbsent
  // fires if no operator pod is left.
  const onlyReady = {
    action: 'keep',
    sourceLabels: ['__meta_kubernetes_pod_ready'],
    regex: 'true',
  };
  const params = { cluster: [`${metadata.namespace}/${metadata.name}`] };
  // A Prometheus may override honorLabels, and the target's namespace then replaces that of the
  // series.
  const relabelings = [
    { action: 'replace', targetLabel: 'namespace', replacement: metadata.namespace },
    ...(matchesEtcdMixin(cluster) ? [onlyReady] : []),
  ];
  return {
    namespaceSelector: { matchNames: [operatorNamespace] },
    selector: { matchLabels: operatorLabels },
    podMetricsEndpoints: [{ port: 'metrics', interval, params, honorLabels: true, relabelings }],
  };
}
