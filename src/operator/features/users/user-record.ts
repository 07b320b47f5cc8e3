/**
 * Records in etcd which users must go with their EtcdUser. A finalizer cannot reach a backup or the
 * volumes of a deleted cluster, but this record is in every copy of the data that has the user. It
 * is a role that no user has, with one permission for each name, so it takes no key and no revision
 * from applications.
 */
import { userRecordRole as role } from '../../api/cluster/users.ts';
import type { AccessChange, FoundAccess, Permission } from '../../core/observed/users.ts';
import type { DesiredUser } from './desired-access.ts';

const prefix = `${role}/`;

export function recordedUsers(permissions: readonly Permission[] = []): readonly string[] {
  return permissions
    .filter(({ key, rangeEnd }) => key.startsWith(prefix) && rangeEnd === '')
    .map(({ key }) => Buffer.from(key.slice(prefix.length), 'latin1').toString());
}

/** An entry is made before its user and removed after it, so a crash leaves no user unrecorded. */
export class UserRecord {
  readonly #found: FoundAccess;
  readonly #names: ReadonlySet<string>;

  constructor(found: FoundAccess) {
    this.#found = found;
    this.#names = new Set(recordedUsers(found.roles.get(role)));
  }

  /** Brings the entry of a declared user in line with its reclaim policy. */
  changesFor({ name, by }: DesiredUser): readonly AccessChange[] {
    if (by === undefined) return [];
    const isGone = by.metadata.isBeingDeleted && !this.#found.users.has(name);
    if (by.reclaimPolicy === 'Retain' || isGone)
      return this.#names.has(name) ? [this.#removal(name)] : [];
    if (this.#names.has(name) || by.metadata.isBeingDeleted) return [];
    if (!this.#found.roles.has(role)) return [{ do: 'add-role', role }];
    return [{ do: 'grant-permission', role, permission: entryOf(name) }];
  }

  /** Deletes the recorded users that are no longer declared. */
  deletions(wanted: readonly DesiredUser[]): readonly AccessChange[] {
    const declared = new Set(wanted.map(({ name }) => name));
    const left = [...this.#names].filter((name) => !declared.has(name));
    return left.map((user) =>
      this.#found.users.has(user) ? { do: 'delete-user', user } : this.#removal(user),
    );
  }

  #removal(name: string): AccessChange {
    if (this.#names.size === 1) return { do: 'delete-role', role };
    return { do: 'revoke-permission', role, permission: entryOf(name) };
  }
}

function entryOf(name: string): Permission {
  return { key: Buffer.from(prefix + name).toString('latin1'), rangeEnd: '', access: 'Read' };
}
