/** What this member contributes to a comparison of the members, whichever member runs it. */
import type { UsersHash } from '../consensus/leader/compare-members.ts';
import { usersHash } from '../state/auth/users-hash.ts';
import type { HashKvAnswer } from '../state/mvcc/store.ts';
import type { OpenedMember } from './open-member.ts';

type Compared = Pick<OpenedMember, 'state' | 'copied'>;

/**
 * Returns the hash of this member's store. Rejects while the member knows of damage in the store,
 * which the hash may not show. A damaged member must count neither as equal nor as part of a
 * majority, and it is replaced without an alarm.
 */
export async function comparedHash(
  { state, copied }: Compared,
  revision: number,
  signal: AbortSignal,
): Promise<HashKvAnswer & { readonly isCopy: boolean }> {
  const answer = state.damage.finding === undefined && (await state.hashKv(revision, signal));
  if (!answer || state.damage.finding !== undefined) throw new Error('the store is damaged');
  return { ...answer, isCopy: copied.isCopy };
}

export function comparedUsers({ state, copied }: Compared): UsersHash {
  const { auth, applier } = state.current;
  return { hash: usersHash(auth), appliedIndex: applier.appliedIndex, isCopy: copied.isCopy };
}
