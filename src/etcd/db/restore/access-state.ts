/**
 * The users, the roles and whether authentication is enabled, at one moment and outside any store.
 */
import { emptyBytes, latin1Text, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { decodeRole, decodeUser, type Role, type User } from '../../../proto/generated/authpb.ts';
import { rootName } from '../../state/auth/auth-info.ts';
import {
  deleteRole,
  deleteUser,
  readAuth,
  readRoles,
  readUsers,
  writeEnabled,
  writeRevision,
  writeRole,
  writeUser,
} from '../../state/auth/auth-record.ts';
import type { ReadTxn, WriteTxn } from '../../storage/backend/backend.ts';
import type { BboltFile } from '../../storage/snap/bbolt-reader.ts';

/** Identifies one state of the users and roles, as long as the cluster has not been restored. */
export type AccessVersion = { readonly authRevision: number; readonly isEnabled: boolean };

export type AccessUser = {
  readonly name: Uint8Array;
  readonly roles: readonly string[];
  /**
   * The password hash, and whether the user may have a password. Undefined if the source did not
   * report them.
   */
  readonly login: Pick<User, 'password' | 'options'> | undefined;
};

export type AccessState = AccessVersion & {
  readonly users: readonly AccessUser[];
  readonly roles: readonly Role[];
};

/** Positive if `a` is later. Enabling authentication is the one change without a new revision. */
export function compareVersions(a: AccessVersion, b: AccessVersion): number {
  return a.authRevision - b.authRevision || Number(a.isEnabled) - Number(b.isEnabled);
}

/** Whether the cluster has never had a user or a role. */
export function isUntouched({ authRevision, isEnabled }: AccessVersion): boolean {
  return authRevision <= 1 && !isEnabled;
}

/** Authentication is on, and root has no password yet. */
export function onlyRoot(authRevision: number): AccessState {
  const name = utf8Bytes(rootName);
  const users = [{ name, roles: [rootName], login: undefined }];
  return { authRevision, isEnabled: true, users, roles: [{ name, keyPermission: [] }] };
}

export function accessUserOf({ name, roles, password, options }: User): AccessUser {
  return { name, roles, login: { password, options } };
}

export function accessInSnapshot(file: Pick<BboltFile, 'entries'>): AccessState {
  const entries = (bucket: string) =>
    Array.from(file.entries(bucket), ([key, value]) => {
      return [latin1Text(key), Uint8Array.from(value)] as const;
    });
  const auth = new Map(entries('auth'));
  const { enabled, revision } = readAuth({ get: (_, key) => auth.get(latin1Text(key)) });
  return {
    authRevision: Math.max(revision, 1),
    isEnabled: enabled,
    users: entries('authUsers').map(([, value]) => accessUserOf(decodeUser(value))),
    roles: entries('authRoles').map(([, value]) => decodeRole(value)),
  };
}

export function accessInStore(txn: ReadTxn): AccessState {
  const { enabled: isEnabled, revision } = readAuth(txn);
  const users = readUsers(txn).map(accessUserOf);
  return { authRevision: Math.max(revision, 1), isEnabled, users, roles: readRoles(txn) };
}

/**
 * Gives each user of `state` that lacks a login the login that it had in `before`. Apply this to
 * all known states in order, so that a deleted user's password does not pass to a new user with the
 * same name.
 */
export function withLoginsOf(before: AccessState, state: AccessState): AccessState {
  const logins = new Map(before.users.map(({ name, login }) => [latin1Text(name), login]));
  const users = state.users.map((user) => {
    return { ...user, login: user.login ?? logins.get(latin1Text(user.name)) };
  });
  return { ...state, users };
}

/** No password matches an empty hash, and `user passwd` can set one. */
const noLogin = { password: emptyBytes, options: { noPassword: false } };

/**
 * Replaces the store's users and roles, if `state` is given. The auth revision grows by `bump`, as
 * the keys' revision does, so that the JSON web tokens of the former cluster become stale.
 */
export function restoreAccess(txn: WriteTxn, state: AccessState | undefined, bump: number): void {
  if (state !== undefined) {
    for (const { name } of readUsers(txn)) deleteUser(txn, utf8Text(name));
    for (const { name } of readRoles(txn)) deleteRole(txn, utf8Text(name));
    for (const { name, roles, login } of state.users) {
      writeUser(txn, { name, roles, ...(login ?? noLogin) });
    }
    for (const role of state.roles) writeRole(txn, role);
    writeEnabled(txn, state.isEnabled);
    writeRevision(txn, state.authRevision);
  }
  const { revision } = readAuth(txn);
  if (revision > 1 && bump > 0) writeRevision(txn, revision + bump);
}
