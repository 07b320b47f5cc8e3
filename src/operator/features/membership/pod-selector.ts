import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isRemote, requestedRestore } from '../../core/active-restore.ts';
import { clusterSelector, labelKeys } from '../../resources/labels.ts';

/**
 * Selects the members' pods for Services and the disruption budget. The cluster's UID in the
 * selector excludes the pod of a trial restore, which tests a backup and has the cluster's name
 * label too. The UID is added only while a trial may exist, because pods that a tool like Velero
 * has brought back carry an earlier UID until they are adopted.
 */
export function memberPodSelector(cluster: EtcdCluster): Record<string, string> {
  const mayHaveTrial = isRemote(requestedRestore(cluster));
  return {
    ...clusterSelector(cluster),
    ...(mayHaveTrial && { [labelKeys.clusterUid]: cluster.metadata.uid }),
  };
}
