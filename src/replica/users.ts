/** Users do not replicate: a replica has those of its seed. A fingerprint shows later changes. */
import { createHash } from 'node:crypto';
import { deadlineOf, type Source } from '../backup/source.ts';
import { CallError } from '../client/call-error.ts';
import type { Connection } from '../client/connection.ts';
import { Code } from '../etcd/errors.ts';
import { methods } from '../etcd/proto/generated/descriptors.ts';
import type { ReplicaRecord } from '../etcd/proto/generated/replicapb.ts';
import { Refusal, type Sides } from './sides.ts';

const { AuthStatus, UserList, UserGet, RoleList, RoleGet } = methods.Auth;

export async function usersFingerprint(source: Source, connection: Connection): Promise<string> {
  const facts = await connection.call(AuthStatus, {}, deadlineOf(source)).then(
    ({ enabled, authRevision }) => [enabled, authRevision],
    (error: unknown) => {
      if (error instanceof CallError && error.code === Code.unimplemented)
        return listed(source, connection);
      throw error;
    },
  );
  return createHash('sha256').update(JSON.stringify(facts)).digest('hex').slice(0, 8);
}

/** etcd 3.4 does not tell its auth revision. Its lists show every change but a new password. */
async function listed(source: Source, connection: Connection): Promise<readonly unknown[]> {
  const facts: unknown[] = [];
  for (const name of (await connection.call(UserList, {}, deadlineOf(source))).users) {
    const { roles } = await connection.call(UserGet, { name }, deadlineOf(source));
    facts.push({ name, roles });
  }
  for (const role of (await connection.call(RoleList, {}, deadlineOf(source))).roles) {
    const { perm } = await connection.call(RoleGet, { role }, deadlineOf(source));
    const rights = perm.map(({ permType, key, rangeEnd }) => [permType, [...key], [...rangeEnd]]);
    facts.push({ role, rights });
  }
  return facts;
}

export function changedUsersText(fingerprint: string): string {
  return (
    "the source's users or roles have changed since the seed, and a replica does not copy them: " +
    `make the same changes on the replica, and promote with --acknowledge-users=${fingerprint}`
  );
}

/** Throws a Refusal if users or roles differ, unless `acknowledged` is their fingerprint. */
export async function requireSameUsers(
  sides: Sides,
  connection: Connection,
  acknowledged: string,
): Promise<void> {
  const users = await usersFingerprint(sides.source, connection);
  if (users !== sides.replica.record.seededUsers && users !== acknowledged)
    throw new Refusal('UsersChanged', changedUsersText(users));
}

/** What differed when a follower last looked. Undefined if nothing did. */
export function usersLeftText({ report, seededUsers }: ReplicaRecord): string | undefined {
  if (!report?.users || report.users === seededUsers) return undefined;
  return "the source's users or roles had changed since the seed: make the same changes here";
}
