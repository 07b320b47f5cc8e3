import { rootSecret, rootUser } from '../../api/cluster/users.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { type ObservedAccess, passwordId, requiresAuth } from '../../core/observed/users.ts';
import { reportedRevocations } from './revocations.ts';

/**
 * Records what etcd last said about authentication. Removing `spec.auth` leaves authentication on,
 * and only `status.auth` then names root's Secret. The record ends once etcd says that
 * authentication is off.
 */
export function authStatus(
  cluster: EtcdCluster,
  access: ObservedAccess | undefined,
  isRefused: boolean,
): EtcdClusterStatus['auth'] {
  const { auth } = cluster.spec;
  const isOff = access?.found?.isEnabled === false;
  const before = isOff ? undefined : cluster.status?.auth;
  const enabled = requiresAuth(access, isRefused, before);
  if (!enabled && auth === undefined && before === undefined) return undefined;
  const { name } = rootSecret(cluster);
  const known = hasRootPassword(cluster, access) ? name : before?.rootSecret;
  // A lost status must not hide that the password in root's Secret differs from etcd's. A missing
  // Secret matters only if backups need a password, which they do if the operator does.
  const { kind } = rootPasswordState(cluster, access) ?? {};
  const isWrong = enabled && (kind === 'other' || (kind === 'missing' && access?.hasToken));
  const secret = known ?? (auth?.enabled || isWrong ? name : undefined);
  const revokedCertificates = reportedRevocations(cluster, access?.found);
  return {
    enabled,
    ...(secret && { rootSecret: secret }),
    ...(revokedCertificates.length > 0 && { revokedCertificates }),
  };
}

/** Whether etcd accepts the password in root's Secret; undefined if that cannot be checked now. */
export function hasRootPassword(
  cluster: EtcdCluster,
  access: ObservedAccess | undefined,
): boolean | undefined {
  const state = rootPasswordState(cluster, access);
  if (!access?.found?.isEnabled || state === undefined) return undefined;
  if (state.kind === 'unusable' && state.reason !== 'SecretInvalid') return undefined;
  return state.kind === 'current';
}

export function rootPasswordState(cluster: EtcdCluster, access: ObservedAccess | undefined) {
  return access?.passwords.get(passwordId(rootUser, rootSecret(cluster)));
}
