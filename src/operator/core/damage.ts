/** What is known of the damage in a member's store. */

import type { FailoverReport } from './observed/failover.ts';
import { endsWith, lastExitReason } from './pod-state.ts';
import type { MemberFacts } from './state.ts';
import type { StepInput } from './step.ts';

/**
 * Returns the damage that the member has found. Such a finding is cleared only by a report without
 * damage on the member's open Failover.Observe stream. Until then the status keeps the finding,
 * because a member that restarts or has been removed reports nothing, and its volume must still be
 * retained.
 */
export function damageOf(
  { cluster }: StepInput,
  member: MemberFacts,
  streamed: FailoverReport | undefined,
): string | undefined {
  // A missing volume clears the finding only if there is a quorum. Otherwise the volume may just be
  // unobserved, for example before a recreated cluster adopts it.
  if (member.volume === undefined && (member.listed || member.isRemoved)) return undefined;
  if (streamed && !member.isRemoved) return streamed.damage;
  const recorded = cluster.status?.damagedStores?.find(
    (one) => one.member === member.name && one.keptVolume === undefined,
  );
  const exit = member.pod && endsWith(member, 'DamagedData') && lastExitReason(member.pod);
  return recorded?.finding ?? (exit === false ? undefined : exit);
}

/** Whether some voter answers and has found no damage, so that a new member could copy its data. */
export function hasUndamagedVoter(members: readonly MemberFacts[]): boolean {
  return members.some(
    ({ entry, report, damage }) => entry?.isLearner === false && report && damage === undefined,
  );
}
