/**
 * A user's certificates are revoked when the user is deleted. Before the operator deletes a user,
 * it records the name and the time in a list in etcd (user-record.ts). Members then refuse older
 * certificates with that name. The status repeats the last records, because a restore from an older
 * backup loses them.
 */

import {
  latestRevocations,
  maybeRevocation,
  type Revocation,
  revocationEntry,
  userRecordRole as role,
} from '../../../base/reports/reserved-users.ts';
import { revocationsInStatus } from '../../api/cluster/users.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { AccessChange, FoundAccess } from '../../core/observed/users.ts';
import type { DesiredUser } from './desired-access.ts';
import { entryOf, permissionOf } from './user-record.ts';

/** The status repeats this many revocations. */
const REPORTED_MAX = 64;
/**
 * The list is a single record in etcd. Past this many names, the oldest names that no declared user
 * has are dropped.
 */
const RECORDED_MAX = 2_000;

type RoleChange = Extract<AccessChange, { role: string }>;

/** The time of each user's last revocation, in seconds, the oldest first. */
export function revocationsOf(
  cluster: EtcdCluster,
  found: FoundAccess | undefined,
): ReadonlyMap<string, number> {
  const latest = latestRevocations([...recordedIn(found), ...revocationsInStatus(cluster)]);
  return new Map([...latest].sort(([a, aTime], [b, bTime]) => aTime - bTime || (a < b ? -1 : 1)));
}

export function reportedRevocations(cluster: EtcdCluster, found: FoundAccess | undefined) {
  return [...revocationsOf(cluster, found)]
    .slice(-REPORTED_MAX)
    .map(([user, seconds]) => ({ user, before: isoSeconds(seconds * 1_000) }));
}

/**
 * The revocation that must precede a change. A cluster that is recreated from its backups deletes
 * the users that are not declared, although their EtcdUsers may only be late, as in a later sync
 * wave of Argo CD. Their certificates must work again then, so a cluster revokes no undeclared
 * user's certificates on its first day.
 */
export function revocationBefore(
  { endsCertificatesOf: user, isUndeclared }: AccessChange,
  { metadata }: EtcdCluster,
  found: FoundAccess | undefined,
  nowMs: number,
): readonly RoleChange[] {
  const isNew = nowMs - Date.parse(metadata.createdAt ?? '') < 86_400_000;
  if (user === undefined || (isUndeclared && isNew)) return [];
  return recording({ user, beforeSeconds: Math.floor(nowMs / 1_000) }, found);
}

function recording(revocation: Revocation, found?: FoundAccess): readonly RoleChange[] {
  const permission = permissionOf(revocationEntry(revocation));
  const grant = { do: 'grant-permission', role, permission } as const;
  return found?.roles.has(role) ? [grant] : [{ do: 'add-role', role }, grant];
}

/**
 * Adds the records that etcd has lost, and removes those that a later record or the limit has made
 * unnecessary.
 */
export function revocationChanges(
  cluster: EtcdCluster,
  found: FoundAccess,
  declared: readonly DesiredUser[],
) {
  const latest = revocationsOf(cluster, found);
  const names = new Set(declared.map(({ name }) => name));
  const dropped = new Set([...latest.keys()].slice(0, -RECORDED_MAX));
  const recorded = recordedIn(found);
  const present = latestRevocations(recorded);
  const lost = [...latest].filter(([user, seconds]) => present.get(user) !== seconds);
  const needless = recorded.filter(
    ({ user, beforeSeconds }) =>
      present.get(user) !== beforeSeconds || (dropped.has(user) && !names.has(user)),
  );
  return {
    additions: lost.flatMap(([user, beforeSeconds]) => recording({ user, beforeSeconds }, found)),
    removals: needless.map((one): AccessChange => {
      return { do: 'revoke-permission', role, permission: permissionOf(revocationEntry(one)) };
    }),
  };
}

function recordedIn(found: FoundAccess | undefined): readonly Revocation[] {
  return (found?.roles.get(role) ?? []).flatMap((one) => maybeRevocation(entryOf(one)) ?? []);
}
