import type { V1PodDisruptionBudget } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isInMemory, quorumOf } from '../../core/state.ts';
import { childMetadata } from '../../resources/labels.ts';
import { memberPodSelector } from './pod-selector.ts';

/**
 * Evictions (by a node drain or an autoscaler) must leave a quorum of `voters`. Only ready pods
 * count, and learners are never ready, so the selector may be the whole cluster. With `all`, no
 * running member is evicted, because Kubernetes counts every StatefulSet, including those of a
 * joining member and of a removed member.
 */
export function disruptionBudget(
  cluster: EtcdCluster,
  voters: number | 'all',
): V1PodDisruptionBudget {
  const minAvailable = voters === 'all' ? '100%' : readyMin(cluster, voters);
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: childMetadata(cluster, cluster.metadata.name),
    spec: {
      minAvailable,
      // Kubernetes never considers a budget of zero healthy, and so would never evict an unready
      // pod.
      unhealthyPodEvictionPolicy: minAvailable === 0 ? 'AlwaysAllow' : 'IfHealthyBudget',
      selector: { matchLabels: memberPodSelector(cluster) },
    },
  };
}

/**
 * With one or two voters any eviction breaks the quorum, but forbidding it would block drains
 * forever. One eviction at a time is allowed, because the member returns with its volume. Two
 * in-memory members are the exception: the survivor could never regain a quorum.
 */
function readyMin(cluster: EtcdCluster, voters: number): number {
  const comesBack = !isInMemory(cluster);
  if (voters <= 1 || (voters === 2 && comesBack)) return voters - 1;
  return quorumOf(voters);
}
