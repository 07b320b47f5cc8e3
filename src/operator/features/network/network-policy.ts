import type { V1NetworkPolicy } from '@kubernetes/client-node';
import type { ReplicaSpec } from '../../api/cluster/replica.ts';
import { type RestoreSource, seedOf } from '../../api/cluster/restore.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import {
  activeRestore,
  bootstrapSource,
  isFromBucket,
  requestedRestore,
} from '../../core/active-restore.ts';
import {
  backupLabel,
  childMetadata,
  clusterSelector,
  operatorLabels,
} from '../../resources/labels.ts';
import { type Endpoint, type Flow, flows, prometheusPods, rulePorts } from './flows.ts';

export const subjects = ['members', 'backups'] as const;

/** Probes need no rule, because a node always reaches its own pods. */
export function networkPolicy(
  cluster: EtcdCluster,
  operatorNamespace: string,
  pods: (typeof subjects)[number] = 'members',
): V1NetworkPolicy {
  const { spec } = cluster;
  const { name } = cluster.metadata;
  const { clients, metrics, egress } = spec.networkPolicy ?? {};
  const own = {
    members: { podSelector: { matchLabels: clusterSelector(cluster) } },
    backups: { podSelector: { matchLabels: { [backupLabel]: name } } },
  };
  const peers: Partial<Record<Endpoint, readonly object[]>> = {
    members: [own.members],
    backups: [own.backups],
    operator: [operatorPods(operatorNamespace)],
    clients: clients ?? [{ podSelector: {} }],
    metrics: metrics ?? (spec.monitoring?.enabled === true ? [prometheusPods] : []),
  };
  // A rule without peers would allow every address.
  const rule = (flow: Flow, side: 'from' | 'to') => {
    const listed = [flow[side]].flat().flatMap((endpoint) => peers[endpoint] ?? []);
    return listed.length === 0 ? [] : [{ [side]: listed, ports: rulePorts(flow) }];
  };
  const egressRules = (flow: Flow) => {
    if (flow.to === 'source')
      return spec.replica ? (egress?.source ?? [toSource(flow, spec.replica)]) : [];
    return flow.to === 'dns' || flow.to === 'objectStorage'
      ? (egress?.[flow.to] ?? [{ ports: rulePorts(flow) }])
      : rule(flow, 'to');
  };
  const pending = pods === 'members' ? pendingRestore(cluster) : undefined;
  const isSource = (endpoint: Endpoint): boolean =>
    endpoint === pods ||
    (endpoint === 'restore' && isFromBucket(pending)) ||
    (endpoint === 'seed' && seedOf(pending) !== undefined);
  const outgoing = flows.filter(({ from }) => from.some(isSource));
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    // No cluster has a dot in its name, so this cannot be the name of another cluster's policy.
    metadata: childMetadata(cluster, pods === 'members' ? name : `${name}.${pods}`),
    spec: {
      ...own[pods],
      policyTypes: egress ? ['Ingress', 'Egress'] : ['Ingress'],
      ingress: flows.filter(({ to }) => to === pods).flatMap((flow) => rule(flow, 'from')),
      ...(egress && { egress: outgoing.flatMap(egressRules) }),
    },
  };
}

export function operatorPods(namespace: string) {
  return {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
    podSelector: { matchLabels: operatorLabels },
  };
}

/**
 * A policy applies to the port of the pod behind a Service, which is usually etcd's default port.
 */
function toSource(flow: Flow, { source }: ReplicaSpec) {
  const named = source.endpoints.map((url) => Number(url.split(':').at(-1)));
  return { ports: rulePorts({ ...flow, ports: [...new Set([...flow.ports, ...named])] }) };
}

/**
 * The restore that is still unfinished, whether it bootstraps a new cluster or replaces a running
 * one. It is over once the status has the restored cluster's id.
 */
export function pendingRestore(cluster: EtcdCluster): RestoreSource | undefined {
  if (!cluster.status?.clusterID) return bootstrapSource(cluster);
  return activeRestore(cluster) ?? requestedRestore(cluster);
}
