import type { KubernetesObject } from '@kubernetes/client-node';
import { isReplica } from '../api/cluster/replica.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { type ApiVerbs, ignoring } from '../kubernetes-client/kubernetes-client.ts';
import { replacingPatch } from '../kubernetes-client/replacing-patch.ts';
import { resources } from '../kubernetes-client/resources.ts';
import { contentHash } from '../resources/content-hash.ts';

export type StoredStatus = KubernetesObject & { readonly status?: unknown };
export type StatusClient = ApiVerbs<'mergePatch'>;

/** The minimum interval between status writes that only update revisions and sizes. */
export const STATS_INTERVAL_MS = 10_000;
/**
 * The same interval for a replica cluster, which is reconciled all the time and whose lag figures
 * keep changing.
 */
const REPLICA_INTERVAL_MS = 60_000;

/**
 * Whether to write the status: immediately for a meaningful change, occasionally if only figures
 * changed. Otherwise a busy cluster would write in every reconcile pass and wake every watcher. Log
 * indexes alone never cause a write, because the operator's own reads of users advance them.
 */
export function isWorthWriting(
  stored: EtcdClusterStatus | undefined,
  next: EtcdClusterStatus,
  sinceLastWriteMs: number,
): boolean {
  if (stored === undefined) return true;
  const intervalMs = isReplica({ status: next }) ? REPLICA_INTERVAL_MS : STATS_INTERVAL_MS;
  const figures = sinceLastWriteMs < intervalMs && {
    revision: 0,
    dbSize: 0,
    dbSizeInUse: 0,
  };
  const ignored = { raftIndex: 0, raftAppliedIndex: 0, ...figures };
  const hashOf = (status: EtcdClusterStatus): string =>
    contentHash({
      ...status,
      // This field changes with the members' revisions.
      highestRevision: 0,
      ...(figures && status.replica && { replica: { ...status.replica, ...replicaFigures } }),
      ...(figures && status.quotas && { quotas: { ...status.quotas, prefixes: [] } }),
      members: status.members.map((one) => ({ ...one, ...pagesOf(one), ...ignored })),
    });
  return hashOf(stored) !== hashOf(next);
}

const replicaFigures = {
  revision: 0,
  sourceRevision: 0,
  lagSeconds: 0,
  verifiedRevision: 0,
  verifiedTime: '',
};

/**
 * Sizes are compared in pages, because they include the few bytes that a member has yet to write,
 * such as after a login.
 */
function pagesOf({ dbSize, dbSizeInUse }: EtcdClusterStatus['members'][number]) {
  return { dbSize: Math.floor(dbSize / 4_096), dbSizeInUse: Math.floor(dbSizeInUse / 4_096) };
}

/**
 * Replaces the stored status, but only on the object it was computed for: a recreated cluster of
 * the same name must not inherit it. For status patches of custom resources the API server ignores
 * the UID, so the resourceVersion is the precondition. `known` is the newest known state of the
 * cluster with this UID.
 *
 * Resolves to the stored object, or undefined if the cluster was deleted or changed meanwhile.
 */
export async function writeStatus(
  client: StatusClient,
  cluster: EtcdCluster,
  known: StoredStatus,
  status: EtcdClusterStatus,
): Promise<StoredStatus | undefined> {
  const { namespace, name, uid } = cluster.metadata;
  const resourceVersion = known.metadata?.resourceVersion ?? '';
  const patch = {
    metadata: { uid, resourceVersion },
    status: replacingPatch(known.status, status),
  };
  const write = client.mergePatch(resources.etcdCluster, { namespace, name }, patch, 'status');
  return await write.catch(ignoring(404, 409));
}
