import { isReplica, primarySuffix, replicaStatusOf } from '../api/cluster/replica.ts';
import {
  type RestoreSource,
  type RestoreSpec,
  restoreTimeoutSeconds,
  seedOf,
  startEmptyAnnotation,
} from '../api/cluster/restore.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { reconcileLimits } from './limits.ts';
import type { MemberBootstrap } from './member-plan.ts';
import type { Observed } from './observed.ts';

/**
 * Returns the in-place restore that is in progress.
 *
 * A restore is requested while its `replaces` equals the cluster id in the status, so the new id of
 * the restored cluster ends the request for good. The restore is active, and the members stop, once
 * the status also records that a trial restore into temporary space has succeeded
 * (restore/restore-trial.ts).
 */
export function activeRestore(cluster: EtcdCluster): RestoreSpec | undefined {
  const restore = requestedRestore(cluster);
  const { restoring } = cluster.status ?? {};
  if (restore === undefined || restoring?.replaces !== restore.replaces) return undefined;
  // The seed of a replica cluster, which is its first copy of the source cluster's data, keeps the
  // source's revision. So its revision is not bumped.
  if (seedOf(restore)) return restore;
  const { bumpFrom } = restoring.source;
  // The EtcdBackup may have been deleted since; the status remembers its location.
  return 'backupRef' in restore.place
    ? { ...restoring.source, replaces: restore.replaces }
    : { ...restore, ...(bumpFrom !== undefined && { bumpFrom }) };
}

/**
 * Returns the restore that targets this cluster, whether or not its trial has passed. For a
 * replica, which is a live copy of another cluster, it can only be a request to copy that source
 * again (`reseeds`). A replica is never restored from a backup, because the result would take
 * writes.
 */
export function requestedRestore(cluster: EtcdCluster): RestoreSpec | undefined {
  const { spec, status } = cluster;
  const { restore, replica } = spec;
  const replaces = status?.clusterID ?? '';
  const role = replicaStatusOf(cluster)?.role;
  // A `reseeds` value that was set while the cluster was a replica must not discard the writes that
  // came after its promotion.
  const isReseeded =
    replica?.reseeds === replaces + primarySuffix ||
    (replica?.reseeds === replaces && role === 'Replica');
  const seed = isReseeded ? seedSource(cluster, replaces) : undefined;
  if (seed !== undefined) return { ...seed, replaces };
  if (restore?.replaces !== replaces || isReplica(cluster)) return undefined;
  const mayBeReplica = role === undefined && replica !== undefined && !replica.promote;
  return mayBeReplica && !status?.restoring ? undefined : restore;
}

function seedSource({ spec }: EtcdCluster, replaces?: string): RestoreSource | undefined {
  if (spec.replica === undefined) return undefined;
  const isOpen = spec.auth?.enabled !== true && { isOpen: true as const };
  const place = { source: spec.replica.source, ...(replaces && { replaces }), ...isOpen };
  return { place, name: undefined };
}

/** The managed cluster's id in hexadecimal; empty until it has formed. */
export function formedClusterId(cluster: EtcdCluster): string {
  return activeRestore(cluster) === undefined ? (cluster.status?.clusterID ?? '') : '';
}

/** The backup or the source from which an unformed cluster starts; undefined if it starts empty. */
export function bootstrapSource(cluster: EtcdCluster): RestoreSource | undefined {
  const { annotations, uid } = cluster.metadata;
  const source = cluster.spec.bootstrap?.restore;
  const mayBeEmpty = source !== undefined && source.keyPrefix === undefined;
  const isFirstStart = mayBeEmpty && annotations[startEmptyAnnotation] === uid;
  const backup = isFirstStart ? { ...source, allowsEmpty: true as const } : source;
  return activeRestore(cluster) ?? seedSource(cluster) ?? backup;
}

/** Whether the backup is fetched over the network, and not read from a volume or a folder. */
export function isFromBucket(source: RestoreSource | undefined): boolean {
  return source !== undefined && 'place' in source.place && source.place.place.kind !== 'pvc';
}

/** Whether the data comes over the network, so that a trial needs the members' network access. */
export function isRemote(source: RestoreSource | undefined): boolean {
  return isFromBucket(source) || seedOf(source) !== undefined;
}

/** Ids derive from this token and the member names, so each restore needs a new token. */
export function initialClusterToken(cluster: EtcdCluster): string {
  const { uid } = cluster.metadata;
  const replaced = activeRestore(cluster)?.replaces;
  return replaced === undefined ? uid : restoredToken(uid, replaced);
}

/** Whether a member belongs to the restored cluster, even if the restore was withdrawn. */
export function isOfRestoredCluster(
  { metadata, status }: EtcdCluster,
  bootstrap: MemberBootstrap,
): boolean {
  const recorded = status?.clusterID ?? '';
  return recorded !== '' && bootstrap.initialClusterToken === restoredToken(metadata.uid, recorded);
}

export function restoredWorkloads(cluster: EtcdCluster, { workloads }: Observed) {
  return workloads.filter(({ bootstrap }) => isOfRestoredCluster(cluster, bootstrap));
}

function restoredToken(uid: string, replaced: string): string {
  return `${uid}-after-${replaced}`;
}

/**
 * How long a restore may take. Its own timeout counts from the start of its process, so this adds
 * the time for which its pod may wait for a node.
 */
export function restoreLimitMs(source: RestoreSource): number {
  return restoreTimeoutSeconds(source) * 1_000 + reconcileLimits.joinMsMax;
}
