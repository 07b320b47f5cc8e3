/** The model's users and roles: how they change, and how a member stores and tells them. */
import { emptyBytes, utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { CallError } from '../../../src/client/call-error.ts';
import {
  type AccessState,
  type AccessUser,
  accessInSnapshot,
  restoreAccess,
} from '../../../src/etcd/db/restore/access-state.ts';
import { Code, etcdMessage } from '../../../src/proto/errors.ts';
import { encodeRole, encodeUser } from '../../../src/proto/generated/authpb.ts';
import type { MemoryBackend } from '../../support/storage/memory-backend.ts';
import type { World } from '../event-queue.ts';

export type Users = AccessState;

export const noUsers: Users = { authRevision: 1, isEnabled: false, users: [], roles: [] };

/** One random change. A password is `unique`, and its hash is the password itself. */
export function changedUsers(world: World, before: Users, unique: number): Users {
  const next = { ...before, authRevision: before.authRevision + 1 };
  const dice = world.below(10);
  if (dice === 0)
    return before.isEnabled ? { ...next, isEnabled: false } : { ...before, isEnabled: true };
  if (dice < 3) {
    const permission = { permType: 0, key: utf8Bytes(`k${unique}`), rangeEnd: emptyBytes };
    return { ...next, roles: [{ name: utf8Bytes('r'), keyPermission: [permission] }] };
  }
  const name = world.pick(['ann', 'bob', 'cat']);
  const user = userIn(before, name);
  const login = { password: utf8Bytes(`p${unique}`), options: { noPassword: false } };
  const changed =
    user === undefined
      ? [{ name: utf8Bytes(name), roles: [], login }]
      : world.pick([
          [],
          [],
          [{ ...user, login }],
          [{ ...user, roles: user.roles[0] ? [] : ['r'] }],
        ]);
  const users = [...before.users.filter((one) => one !== user), ...changed];
  return { ...next, users: users.toSorted((a, b) => Buffer.compare(a.name, b.name)) };
}

export function userIn({ users }: Users, name: string): AccessUser | undefined {
  return users.find((one) => utf8Text(one.name) === name);
}

export function passwordOf(user: AccessUser | undefined): string {
  return utf8Text(user?.login?.password ?? emptyBytes);
}

/** Everything but the passwords. */
export function rightsText({ authRevision, isEnabled, users, roles }: Users): string {
  return [
    `${authRevision} ${isEnabled ? 'on' : 'off'}`,
    ...users.map((one) => `${utf8Text(one.name)}:${one.roles.join()}`),
    ...roles.flatMap((one) => one.keyPermission.map(({ key }) => utf8Text(key))),
  ].join(' ');
}

export function authBucketsOf({ authRevision, isEnabled, users, roles }: Users) {
  const revision = Buffer.alloc(8);
  revision.writeBigUInt64BE(BigInt(authRevision));
  return {
    auth: [
      [utf8Bytes('authEnabled'), Uint8Array.of(Number(isEnabled))] as const,
      [utf8Bytes('authRevision'), revision] as const,
    ],
    authRoles: roles.map((role) => [role.name, encodeRole(role)] as const),
    authUsers: users.map((user) => [user.name, encodeUser({ ...user, ...user.login })] as const),
  };
}

export function restoredUsers(backend: MemoryBackend, state: Users | undefined, bump: number) {
  backend.write((txn) => restoreAccess(txn, state, bump));
  return backend.read((txn) =>
    accessInSnapshot({ entries: (name) => txn.range(name as 'auth', emptyBytes, undefined) }),
  );
}

export function authAnswer(
  state: Users,
  method: string,
  request: { name?: string; statusOnly?: boolean },
): object {
  const { users, roles } = state;
  const status = { enabled: state.isEnabled, authRevision: state.authRevision };
  switch (method) {
    case 'Access':
      if (request.statusOnly) return status;
      return { ...status, roles, users: users.map((one) => ({ ...one, ...one.login })) };
    case 'UserList':
      return { users: users.map(({ name }) => utf8Text(name)) };
    case 'UserGet': {
      const user = userIn(state, request.name ?? '');
      if (user) return { roles: user.roles };
      throw new CallError(Code.failedPrecondition, etcdMessage('UserNotFound'));
    }
    case 'RoleList':
      return { roles: roles.map(({ name }) => utf8Text(name)) };
    case 'RoleGet':
      return { perm: roles[0]?.keyPermission ?? [] };
    default:
      return status;
  }
}
