/**
 * The default NetworkPolicy. It applies to a cluster that starts empty and lets any client read and
 * write, and it admits only the cluster's own namespace.
 *
 * A foreign policy is a NetworkPolicy for the members that the operator did not create.
 * NetworkPolicies add up, so the default policy would widen a foreign policy, and is not created if
 * one exists. If the foreign policy comes later, the default policy stays, because it may be all
 * that connects the members.
 */
import type { V1NetworkPolicy } from '@kubernetes/client-node';
import { willRequireAuth } from '../../api/cluster/users.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { requiresAuth } from '../../core/observed/users.ts';
import { findObject, type ObservedObject } from '../../core/observed.ts';
import type { PlanInput } from '../../core/step.ts';
import { childMetadata, clusterSelector } from '../../resources/labels.ts';
import { ports } from '../../resources/names.ts';
import { networkPolicy, operatorPods } from './network-policy.ts';
import { presentService } from './service.ts';
import { hasStartedEmpty } from './started-empty.ts';

/**
 * Whom the default policy admits beside the operator. With `ownPods` it admits only the cluster's
 * own pods, and foreign policies choose the clients. `unknown` leaves the policy as it is, because
 * the foreign policies cannot be read.
 */
export type DefaultPolicy = 'none' | 'namespace' | 'ownPods' | 'unknown';

export function wantedDefault(input: PlanInput): DefaultPolicy {
  const { cluster, observed, settings } = input;
  if (cluster.spec.networkPolicy || !settings.runsInPod || !hasStartedEmpty(input)) return 'none';
  const isInUse = Boolean(presentDefault(input) ?? cluster.status?.network?.defaultPolicy);
  const enabled = requiresAuth(observed.access, input.state.isLoginRefused, cluster.status?.auth);
  const isNeedless = needsNoPolicy({ ...cluster, status: { auth: { enabled } } });
  if (isNeedless && !isInUse) return 'none';
  const foreign = observed.foreignPolicies;
  if (foreign === undefined) return 'unknown';
  if (foreign.length === 0) return isNeedless && mayOpen(input, enabled) ? 'none' : 'namespace';
  if (!isInUse) return 'none';
  return foreign.every(({ onlyAdds }) => onlyAdds) ? 'namespace' : 'ownPods';
}

/** Whether the manifest has the members check their clients, or asks for clients from outside. */
export function needsNoPolicy(
  cluster: Parameters<typeof willRequireAuth>[0] & Pick<EtcdCluster, 'spec'>,
): boolean {
  const { spec } = cluster;
  return willRequireAuth(cluster) || asksForCertificates(spec) || isExposed(spec.service);
}

/**
 * Whether the policy may be removed, because what the manifest asks for instead has taken effect.
 */
function mayOpen({ cluster, observed }: PlanInput, isAuthEnabled: boolean): boolean {
  const { spec } = cluster;
  const members = [...observed.workloads, ...observed.pods];
  const checksCertificates =
    members.length > 0 && members.every(({ tls }) => tls?.client === 'tls' && tls.clientCertAuth);
  const service = presentService(cluster, observed);
  return (
    (isAuthEnabled && spec.auth?.enabled !== false) ||
    (checksCertificates && asksForCertificates(spec)) ||
    (isExposed(service?.spec) && isExposed(spec.service))
  );
}

function asksForCertificates({ tls }: EtcdCluster['spec']): boolean {
  return tls?.client?.clientCertAuth === true && !tls.client.allowPlaintext;
}

function isExposed(service: { readonly type?: string | undefined } | undefined): boolean {
  return (service?.type ?? 'ClusterIP') !== 'ClusterIP';
}

/** No cluster has a dot in its name, so this cannot be the name of another cluster's policy. */
export function defaultPolicyName({ metadata }: EtcdCluster): string {
  return `${metadata.name}.default`;
}

export function presentDefault({ cluster, observed }: PlanInput): ObservedObject | undefined {
  return findObject(observed, 'NetworkPolicy', defaultPolicyName(cluster));
}

/**
 * The ports of metrics and of sidecars stay open. A plugin that does not support ranges uses the
 * first port of each range, so one range begins at the metrics port.
 */
const otherPorts = [
  { protocol: 'TCP', port: 1, endPort: ports.client - 1 },
  { protocol: 'TCP', port: ports.metrics, endPort: 65_535 },
  { protocol: 'UDP' },
];

export function defaultPolicy(
  cluster: EtcdCluster,
  operatorNamespace: string,
  admits: 'namespace' | 'ownPods',
): V1NetworkPolicy {
  const metadata = childMetadata(cluster, defaultPolicyName(cluster));
  if (admits === 'ownPods') {
    const spec = { ...cluster.spec, networkPolicy: { enabled: true, clients: [], metrics: [] } };
    return { ...networkPolicy({ ...cluster, spec }, operatorNamespace), metadata };
  }
  // The peer port is closed too, because it also gives access to the data.
  const closed = {
    from: [{ podSelector: {} }, operatorPods(operatorNamespace)],
    ports: [ports.client, ports.peer].map((port) => ({ protocol: 'TCP', port })),
  };
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata,
    spec: {
      podSelector: { matchLabels: clusterSelector(cluster) },
      policyTypes: ['Ingress'],
      ingress: [closed, { ports: otherPorts }],
    },
  };
}
