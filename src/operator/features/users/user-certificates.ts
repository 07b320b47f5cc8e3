import { certificateBounds } from '../../api/cluster/tls.ts';
import type { Cause } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { EtcdUser } from '../../api/users/etcd-user.ts';
import type { UserCertificates } from '../../core/observed/tls.ts';
import { desiredAccess } from './desired-access.ts';

/**
 * At most this many users get a certificate, because every reconcile pass reads each such user's
 * Secret by name.
 */
const USERS_MAX = 64;
const validSecretName = /^[a-z0-9.-]{1,253}$/;

/**
 * Selects the users that get a client certificate, oldest first: those without a password, if the
 * members ask for certificates and the operator holds the CA's key. Reserved and duplicate
 * user names get none.
 */
export function userCertificatesOf(
  cluster: EtcdCluster,
  declared: readonly EtcdUser[],
): UserCertificates {
  const client = cluster.spec.tls?.client;
  if (client?.source.kind !== 'auto' || !client.clientCertAuth) return { wanted: [], warnings: [] };
  const all = desiredAccess(cluster, [], declared).users.flatMap(({ name, secret, by }) => {
    if (by === undefined || by.metadata.isBeingDeleted || secret !== undefined) return [];
    const secretName = `${cluster.metadata.name}-${by.metadata.name}-certificate`;
    return { secretName, userName: name };
  });
  const { commonNameLengthMax } = certificateBounds;
  const wanted = all
    .filter(
      (one) => validSecretName.test(one.secretName) && one.userName.length <= commonNameLengthMax,
    )
    .slice(0, USERS_MAX);
  const skipped = all.find((one) => !wanted.includes(one));
  if (skipped === undefined) return { wanted, warnings: [] };
  return { wanted, warnings: [whySkipped(skipped.userName)] };
}

function whySkipped(userName: string): string {
  return (
    `user ${userName} gets no client certificate: they are issued for up to ${USERS_MAX} users with ` +
    `a name of at most ${certificateBounds.commonNameLengthMax} characters and a valid Secret name`
  );
}

/**
 * Why a user without a password cannot log in; undefined if it can, or needs no login. `isIssued`
 * says whether the certificate that the operator owes it has reached its connection Secret.
 */
export function loginProblemOf(
  { spec }: EtcdCluster,
  { userName, passwordSecretRef, metadata }: EtcdUser,
  { wanted }: UserCertificates,
  { isRequired, isIssued }: { readonly isRequired: boolean; readonly isIssued: boolean },
): Cause | undefined {
  if (passwordSecretRef !== undefined || metadata.isBeingDeleted) return undefined;
  const client = spec.tls?.client;
  if (client?.clientCertAuth !== true) {
    // The JWT signing key can sign a token for any user.
    const mayHaveToken = spec.etcdOptions.some((option) => option.startsWith('--auth-token=jwt'));
    if (!isRequired || mayHaveToken) return undefined;
    const message =
      `user ${userName} has no password, and the members do not ask for client certificates: ` +
      'set passwordSecretRef, or tls.client.clientCertAuth in the EtcdCluster';
    return { reason: 'NoCredentials', message };
  }
  if (client.source.kind !== 'auto') return undefined;
  if (!wanted.some((one) => one.userName === userName)) {
    const message = `${whySkipped(userName)}. Set passwordSecretRef, or declare a shorter name`;
    return { reason: 'NoCredentials', message };
  }
  const message = "its certificate has not been issued yet: see the EtcdCluster's TLSReady";
  return isIssued ? undefined : { reason: 'Issuing', message };
}
