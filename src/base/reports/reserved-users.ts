/**
 * The users and roles that etcd-ts keeps for itself in a cluster. One of the roles is not for
 * access: the operator stores a list in its permissions.
 */

export const operatorUser = 'etcd-ts-operator';
/** The role in which the operator lists the users that it manages. */
export const userRecordRole = 'etcd-ts-managed-users';
/**
 * The role in which a replica lists what it knows of the users and roles of the cluster that it
 * copies.
 */
export const sourceRecordRole = 'etcd-ts-source-users';

/**
 * Each entry of the operator's list is a permission, whose key is one of these prefixes followed by
 * a name. A user under `deleted` is deleted with its EtcdUser, and a role under `deletedRole` with
 * its EtcdRole. On a replica, the other declared users (`retained`) and roles (`role`) are listed
 * too, so that they are not overwritten by those of the cluster that it copies.
 */
export const entryPrefixes = {
  deleted: `${userRecordRole}/`,
  deletedRole: `${userRecordRole}:deleted-role/`,
  retained: `${userRecordRole}:retained/`,
  role: `${userRecordRole}:role/`,
} as const;

const revokedPrefix = `${userRecordRole}:revoked-certificates/`;

/**
 * A certificate with this user's name is refused as a login if its validity began before
 * `beforeSeconds`.
 */
export type Revocation = { readonly user: string; readonly beforeSeconds: number };

/** A revocation is one more entry of the operator's list, so every copy of the data has it. */
export function revocationEntry({ user, beforeSeconds }: Revocation): string {
  return `${revokedPrefix}${beforeSeconds}/${user}`;
}

export function maybeRevocation(entry: string): Revocation | undefined {
  if (!entry.startsWith(revokedPrefix)) return undefined;
  const [, seconds, user] =
    /^([1-9]\d{0,10})\/(.+)$/s.exec(entry.slice(revokedPrefix.length)) ?? [];
  return user === undefined ? undefined : { user, beforeSeconds: Number(seconds) };
}

/** The time of each user's last revocation, in seconds. */
export function latestRevocations(all: readonly Revocation[]): ReadonlyMap<string, number> {
  const sorted = all.toSorted((a, b) => a.beforeSeconds - b.beforeSeconds);
  return new Map(sorted.map(({ user, beforeSeconds }) => [user, beforeSeconds]));
}

/** The names that a cluster's EtcdUsers and EtcdRoles declare. */
export type DeclaredNames = {
  readonly users: readonly string[];
  readonly roles: readonly string[];
  /** The revocations in the cluster's status, which the backup may lack. */
  readonly revocations?: readonly Revocation[];
};

/**
 * The environment variable that gives `backup restore` the `DeclaredNames`, as JSON. The operator
 * sets it when it restores an existing EtcdCluster.
 */
export const declaredNamesVariable = 'ETCD_TS_RESTORE_DECLARED';
