import { createHash } from 'node:crypto';
import { compareBytes } from '../../../base/bytes.ts';
import { encodeRole, encodeUser } from '../../../proto/generated/authpb.ts';
import type { AuthStore } from './auth-store.ts';

/**
 * Hashes the users, the roles, the auth revision and whether authentication is enabled, as the
 * member enforces them. It ignores what Go etcd may have stored in another form than we would: the
 * order of a role's permissions, and absent options.
 */
export function usersHash(auth: Pick<AuthStore, 'isEnabled' | 'revision' | 'records'>): number {
  const { users, roles } = auth.records();
  const records = [
    users.map((user) => {
      return encodeUser({ ...user, options: { noPassword: user.options?.noPassword === true } });
    }),
    roles.map(({ name }) => encodeRole({ name })),
    roles.flatMap(({ name, keyPermission }) =>
      keyPermission.map((one) => encodeRole({ name, keyPermission: [one] })),
    ),
  ];
  const hash = createHash('sha256').update(`${auth.isEnabled} ${auth.revision}`);
  for (const [kind, some] of records.entries()) {
    for (const bytes of some.sort(compareBytes)) {
      hash.update(` ${kind} ${bytes.length} `).update(bytes);
    }
  }
  return hash.digest().readUInt32BE();
}
