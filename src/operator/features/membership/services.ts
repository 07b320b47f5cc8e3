import type { KubernetesObject, V1Service } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { planObjects } from '../../core/apply-objects.ts';
import { isHealthy, isInMemory, managedMembers, voters } from '../../core/state.ts';
import { type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { annotationKeys, childMetadata, memberSelector } from '../../resources/labels.ts';
import { clientServiceName, peerServiceName, ports } from '../../resources/names.ts';
import { hasStartedEmpty } from '../network/started-empty.ts';
import { blocksDrains } from '../placement/cordoned-nodes.ts';
import { disruptionBudget } from './disruption-budget.ts';
import { memberPodSelector } from './pod-selector.ts';

/** Creates both services before any member, because pods find each other by the peer service. */
export const ensureServices = subReconciler({ order: 'Network', goesFirst: true }, (input) => {
  const { cluster, state } = input;
  const services: KubernetesObject[] = [
    peerService(cluster, hasStartedEmpty(input)),
    clientService(cluster, state.hasFormed),
  ];
  return planObjects(input, services, 'ServiceApplied');
});

/**
 * Sizes the budget for the larger of the current voters and the wanted size, so that an eviction
 * during scaling cannot break either quorum.
 */
export const ensureDisruptionBudget = subReconciler(
  { order: 'Objects', goesFirst: true },
  (input) => {
    const { cluster, observed, state } = input;
    // A recreated cluster may have more voters than its size, if it was deleted while a member was
    // being replaced.
    const adopted = state.members.filter(
      ({ volume }) => volume?.origin && !observed.workloads.length,
    );
    // Without a confirmed list the present budget stands: it may be protecting the last survivors.
    const isUnsure = state.hasFormed && state.list === undefined;
    if (isUnsure && hasBudget(input) && adopted.length <= cluster.spec.size) return proceed;
    // A healthy learner is about to vote, and the budget must be ready for that.
    const isGrowing = managedMembers(state).some((one) => one.isLearner && isHealthy(one));
    // All initial members vote, even if the size was lowered meanwhile.
    const { length } = state.hasFormed ? voters(state) : observed.workloads;
    const count = Math.max(cluster.spec.size, length + Number(isGrowing), adopted.length);
    const budget = disruptionBudget(cluster, blocksDrains(input) ? 'all' : count);
    return planObjects(input, [budget], 'DisruptionBudgetApplied');
  },
);

function hasBudget({ observed }: PlanInput): boolean {
  return observed.objects.some(({ kind }) => kind === 'PodDisruptionBudget');
}

/**
 * Ready pods only, so a learner or a member cut off from the quorum gets no client traffic. The
 * bootstrap of an in-memory cluster may start over, so until it has formed no pod is selected.
 */
export function clientService(cluster: EtcdCluster, hasFormed = true): V1Service {
  const isClosed = isInMemory(cluster) && !hasFormed;
  const { labels: _, annotations, nodePort, ...exposure } = cluster.spec.service ?? {};
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      ...serviceMetadata(cluster, clientServiceName(cluster)),
      ...(annotations && { annotations }),
    },
    spec: {
      type: 'ClusterIP',
      ...(exposure as V1Service['spec']),
      // On a dual-stack cluster, members are reachable over IPv4 and IPv6.
      ipFamilyPolicy: 'PreferDualStack',
      selector: isClosed ? memberSelector(cluster, 'none') : memberPodSelector(cluster),
      ports: [{ ...servicePort('client'), ...(nodePort && { nodePort }) }],
    },
  };
}

/**
 * Gives each member a DNS name. It publishes addresses that are not ready: members must find each
 * other to become ready at all, and after a lost quorum none of them is.
 */
export function peerService(cluster: EtcdCluster, startedEmpty = false): V1Service {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      ...serviceMetadata(cluster, peerServiceName(cluster)),
      ...(startedEmpty && { annotations: { [annotationKeys.startedEmpty]: 'true' } }),
    },
    spec: {
      clusterIP: 'None',
      // On a dual-stack cluster, members are reachable over IPv4 and IPv6.
      ipFamilyPolicy: 'PreferDualStack',
      publishNotReadyAddresses: true,
      selector: memberPodSelector(cluster),
      ports: [servicePort('client'), servicePort('peer'), servicePort('metrics')],
    },
  };
}

function servicePort(name: keyof typeof ports) {
  return { name, port: ports[name], targetPort: name, protocol: 'TCP' };
}

function serviceMetadata(cluster: EtcdCluster, name: string) {
  const metadata = childMetadata(cluster, name);
  return { ...metadata, labels: { ...cluster.spec.service?.labels, ...metadata.labels } };
}
