import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { whyTrimmed } from '../../api/oversize.ts';
import { coversNamespace, matchesLabels } from '../../core/scheduling.ts';
import { memberLabels } from '../../resources/labels.ts';
import { memberName, podName, ports } from '../../resources/names.ts';
import type { ForeignPolicy } from './observed.ts';
import { allowedPeers, type Policies, restricts } from './policy-rules.ts';

/**
 * The NetworkPolicies of others that restrict ingress to a member. Undefined if any policy was too
 * large to cache.
 */
export function foreignPoliciesOf(
  cluster: EtcdCluster,
  policies: Policies,
): readonly ForeignPolicy[] | undefined {
  if (policies.some(whyTrimmed)) return undefined;
  const pods = policies.length > 0 ? labelsOfPods(cluster) : [];
  return policies
    .filter((policy) => restricts(policy, 'Ingress'))
    .filter(({ spec }) => pods.some((labels) => matchesLabels(spec?.podSelector, labels)))
    .map((policy) => {
      const admitsNamespace = (['client', 'peer'] as const)
        .flatMap((name) => allowedPeers([policy], 'ingress', { name, number: ports[name] }))
        .some((peer) => !peer.ipBlock && coversNamespace(peer, cluster.metadata.namespace));
      const hasRules = (policy.spec?.ingress ?? []).length > 0;
      const clients = allowedPeers([policy], 'ingress', { name: 'client', number: ports.client });
      const name = policy.metadata?.name ?? '';
      return {
        name,
        onlyAdds: hasRules && !admitsNamespace,
        ...(clients.length > 0 && { clients }),
      };
    });
}

/**
 * The labels of the members' pods. Before any member exists, these are the labels that the initial
 * members' pods will have.
 */
function labelsOfPods(cluster: EtcdCluster) {
  const { spec, status } = cluster;
  const names = status?.members.length
    ? status.members.map(({ name }) => name)
    : Array.from({ length: spec.size }, (_, ordinal) => memberName(cluster, ordinal));
  return names.map((name) => ({
    ...spec.podTemplate.metadata.labels,
    ...memberLabels(cluster, name),
    'statefulset.kubernetes.io/pod-name': podName(name),
  }));
}
