import { type EtcdErrorName, mentions } from '../../../../proto/errors.ts';
import { Permission_Type } from '../../../../proto/generated/authpb.ts';
import { methods } from '../../../../proto/generated/descriptors.ts';
import type { Permission } from '../../../core/observed/users.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';

/** Queries for etcd's users and roles. Each goes through the log, so they are used sparingly. */

/**
 * Grants are limited, because every reconcile pass compares a user's roles and a role's permissions
 * with the declared grants.
 */
const GRANTS_MAX = 10_000;

export async function readAuthStatus(client: MemberCalls) {
  const status = await client.read(methods.Auth.AuthStatus, {});
  return { isEnabled: status.enabled, revision: Number(status.authRevision) };
}

/** The user's roles; undefined when there is no such user. */
export async function readUser(
  client: MemberCalls,
  name: string,
): Promise<readonly string[] | undefined> {
  const user = await client.read(methods.Auth.UserGet, { name }).catch(ignoring('UserNotFound'));
  return user && bounded(user.roles);
}

export async function readRole(
  client: MemberCalls,
  role: string,
): Promise<readonly Permission[] | undefined> {
  const found = await client.read(methods.Auth.RoleGet, { role }).catch(ignoring('RoleNotFound'));
  if (found === undefined) return undefined;
  return bounded(found.perm).map(({ key, rangeEnd, permType }) => ({
    key: Buffer.from(key).toString('latin1'),
    rangeEnd: Buffer.from(rangeEnd).toString('latin1'),
    access: accessOf(permType),
  }));
}

function bounded<T>(grants: readonly T[]): readonly T[] {
  if (grants.length > GRANTS_MAX) throw new Error(`it has more than ${GRANTS_MAX} grants`);
  return grants;
}

function accessOf(type: Permission_Type): Permission['access'] {
  if (type === Permission_Type.READ) return 'Read';
  return type === Permission_Type.WRITE ? 'Write' : 'ReadWrite';
}

function ignoring(missing: EtcdErrorName) {
  return (error: unknown): undefined => {
    if (!mentions(error, missing)) throw error;
  };
}
