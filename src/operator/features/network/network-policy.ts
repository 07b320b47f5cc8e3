import type { V1NetworkPolicy } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { event } from '../../core/action.ts';
import { planObjects } from '../../core/apply-objects.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { act, chore, proceed } from '../../core/step.ts';
import {
  backupLabel,
  childMetadata,
  clusterSelector,
  operatorLabels,
} from '../../resources/labels.ts';
import { ports } from '../../resources/names.ts';

/** Creates the policy before any member, and deletes it when the manifest no longer asks for it. */
export const ensureNetworkPolicy = chore({ needs: [], goesFirst: true }, (input) => {
  const { cluster, observed, settings } = input;
  if (cluster.spec.networkPolicy?.enabled === true && settings.operatorNamespace !== undefined) {
    const policy = networkPolicy(cluster, settings.operatorNamespace);
    return planObjects(input, [policy], 'NetworkPolicyApplied');
  }
  const present = observed.objects.find(({ kind }) => kind === 'NetworkPolicy');
  if (present === undefined || present.isBeingDeleted) return proceed;
  const { name, uid } = present;
  const removal = { kind: 'delete-network-policy', name, uid } as const;
  if (isBackingOff(input, removal)) return proceed;
  const notice = event('Normal', 'NetworkPolicyDeleted', `deleted NetworkPolicy ${name}`);
  return act('ApplyingServices', [removal, notice]);
});

/** Restricts only what comes in. A node's kubelet always reaches its pods. */
export function networkPolicy(cluster: EtcdCluster, operatorNamespace: string): V1NetworkPolicy {
  const { name } = cluster.metadata;
  const { clients = [{ podSelector: {} }], metrics = scrapersOf(cluster) } =
    cluster.spec.networkPolicy ?? {};
  const members = { matchLabels: clusterSelector(cluster) };
  const operator = {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': operatorNamespace } },
    podSelector: { matchLabels: operatorLabels },
  };
  const backups = { podSelector: { matchLabels: { [backupLabel]: name } } };
  // A rule without sources would admit everybody.
  const rule = (from: readonly object[], ...numbers: readonly number[]) =>
    from.length === 0 ? [] : [{ from, ports: numbers.map((port) => ({ port, protocol: 'TCP' })) }];
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: childMetadata(cluster, name),
    spec: {
      podSelector: members,
      policyTypes: ['Ingress'],
      ingress: [
        ...rule([{ podSelector: members }, operator], ...Object.values(ports)),
        ...rule([backups, ...clients], ports.client),
        ...rule(metrics, ports.metrics),
      ],
    },
  };
}

/** The pods that the Prometheus operator runs, in any namespace, as sources of a NetworkPolicy. */
function scrapersOf({ spec }: EtcdCluster): readonly object[] {
  if (spec.monitoring?.enabled !== true) return [];
  const named = {
    key: 'app.kubernetes.io/name',
    operator: 'In',
    values: ['prometheus', 'prometheus-agent'],
  };
  return [{ namespaceSelector: {}, podSelector: { matchExpressions: [named] } }];
}
