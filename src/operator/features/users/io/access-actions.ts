import { type EtcdErrorName, mentions } from '../../../../proto/errors.ts';
import { Permission_Type } from '../../../../proto/generated/authpb.ts';
import { methods } from '../../../../proto/generated/descriptors.ts';
import type { AccessChange, Permission } from '../../../core/observed/users.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';

const { Auth } = methods;

export type EtcdAccessChange = Exclude<AccessChange, { do: 'make-secret' }>;

/** Errors which mean that the change is already in effect, and so count as success. */
const alreadyDone: readonly EtcdErrorName[] = [
  'RoleAlreadyExist',
  'RoleNotFound',
  'UserNotFound',
  'RoleNotGranted',
  'PermissionNotGranted',
  'AuthNotEnabled',
];

/** Changes that fail if their user or role is missing. */
const needsPresence: ReadonlySet<EtcdAccessChange['do']> = new Set([
  'grant-permission',
  'set-password',
  'grant-role',
]);

/**
 * Makes one change to etcd's users, roles or authentication setting, and throws if etcd refuses.
 * `password` comes from the change's Secret.
 */
export async function changeAccess(
  change: EtcdAccessChange,
  client: MemberCalls,
  password: string | undefined,
): Promise<void> {
  try {
    await carryOut(change, client, password);
  } catch (error) {
    const isDone = mentions(error, ...alreadyDone);
    if (!isDone || needsPresence.has(change.do)) throw error;
  }
}

async function carryOut(
  change: EtcdAccessChange,
  client: MemberCalls,
  password: string | undefined,
): Promise<unknown> {
  switch (change.do) {
    case 'add-role':
      return await client.change(Auth.RoleAdd, { name: change.role });
    case 'delete-role':
      return await client.change(Auth.RoleDelete, { role: change.role });
    case 'grant-permission':
      return await client.change(Auth.RoleGrantPermission, {
        name: change.role,
        perm: { ...rangeOf(change.permission), permType: typeOf(change) },
      });
    case 'revoke-permission':
      return await client.change(Auth.RoleRevokePermission, {
        role: change.role,
        ...rangeOf(change.permission),
      });
    case 'add-user':
      return await addUser(change.user, password, client);
    case 'delete-user':
      return await client.change(Auth.UserDelete, { name: change.user });
    case 'set-password':
      return await setPassword(change.user, password ?? '', client);
    case 'grant-role': {
      const { user, role } = change;
      return await client.change(Auth.UserGrantRole, { user, role });
    }
    case 'revoke-role':
      return await client.change(Auth.UserRevokeRole, { name: change.user, role: change.role });
    case 'enable':
      return await client.change(Auth.AuthEnable, {});
    case 'disable':
      return await client.change(Auth.AuthDisable, {});
  }
}

async function addUser(
  name: string,
  password: string | undefined,
  client: MemberCalls,
): Promise<void> {
  const options = { noPassword: password === undefined };
  try {
    await client.change(Auth.UserAdd, { name, password: password ?? '', options });
  } catch (error) {
    // An earlier attempt may have created the user, perhaps with an older password.
    if (!mentions(error, 'UserAlreadyExist')) throw error;
    if (password !== undefined) await setPassword(name, password, client);
  }
}

async function setPassword(name: string, password: string, client: MemberCalls): Promise<void> {
  await client.change(Auth.UserChangePassword, { name, password });
}

function rangeOf({ key, rangeEnd }: Permission) {
  return { key: Buffer.from(key, 'latin1'), rangeEnd: Buffer.from(rangeEnd, 'latin1') };
}

function typeOf({ permission }: { readonly permission: Permission }): Permission_Type {
  const types = { Read: 'READ', Write: 'WRITE', ReadWrite: 'READWRITE' } as const;
  return Permission_Type[types[permission.access]];
}
