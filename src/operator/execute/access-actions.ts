import { type EtcdErrorName, mentions } from '../../etcd/errors.ts';
import { Permission_Type } from '../../etcd/proto/generated/authpb.ts';
import {
  decodeAuthDisableResponse,
  decodeAuthEnableResponse,
  decodeAuthRoleAddResponse,
  decodeAuthRoleDeleteResponse,
  decodeAuthRoleGrantPermissionResponse,
  decodeAuthRoleRevokePermissionResponse,
  decodeAuthUserAddResponse,
  decodeAuthUserChangePasswordResponse,
  decodeAuthUserDeleteResponse,
  decodeAuthUserGrantRoleResponse,
  decodeAuthUserRevokeRoleResponse,
  encodeAuthDisableRequest,
  encodeAuthEnableRequest,
  encodeAuthRoleAddRequest,
  encodeAuthRoleDeleteRequest,
  encodeAuthRoleGrantPermissionRequest,
  encodeAuthRoleRevokePermissionRequest,
  encodeAuthUserAddRequest,
  encodeAuthUserChangePasswordRequest,
  encodeAuthUserDeleteRequest,
  encodeAuthUserGrantRoleRequest,
  encodeAuthUserRevokeRoleRequest,
} from '../../etcd/proto/generated/etcdserverpb.ts';
import type { MemberClient } from '../member-client/member-client.ts';
import type { AccessChange, Permission } from '../model/observed-access.ts';

export type EtcdAccessChange = Exclude<AccessChange, { do: 'make-secret' }>;

const service = '/etcdserverpb.Auth';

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
  client: MemberClient,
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
  client: MemberClient,
  password: string | undefined,
): Promise<unknown> {
  switch (change.do) {
    case 'add-role': {
      const request = { name: change.role };
      const [encode, decode] = [encodeAuthRoleAddRequest, decodeAuthRoleAddResponse];
      return await client.change(`${service}/RoleAdd`, encode, decode, request);
    }
    case 'delete-role': {
      const request = { role: change.role };
      const [encode, decode] = [encodeAuthRoleDeleteRequest, decodeAuthRoleDeleteResponse];
      return await client.change(`${service}/RoleDelete`, encode, decode, request);
    }
    case 'grant-permission':
      return await client.change(
        `${service}/RoleGrantPermission`,
        encodeAuthRoleGrantPermissionRequest,
        decodeAuthRoleGrantPermissionResponse,
        { name: change.role, perm: { ...rangeOf(change.permission), permType: typeOf(change) } },
      );
    case 'revoke-permission':
      return await client.change(
        `${service}/RoleRevokePermission`,
        encodeAuthRoleRevokePermissionRequest,
        decodeAuthRoleRevokePermissionResponse,
        { role: change.role, ...rangeOf(change.permission) },
      );
    case 'add-user':
      return await addUser(change.user, password, client);
    case 'delete-user':
      return await deleteUser(change.user, client);
    case 'set-password':
      return await setPassword(change.user, password ?? '', client);
    case 'grant-role': {
      const { user, role } = change;
      const [encode, decode] = [encodeAuthUserGrantRoleRequest, decodeAuthUserGrantRoleResponse];
      return await client.change(`${service}/UserGrantRole`, encode, decode, { user, role });
    }
    case 'revoke-role': {
      const request = { name: change.user, role: change.role };
      const [encode, decode] = [encodeAuthUserRevokeRoleRequest, decodeAuthUserRevokeRoleResponse];
      return await client.change(`${service}/UserRevokeRole`, encode, decode, request);
    }
    case 'enable': {
      const [encode, decode] = [encodeAuthEnableRequest, decodeAuthEnableResponse];
      return await client.change(`${service}/AuthEnable`, encode, decode, {});
    }
    case 'disable': {
      const [encode, decode] = [encodeAuthDisableRequest, decodeAuthDisableResponse];
      return await client.change(`${service}/AuthDisable`, encode, decode, {});
    }
  }
}

async function addUser(
  name: string,
  password: string | undefined,
  client: MemberClient,
): Promise<void> {
  const request = {
    name,
    password: password ?? '',
    options: { noPassword: password === undefined },
  };
  const [encode, decode] = [encodeAuthUserAddRequest, decodeAuthUserAddResponse];
  try {
    await client.change(`${service}/UserAdd`, encode, decode, request);
  } catch (error) {
    // An earlier attempt may have created the user, perhaps with an older password.
    const isThere = mentions(error, 'UserAlreadyExist');
    if (!isThere) throw error;
    if (password !== undefined) await setPassword(name, password, client);
  }
}

async function setPassword(name: string, password: string, client: MemberClient): Promise<void> {
  const encode = encodeAuthUserChangePasswordRequest;
  const decode = decodeAuthUserChangePasswordResponse;
  await client.change(`${service}/UserChangePassword`, encode, decode, { name, password });
}

async function deleteUser(name: string, client: MemberClient): Promise<void> {
  const [encode, decode] = [encodeAuthUserDeleteRequest, decodeAuthUserDeleteResponse];
  await client.change(`${service}/UserDelete`, encode, decode, { name });
}

function rangeOf({ key, rangeEnd }: Permission) {
  return { key: Buffer.from(key, 'latin1'), rangeEnd: Buffer.from(rangeEnd, 'latin1') };
}

function typeOf({ permission }: { readonly permission: Permission }): Permission_Type {
  const types = { Read: 'READ', Write: 'WRITE', ReadWrite: 'READWRITE' } as const;
  return Permission_Type[types[permission.access]];
}
