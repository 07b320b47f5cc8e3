/** Derives the member list from what members report: a voter's own list, or its metrics. */

import type { ListedMember, MemberList, MemberReport } from './observed.ts';

export type Membership = {
  /**
   * - `confirmed`: a quorum has just confirmed the list. Only such a list justifies a change.
   * - `local`: the list is one member's own, and may lack the latest changes.
   * - `unknown`: no member gives a list.
   */
  readonly kind: 'confirmed' | 'local' | 'unknown';
  readonly members: readonly ListedMember[];
  /**
   * Whether the list comes from the status, because the members show no list (public-reports.ts).
   * This is the only case in which the list does not come from the members.
   */
  readonly isGuessed: boolean;
};

/** Among equally reliable lists, the one with the highest applied index is the newest. */
export function membershipOf(reports: readonly MemberReport[]): Membership {
  const [best] = reports
    .flatMap(({ memberList: list, raftAppliedIndex, term }) =>
      list ? [{ list, rank: rankOf(list), raftAppliedIndex, term }] : [],
    )
    .sort((a, b) => b.rank - a.rank || b.raftAppliedIndex - a.raftAppliedIndex || b.term - a.term);
  if (best === undefined) return { kind: 'unknown', members: [], isGuessed: false };
  const { isConfirmed, members, source } = best.list;
  return { kind: isConfirmed ? 'confirmed' : 'local', members, isGuessed: source === 'status' };
}

/**
 * Ranks a member list by its reliability. A list built from metrics has all voters but no learners,
 * so it ranks below a confirmed list that a member has returned.
 */
function rankOf({ isConfirmed, source }: MemberList): number {
  if (!isConfirmed) return source === 'status' ? 0 : 1;
  return source === undefined ? 4 : source === 'metrics' ? 3 : 2;
}
