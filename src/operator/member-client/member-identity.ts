import type { EtcdCluster, RestoredStatus } from '../api/etcd-cluster.ts';
import { formedClusterId } from '../core/active-restore.ts';
import { plainUrl } from '../core/member-plan.ts';

/** The identity that a member must show to be accepted as one that this operator runs. */
export type ExpectedMember = {
  readonly peerUrl: string;
  /** The cluster's ID; undefined until the cluster has formed. */
  readonly clusterId: bigint | undefined;
};

/** The identity that the server at a member's address reports. */
export type ReportedIdentity = {
  readonly clusterId: bigint;
  /** The peer URLs of all its members; undefined if it is a learner or requires a login. */
  readonly peerUrls: readonly string[] | undefined;
};

/** A foreign etcd is answering at one of our addresses. */
export class ForeignServerError extends Error {
  override readonly name = 'ForeignServerError';
}

/** Returns why the responder cannot be the expected member, or undefined if it can be. */
export function foreignReason(
  expected: ExpectedMember,
  { clusterId, peerUrls }: ReportedIdentity,
): string | undefined {
  const who = `a foreign etcd (cluster ${clusterId.toString(16)})`;
  if (expected.clusterId !== undefined && expected.clusterId !== clusterId) {
    return `${who} answers at its address; ours is cluster ${expected.clusterId.toString(16)}`;
  }
  // The scheme changes when a cluster switches TLS on or off.
  if (peerUrls === undefined || peerUrls.map(plainUrl).includes(plainUrl(expected.peerUrl)))
    return undefined;
  return `${who} answers at its address; it has no member ${expected.peerUrl}`;
}

/**
 * Throws unless the identity is proven. The cluster id must match if it is known, the member list
 * must contain our peer URL if it is shown, and at least one of the two must be available.
 */
export function verifyIdentity(expected: ExpectedMember, shown: ReportedIdentity): void {
  const reason = foreignReason(expected, shown);
  if (reason !== undefined) throw new ForeignServerError(reason);
  if (expected.clusterId === undefined && shown.peerUrls === undefined) {
    throw new ForeignServerError('the server at its address cannot be verified as ours');
  }
}

/**
 * Returns the cluster id from the status, where it appears in hex once the cluster has formed.
 * Until then a restored cluster uses the id that the restore reported, because it may require a
 * login from the start.
 */
export function expectedClusterId(
  cluster: EtcdCluster,
  restored: RestoredStatus | undefined,
): bigint | undefined {
  const id = formedClusterId(cluster) || (restored?.clusterID ?? '');
  return id === '' ? undefined : BigInt(`0x${id}`);
}
