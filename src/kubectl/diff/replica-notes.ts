/**
 * The notes that `kubectl etcd diff` prints for edits of `spec.replica` that have no effect, or
 * less effect than they seem to ask for. For example, new endpoints do not make a replica copy
 * another cluster.
 */

import { isDeepStrictEqual } from 'node:util';
import { isReplica, replicaStatusOf } from '../../operator/api/cluster/replica.ts';
import { seedOf } from '../../operator/api/cluster/restore.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import { requestedRestore } from '../../operator/core/active-restore.ts';

/** `before` and `after` both have the present status. */
export function replicaNotes(before: EtcdCluster, after: EtcdCluster): readonly string[] {
  const [old, next] = [before.spec.replica, after.spec.replica];
  const { role, sourceClusterID } = replicaStatusOf(after) ?? {};
  if (isDeepStrictEqual(old, next) || seedOf(requestedRestore(after))) return [];
  const id = after.status?.clusterID;
  const isMoved = next && !isDeepStrictEqual(old?.source.endpoints, next.source.endpoints);
  const why =
    next?.reseeds === id ? 'this cluster is not a replica' : 'it does not name this cluster';
  return [
    role === 'Promoted' && 'the cluster stays promoted, and copies nothing from a source',
    next?.reseeds !== undefined &&
      next.reseeds !== old?.reseeds &&
      `spec.replica.reseeds has no effect, because ${why}`,
    isMoved &&
      isReplica(after) &&
      `the follower copies nothing from these endpoints unless they are those of cluster ${sourceClusterID}`,
  ].filter((text) => typeof text === 'string');
}
