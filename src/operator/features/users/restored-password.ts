/**
 * A restore can bring back the password of a user that now logs in by certificate. Only a failed
 * login shows that, and the members log every failed login, so each user is tried only once after a
 * restore.
 */
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { EtcdUser } from '../../api/users/etcd-user.ts';
import type { FoundAccess } from '../../core/observed/users.ts';

export function mayHaveOldPassword({ status }: EtcdCluster, user: EtcdUser): boolean {
  const checked = user.status?.clusterID;
  return !user.passwordSecretRef && checked !== undefined && checked !== status?.clusterID;
}

/**
 * The user's `status.clusterID`. It keeps the old ID until the restored user's login has been
 * tried.
 */
export function checkedClusterId(cluster: EtcdCluster, user: EtcdUser, found?: FoundAccess) {
  const isPending =
    mayHaveOldPassword(cluster, user) && found?.hasPassword?.get(user.userName) !== false;
  return (!isPending && cluster.status?.clusterID) || user.status?.clusterID;
}
