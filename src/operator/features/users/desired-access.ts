import { sourceRecordRole } from '../../../base/reports/reserved-users.ts';
import {
  operatorUser,
  rootRole,
  rootSecret,
  rootUser,
  userRecordRole,
} from '../../api/cluster/users.ts';
import type { Cause } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { accessFinalizer } from '../../api/users/declared-access.ts';
import type { EtcdRole } from '../../api/users/etcd-role.ts';
import type { EtcdUser } from '../../api/users/etcd-user.ts';
import type { Permission, SecretSource } from '../../core/observed/users.ts';
import type { Declared } from './parse-declared.ts';
import { permissionOf } from './permissions.ts';
import { mayHaveOldPassword } from './restored-password.ts';

export type DesiredRole = {
  readonly name: string;
  readonly permissions: readonly Permission[];
  readonly by: EtcdRole;
};

export type DesiredUser = {
  readonly name: string;
  readonly roles: readonly string[];
  readonly secret: SecretSource | undefined;
  readonly mayHaveOldPassword?: boolean;
  /**
   * The EtcdUser that declares the user. Undefined for root and the operator's own user, for which
   * only the essentials are reconciled.
   */
  readonly by: EtcdUser | undefined;
};

export type DesiredAccess = {
  readonly roles: readonly DesiredRole[];
  /** The built-in users come first, because reconciling the others depends on them. */
  readonly users: readonly DesiredUser[];
  /** The reason why an object is ignored, by UID. */
  readonly idle: ReadonlyMap<string, Cause>;
};

/**
 * The users and roles that etcd should have. If two objects declare the same name, the older wins.
 */
export function desiredAccess(
  cluster: EtcdCluster,
  roles: readonly EtcdRole[],
  users: readonly EtcdUser[],
): DesiredAccess {
  const idle = new Map<string, Cause>();
  const isFree = ({ metadata }: Declared, name: string, reserved: string[], owner: string) => {
    if (!reserved.includes(name)) return true;
    const message = `${name} belongs to ${owner}: choose another name`;
    idle.set(metadata.uid, { reason: 'NameReserved', message });
    return false;
  };
  const countingRoles = chosen(roles, ({ roleName }) => roleName, idle).filter(
    (role) =>
      isFree(role, role.roleName, [rootRole], 'etcd') &&
      isFree(role, role.roleName, [userRecordRole, sourceRecordRole], 'the operator'),
  );
  const countingUsers = chosen(users, ({ userName }) => userName, idle).filter((user) =>
    isFree(user, user.userName, [rootUser, operatorUser], `EtcdCluster ${cluster.metadata.name}`),
  );
  return {
    roles: countingRoles.map((by) => ({
      name: by.roleName,
      permissions: by.permissions.map(permissionOf),
      by,
    })),
    users: [
      ...ownUsers(cluster),
      ...countingUsers.map((by) => ({
        name: by.userName,
        roles: by.roles,
        secret: passwordSourceOf(by),
        mayHaveOldPassword: mayHaveOldPassword(cluster, by),
        by,
      })),
    ],
    idle,
  };
}

/**
 * A generated password is deleted with its EtcdUser, so that a later user of the same name does not
 * inherit it. With `Retain` the user stays, and so does the password.
 */
function passwordSourceOf(user: EtcdUser): SecretSource | undefined {
  if (user.passwordSecretRef === undefined) return undefined;
  const { generate, ...secret } = user.passwordSecretRef;
  if (generate !== true) return { ...secret, isOurs: false };
  const { name, uid } = user.metadata;
  const generated = user.reclaimPolicy === 'Retain' ? {} : { owner: { name, uid } };
  return { ...secret, isOurs: true, generated };
}

/** The operator's own user, and root for administrators. */
function ownUsers(cluster: EtcdCluster): readonly DesiredUser[] {
  if (cluster.spec.auth?.enabled !== true) return [];
  const secret = operatorSecret(cluster);
  return [{ name: operatorUser, roles: [rootRole], secret, by: undefined }, rootOf(cluster)];
}

function rootOf(cluster: EtcdCluster): DesiredUser {
  return { name: rootUser, roles: [rootRole], secret: rootSecret(cluster), by: undefined };
}

/** The users to check in etcd. Backups log in as root, even if the spec does not manage root. */
export function withRoot(
  cluster: EtcdCluster,
  users: readonly DesiredUser[],
): readonly DesiredUser[] {
  return users.some(({ name }) => name === rootUser) ? users : [rootOf(cluster), ...users];
}

export function operatorSecret({ metadata }: EtcdCluster): SecretSource {
  return { name: `${metadata.name}-operator-user`, key: 'password', isOurs: true };
}

/**
 * Whether an object that is being deleted yields its name to another object. A certificate must end
 * with its EtcdUser, so such a user is deleted in etcd before another EtcdUser gets the name.
 */
function givesWay(one: Declared): boolean {
  const { isBeingDeleted, finalizers } = one.metadata;
  const hasCertificate = one.kind === 'EtcdUser' && one.passwordSecretRef === undefined;
  const endsItsUser = one.reclaimPolicy === 'Delete' && finalizers.includes(accessFinalizer);
  return isBeingDeleted && !(hasCertificate && endsItsUser);
}

/**
 * Chooses one object for each name. As a rule, an object that is being deleted yields to an object
 * that stays.
 */
function chosen<T extends Declared>(
  objects: readonly T[],
  nameOf: (object: T) => string,
  idle: Map<string, Cause>,
): readonly T[] {
  const rank = (one: T): string =>
    `${Number(givesWay(one))} ${one.metadata.createdAt} ${one.metadata.name}`;
  const sorted = [...objects].sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
  const first = new Map<string, T>();
  for (const object of sorted) {
    const before = first.get(nameOf(object));
    if (before === undefined) first.set(nameOf(object), object);
    else {
      const message = `${before.kind} ${before.metadata.name} declares ${nameOf(object)} already`;
      idle.set(object.metadata.uid, { reason: 'NameTaken', message });
    }
  }
  return [...first.values()];
}
