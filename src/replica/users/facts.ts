/**
 * Represents users and roles as a set of facts, such as "user ann has the role app". One call of
 * etcd's Auth API can make each fact true or false. A replica compares its facts with those of the
 * cluster that it copies, its source.
 */
import { createHash } from 'node:crypto';
import { emptyBytes, latin1Text, utf8Text } from '../../base/bytes.ts';
import {
  operatorUser,
  sourceRecordRole,
  userRecordRole,
} from '../../base/reports/reserved-users.ts';
import type { AccessState } from '../../etcd/db/restore/access-state.ts';
import { type Permission, Permission_Type } from '../../proto/generated/authpb.ts';

/** Keys are in Latin-1. A password is represented by a digest of its hash. */
export type Fact =
  | readonly [kind: 'authentication', name: '']
  | readonly [kind: 'user', name: string]
  | readonly [kind: 'role', name: string]
  | readonly [kind: 'password', user: string, digest: string]
  | readonly [kind: 'grant', user: string, role: string]
  | readonly [kind: 'permission', role: string, key: string, rangeEnd: string, type: string];

/** Facts by their slot (see `slotOf`). */
export type Facts = ReadonlyMap<string, Fact>;

export const root = 'root';
/** The digest of a password whose hash the source has not told. */
export const unknownDigest = '?';
export const emptyDigest = digestOf(emptyBytes);

/**
 * A fact's slot is the fact without its value, such as "the password of ann". A new password or
 * permission replaces the old one in the same slot.
 */
export function slotOf(fact: readonly string[]): string {
  const hasValue = ['password', 'permission', 'own'].includes(fact[0] ?? '');
  return JSON.stringify(hasValue ? fact.slice(0, -1) : fact);
}

export const userSlot = (name: string): string => slotOf(['user', name]);
export const roleSlot = (name: string): string => slotOf(['role', name]);
export const passwordSlot = (name: string): string => slotOf(['password', name, '']);

export function isSame(a: readonly string[] | undefined, b: readonly string[]): boolean {
  return a?.length === b.length && a.every((part, at) => part === b[at]);
}

export function digestOf(hash: Uint8Array): string {
  return createHash('sha256').update(hash).digest('hex').slice(0, 12);
}

/**
 * Leaves out the operator's user, and the two roles in which the operator and the replica keep
 * their bookkeeping, because each cluster has its own. Also leaves out the role root, whose
 * permissions have no effect.
 */
export function factsOf({ users, roles, isEnabled }: AccessState): Map<string, Fact> {
  const facts = new Map<string, Fact>();
  const add = (fact: Fact): void => void facts.set(slotOf(fact), fact);
  const isList = (role: string): boolean => role === userRecordRole || role === sourceRecordRole;
  if (isEnabled) add(['authentication', '']);
  for (const user of users) {
    const name = utf8Text(user.name);
    if (name === operatorUser) continue;
    add(['user', name]);
    if (user.login) add(['password', name, digestOf(user.login.password)]);
    for (const role of user.roles) if (!isList(role)) add(['grant', name, role]);
  }
  for (const role of roles) {
    const name = utf8Text(role.name);
    if (name === root || isList(name)) continue;
    add(['role', name]);
    for (const { key, rangeEnd, permType } of role.keyPermission) {
      const range = ['permission', name, latin1Text(key), latin1Text(rangeEnd)] as const;
      // etcd can store one range twice, and then both types apply.
      const twin = facts.get(slotOf([...range, '']))?.[4] ?? `${permType}`;
      add([...range, twin === `${permType}` ? twin : `${Permission_Type.READWRITE}`]);
    }
  }
  return facts;
}

export function permissionOf([, , key, end, type]: Fact & { 0: 'permission' }): Permission {
  const [keyBytes, rangeEnd] = [Buffer.from(key, 'latin1'), Buffer.from(end, 'latin1')];
  return { key: keyBytes, rangeEnd, permType: Number(type) };
}

/**
 * The least number of auth revisions that lead from one set of facts to the other, not counting
 * passwords. If the auth revision has grown by no more than this, no password has changed. Go etcd
 * offers no other way to find that out.
 */
export function stepsBetween(before: Facts, after: Facts): number {
  const hasRole = (name: string): boolean => name === root || after.has(roleSlot(name));
  const isStep = (lost: Fact): boolean => {
    if (lost[0] === 'grant') return after.has(userSlot(lost[1])) && hasRole(lost[2]);
    return lost[0] === 'permission' ? hasRole(lost[1]) : lost[0] !== 'password';
  };
  let steps = 0;
  for (const [slot, fact] of before) if (!after.has(slot) && isStep(fact)) steps += 1;
  for (const [slot, fact] of after) {
    const isCounted = fact[0] !== 'password' && fact[0] !== 'authentication';
    if (isCounted && !isSame(before.get(slot), fact)) steps += 1;
  }
  return steps;
}
