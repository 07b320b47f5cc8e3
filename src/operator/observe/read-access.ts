import { mentions } from '../../etcd/errors.ts';
import { Permission_Type } from '../../etcd/proto/generated/authpb.ts';
import {
  decodeAuthRoleGetResponse,
  decodeAuthStatusResponse,
  decodeAuthUserGetResponse,
  encodeAuthRoleGetRequest,
  encodeAuthStatusRequest,
  encodeAuthUserGetRequest,
} from '../../etcd/proto/generated/etcdserverpb.ts';
import type { MemberClient } from '../member-client/member-client.ts';
import type { Permission } from '../model/observed-access.ts';

/** Queries for etcd's users and roles. Each goes through the log, so they are used sparingly. */

export async function readAuthStatus(
  client: MemberClient,
): Promise<{ readonly isEnabled: boolean; readonly revision: number }> {
  const path = '/etcdserverpb.Auth/AuthStatus';
  const status = await client.read(path, encodeAuthStatusRequest, decodeAuthStatusResponse, {});
  return { isEnabled: status.enabled, revision: Number(status.authRevision) };
}

/** The user's roles; undefined when there is no such user. */
export function readUser(
  client: MemberClient,
  name: string,
): Promise<readonly string[] | undefined> {
  const path = '/etcdserverpb.Auth/UserGet';
  const answer = client.read(path, encodeAuthUserGetRequest, decodeAuthUserGetResponse, { name });
  return unlessMissing(answer.then(({ roles }) => roles));
}

export function readRole(
  client: MemberClient,
  role: string,
): Promise<readonly Permission[] | undefined> {
  const path = '/etcdserverpb.Auth/RoleGet';
  const answer = client.read(path, encodeAuthRoleGetRequest, decodeAuthRoleGetResponse, { role });
  return unlessMissing(
    answer.then(({ perm }) =>
      perm.map(({ key, rangeEnd, permType }) => ({
        key: Buffer.from(key).toString('latin1'),
        rangeEnd: Buffer.from(rangeEnd).toString('latin1'),
        access: accessOf(permType),
      })),
    ),
  );
}

function accessOf(type: Permission_Type): Permission['access'] {
  if (type === Permission_Type.READ) return 'Read';
  return type === Permission_Type.WRITE ? 'Write' : 'ReadWrite';
}

async function unlessMissing<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (mentions(error, 'UserNotFound', 'RoleNotFound')) return undefined;
    throw error;
  }
}
