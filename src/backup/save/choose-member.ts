import {
  type ClusterView,
  lagOf,
  type MemberView,
} from '../../command-support/cluster/cluster-view.ts';
import { damagedMessage } from '../../proto/errors.ts';

/** A raft follower may lag by this many entries and still count as up to date. */
const behindMax = 5_000;

/**
 * Ranks the members to ask for a snapshot. Healthy followers come first, because the leader is the
 * busiest; then the leader; then any member that answers, because the last member of a broken
 * cluster matters most. A member that has found damage comes last, and sends a snapshot only after
 * verifying it. Learners and members with a CORRUPT alarm are never asked.
 */
export function membersToAsk(view: ClusterView): readonly MemberView[] {
  const rankOf = (member: MemberView): number => {
    const { id, status, error } = member;
    const isBehind = (lagOf(view, member)?.entries ?? 0) > behindMax;
    if (status?.errors.includes(damagedMessage)) return 3;
    if (error !== '' || isBehind) return 2;
    return status?.leader === id ? 1 : 0;
  };
  const appliedOf = ({ status }: MemberView): number => status?.raftAppliedIndex ?? 0;
  return view.members
    .filter(({ status, isLearner, alarms }) => {
      return status !== undefined && !isLearner && !alarms.includes('CORRUPT');
    })
    .toSorted((a, b) => rankOf(a) - rankOf(b) || appliedOf(b) - appliedOf(a));
}
