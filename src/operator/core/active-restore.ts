import type { RestoreSource, RestoreSpec } from '../api/cluster/restore.ts';
import { restoreTimeoutSeconds, startEmptyAnnotation } from '../api/cluster/restore.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { reconcileLimits } from './limits.ts';
import type { MemberBootstrap } from './member-plan.ts';

/**
 * Returns the in-place restore that is in progress. A restore is requested while the status has the
 * cluster id that it names; the restored cluster's new id ends it permanently. It is active, and
 * the members stop, once the status also records a passed trial (restore/restore-trial.ts).
 */
export function activeRestore(cluster: EtcdCluster): RestoreSpec | undefined {
  const restore = requestedRestore(cluster);
  const { restoring } = cluster.status ?? {};
  if (restore === undefined || restoring?.replaces !== restore.replaces) return undefined;
  const { bumpFrom } = restoring.source;
  // The EtcdBackup may have been deleted since; the status remembers its location.
  return 'backupRef' in restore.place
    ? { ...restoring.source, ...{ replaces: restore.replaces } }
    : { ...restore, ...(bumpFrom !== undefined && { bumpFrom }) };
}

/** Returns the restore that targets this cluster, whether or not its trial has passed. */
export function requestedRestore({ spec, status }: EtcdCluster): RestoreSpec | undefined {
  const { restore } = spec;
  return restore !== undefined && restore.replaces === status?.clusterID ? restore : undefined;
}

/** The managed cluster's id in hexadecimal; empty until it has formed. */
export function formedClusterId(cluster: EtcdCluster): string {
  return activeRestore(cluster) === undefined ? (cluster.status?.clusterID ?? '') : '';
}

/** The backup from which an unformed cluster starts; undefined if it starts empty. */
export function bootstrapSource(cluster: EtcdCluster): RestoreSource | undefined {
  const { annotations, uid } = cluster.metadata;
  const source = cluster.spec.bootstrap?.restore;
  const isFirstStart = source !== undefined && annotations[startEmptyAnnotation] === uid;
  return activeRestore(cluster) ?? (isFirstStart ? { ...source, allowsEmpty: true } : source);
}

/** Whether the backup is fetched over the network, and not read from a volume or a folder. */
export function isFromBucket(source: RestoreSource | undefined): boolean {
  return source !== undefined && 'place' in source.place && source.place.place.kind !== 'pvc';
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

function restoredToken(uid: string, replaced: string): string {
  return `${uid}-after-${replaced}`;
}

/** The restore's own timeout counts from the start of its process, which may wait for a node. */
export function restoreLimitMs(source: RestoreSource): number {
  return restoreTimeoutSeconds(source) * 1_000 + reconcileLimits.joinMsMax;
}
