/**
 * A backup has the users and roles of its time. When the operator restores an existing EtcdCluster,
 * the restore leaves out the users and roles whose EtcdUser or EtcdRole has been deleted since. So
 * they give no access, not even in the moment before the operator would delete them again.
 */

import { compareBytes, emptyBytes, equalBytes, utf8Bytes, utf8Text } from '../../base/bytes.ts';
import {
  type DeclaredNames,
  entryPrefixes,
  type Revocation,
  revocationEntry,
  userRecordRole,
} from '../../base/reports/reserved-users.ts';
import type { AccessState } from '../../etcd/db/restore/access-state.ts';
import { type Permission, Permission_Type, type Role } from '../../proto/generated/authpb.ts';

/**
 * The operator lists the users and roles that it manages in the permissions of a special etcd role.
 * Only names in that list are left out, so users and roles that were made by hand or retained stay.
 */
export function withoutUndeclared(
  state: AccessState,
  declared: DeclaredNames,
  say: (line: string) => void,
): AccessState {
  const list = state.roles.find(({ name }) => utf8Text(name) === userRecordRole);
  const entries = list?.keyPermission.map(({ key }) => utf8Text(key)) ?? [];
  const undeclared = (prefix: string, names: readonly string[]) => {
    const listed = entries.filter((entry) => entry.startsWith(prefix));
    const recorded = listed.map((entry) => entry.slice(prefix.length));
    return new Set(recorded.filter((name) => !names.includes(name)));
  };
  const users = undeclared(entryPrefixes.deleted, declared.users);
  const roles = undeclared(entryPrefixes.deletedRole, declared.roles);
  for (const name of users) say(`user ${JSON.stringify(name)} is left out: its EtcdUser is gone`);
  for (const name of roles) say(`role ${JSON.stringify(name)} is left out: its EtcdRole is gone`);
  return {
    ...state,
    users: state.users
      .filter(({ name }) => !users.has(utf8Text(name)))
      .map((user) => ({ ...user, roles: user.roles.filter((role) => !roles.has(role)) })),
    roles: withRevocations(
      state.roles.filter(({ name }) => !roles.has(utf8Text(name))),
      declared.revocations ?? [],
    ),
  };
}

/**
 * Adds the present revocations of certificates to the operator's list. A user that was deleted and
 * declared again is restored, but the certificates from before its deletion must stay invalid.
 */
function withRevocations(roles: readonly Role[], revocations: readonly Revocation[]) {
  if (revocations.length === 0) return roles;
  const list = roles.find(({ name }) => utf8Text(name) === userRecordRole);
  const present = list?.keyPermission ?? [];
  const added = revocations
    .map((one) => utf8Bytes(revocationEntry(one)))
    .filter((key) => !present.some((one) => equalBytes(one.key, key)))
    .map((key): Permission => ({ key, rangeEnd: emptyBytes, permType: Permission_Type.READ }));
  // etcd keeps a role's permissions in this order.
  const keyPermission = [...present, ...added].sort((a, b) => compareBytes(a.key, b.key));
  const others = roles.filter((role) => role !== list);
  return [...others, { name: utf8Bytes(userRecordRole), keyPermission }];
}
