/**
 * Records in etcd which users and roles must be deleted with their EtcdUser or EtcdRole. A
 * finalizer cannot reach a backup or a deleted cluster's volumes, but this record is in every copy
 * of the data.
 *
 * The record is a role that no user has, with one permission for each name, so it takes no key and
 * no revision from applications. A replica cluster records every name that it declares, and the
 * users and roles with those names are not copied from its source cluster.
 */
import { entryPrefixes, maybeRevocation } from '../../../base/reports/reserved-users.ts';
import { isReplica, replicaStatusOf } from '../../api/cluster/replica.ts';
import { userRecordRole as role } from '../../api/cluster/users.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { AccessChange, FoundAccess, Permission } from '../../core/observed/users.ts';
import type { DesiredAccess, DesiredRole, DesiredUser } from './desired-access.ts';

const { deleted: prefix } = entryPrefixes;

export function recordedUsers(permissions: readonly Permission[] = []): readonly string[] {
  return entriesIn(permissions)
    .filter((entry) => entry.startsWith(prefix))
    .map((entry) => entry.slice(prefix.length));
}

/** Such as `user app`. */
export function describeEntry(permission: Permission): string {
  const entry = entryOf(permission);
  const revocation = maybeRevocation(entry);
  if (revocation) return `a revocation of the certificates of user ${revocation.user}`;
  const isRole = [entryPrefixes.role, entryPrefixes.deletedRole].some((one) =>
    entry.startsWith(one),
  );
  const kind = isRole ? 'role' : 'user';
  return `${kind} ${entry.slice(entry.indexOf('/') + 1)}`;
}

function entriesIn(permissions: readonly Permission[] = []): readonly string[] {
  return permissions
    .map(entryOf)
    .filter((entry) => Object.values(entryPrefixes).some((one) => entry.startsWith(one)));
}

/**
 * An entry is added before its user and removed after its user, so a crash leaves no user
 * unrecorded.
 */
export class UserRecord {
  readonly #found: FoundAccess;
  readonly #entries: ReadonlySet<string>;

  constructor(found: FoundAccess) {
    this.#found = found;
    this.#entries = new Set(entriesIn(found.roles.get(role)));
  }

  /** Brings the entry of a declared user in line with its reclaim policy. */
  changesFor({ name, by }: DesiredUser): readonly AccessChange[] {
    if (by === undefined) return [];
    const entry = prefix + name;
    const isGone = by.metadata.isBeingDeleted && !this.#found.users.has(name);
    if (by.reclaimPolicy === 'Retain')
      return this.#entries.has(entry) ? [this.#removal(entry)] : [];
    if (isGone) return this.#entries.has(entry) ? [lastChangeOf(name)] : [];
    return this.#entries.has(entry) || by.metadata.isBeingDeleted ? [] : [this.#addition(entry)];
  }

  /** The entry that the finalizer of an EtcdRole waits for. */
  removalFor({ name, by }: DesiredRole): readonly AccessChange[] {
    const entry = entryPrefixes.deletedRole + name;
    return by.metadata.isBeingDeleted && this.#entries.has(entry) ? [this.#removal(entry)] : [];
  }

  /**
   * Adds the missing entries, and removes the leftover entries, of roles and of a replica's other
   * names. A leftover role itself stays in etcd: if its EtcdRole is only applied late, users that
   * were made by hand would lose the role for good. Only a restore in place leaves the role out.
   */
  otherChanges(cluster: EtcdCluster, { users, roles }: DesiredAccess) {
    const isUnknown = cluster.spec.replica !== undefined && !replicaStatusOf(cluster);
    const retained = users.filter(({ by }) => by?.reclaimPolicy === 'Retain');
    const declared = [
      ...retained.map(({ name }) => entryPrefixes.retained + name),
      ...roles.map(({ name }) => entryPrefixes.role + name),
    ];
    const owned = roles
      .filter(({ by }) => by.reclaimPolicy === 'Delete' && !by.metadata.isBeingDeleted)
      .map(({ name }) => entryPrefixes.deletedRole + name);
    const wanted = new Set([...owned, ...(isReplica(cluster) || isUnknown ? declared : [])]);
    const lacking = [...wanted].filter((entry) => !this.#entries.has(entry));
    const left = [...this.#entries].filter((one) => !one.startsWith(prefix) && !wanted.has(one));
    return {
      additions: lacking.map((entry) => this.#addition(entry)),
      removals: left.map((entry) => this.#removal(entry)),
    };
  }

  /** Deletes the recorded users that are no longer declared. */
  deletions(wanted: readonly DesiredUser[]): readonly AccessChange[] {
    const declared = new Set(wanted.map(({ name }) => name));
    const left = recordedUsers(this.#found.roles.get(role)).filter((name) => !declared.has(name));
    return left.map((user) => {
      const deletion = { do: 'delete-user', user, endsCertificatesOf: user } as const;
      return {
        ...(this.#found.users.has(user) ? deletion : lastChangeOf(user)),
        isUndeclared: true,
      };
    });
  }

  #addition(entry: string): AccessChange {
    if (!this.#found.roles.has(role)) return { do: 'add-role', role };
    return { do: 'grant-permission', role, permission: permissionOf(entry) };
  }

  #removal(entry: string): AccessChange {
    if (this.#found.roles.get(role)?.length === 1) return { do: 'delete-role', role };
    return { do: 'revoke-permission', role, permission: permissionOf(entry) };
  }
}

/**
 * Removes a user's entry. The user may have been deleted by hand or lost in a restore, so its
 * certificates are revoked here at the latest.
 */
function lastChangeOf(user: string): AccessChange {
  const permission = permissionOf(prefix + user);
  return { do: 'revoke-permission', role, permission, endsCertificatesOf: user };
}

/** The entry that a permission stands for; '' if the permission is no entry. */
export function entryOf({ key, rangeEnd }: Permission): string {
  return rangeEnd === '' ? Buffer.from(key, 'latin1').toString() : '';
}

export function permissionOf(entry: string): Permission {
  return { key: Buffer.from(entry).toString('latin1'), rangeEnd: '', access: 'Read' };
}
