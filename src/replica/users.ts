/**
 * Tells whether a replica has the same users and roles as the cluster that it copies, its source.
 * This matters when the replica is promoted to an ordinary cluster. `users/user-copy.ts` does the
 * copying.
 */
import { changedUsersText } from '../base/reports/different-users.ts';
import type { Connection } from '../client/connection.ts';
import type { ReplicaRecord } from '../proto/generated/replicapb.ts';
import { Refusal, type Sides } from './sides.ts';
import { UserCopy } from './users/user-copy.ts';

/**
 * Copies what has changed, and throws a Refusal for the differences that remain, unless
 * `acknowledged` is their fingerprint. If nothing has changed, this costs one call to the source.
 */
export async function requireSameUsers(
  sides: Sides,
  connection: Connection,
  acknowledged: string,
): Promise<void> {
  const { users, usersLeft } = await new UserCopy(sides).look(connection, 'copy');
  if (usersLeft !== '' && users !== acknowledged)
    throw new Refusal('UsersChanged', changedUsersText(users, usersLeft));
}

/**
 * Describes how the users differed when `replica follow` last compared them. Undefined if they were
 * equal.
 */
export function usersLeftText({ report, seededUsers }: ReplicaRecord): string | undefined {
  if (!report?.users || report.users === seededUsers) return undefined;
  return `at the follower's last look, ${report.usersLeft}`;
}
