/**
 * Decides whether a passive operator pod (one without the Lease) asks for the Lease, because the
 * acting pod, which holds it, cannot reach the members.
 */

import { conditionIn } from '../api/conditions.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { ObservedStream } from '../core/observed/failover.ts';

/**
 * The status is the acting pod's view of a cluster, and the members' Failover.Observe streams are
 * the passive pod's view.
 */
export type Views = { readonly cluster: EtcdCluster; readonly streams: readonly ObservedStream[] };

/**
 * How long the acting pod must have missed the members: longer than an election or a new connection
 * takes.
 */
const unseenMsMin = 20_000;
const silenceMsMax = 5_000;

/**
 * Whether, in most namespaces, the passive pod reaches members that the acting pod cannot reach.
 * Each namespace has one vote, however many clusters it has, so that one tenant's NetworkPolicy
 * cannot outvote the other tenants.
 */
export function passiveReachesMore(all: readonly Views[], nowMs: number): boolean {
  const available = ({ cluster }: Views) => conditionIn(cluster.status, 'Available');
  const isReachableOnlyHere = (one: Views) =>
    hasUnreachableMembers(one.cluster) &&
    nowMs - Date.parse(available(one)?.lastTransitionTime ?? '') >= unseenMsMin &&
    one.streams.some(
      ({ last }) =>
        last?.leader && nowMs - last.receivedMs + last.millisSinceLeaderHeard < silenceMsMax,
    );
  const serving = all.filter(
    (one) => hasUnreachableMembers(one.cluster) || available(one)?.status === 'True',
  );
  const namespaces = [
    ...Map.groupBy(serving, ({ cluster }) => cluster.metadata.namespace).values(),
  ];
  return most(namespaces, (clusters) => most(clusters, isReachableOnlyHere));
}

export function hasUnreachableMembers({ status }: EtcdCluster): boolean {
  return conditionIn(status, 'Available')?.reason === 'MembersUnreachable';
}

function most<T>(all: readonly T[], holds: (one: T) => boolean): boolean {
  return 2 * all.filter(holds).length > all.length;
}
