import type { V1NetworkPolicy } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { describeAction, event } from '../../core/action.ts';
import { planObjects } from '../../core/apply-objects.ts';
import { act, alsoInRecovery, proceed, step } from '../../core/step.ts';
import { childMetadata, clusterSelector } from '../../resources/labels.ts';
import { ports } from '../../resources/names.ts';
import { recentRefusals } from '../admission/observed.ts';
import { backupLabel } from '../backup/backup-pod.ts';
import { scrapersOf } from '../monitoring/scrapers.ts';

/** The chart gives the operator's pods this label, whatever the release is named. */
export const operatorLabels = { 'etcd-ts.dev/operator': 'true' };

/** Creates the policy before any member, and deletes it when the manifest no longer asks for it. */
export const ensureNetworkPolicy = step({ needs: [], modes: alsoInRecovery }, (input) => {
  const { cluster, observed, settings, nowMs } = input;
  if (cluster.spec.networkPolicy?.enabled === true && settings.operatorNamespace !== undefined) {
    const policy = networkPolicy(cluster, settings.operatorNamespace);
    return planObjects(input, [policy], 'NetworkPolicyApplied');
  }
  const present = observed.objects.find(({ kind }) => kind === 'NetworkPolicy');
  if (present === undefined || present.isBeingDeleted) return proceed;
  const { name, uid } = present;
  const removal = { kind: 'delete-network-policy', name, uid } as const;
  const resting = recentRefusals(observed.refusedWrites, nowMs);
  if (resting.some(({ what }) => what === describeAction(removal))) return proceed;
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
