/** What is known of the damage in a member's store. */

import type { FailoverReport } from './observed/failover.ts';
import { endsWith, lastExitReason } from './pod-state.ts';
import type { MemberFacts } from './state.ts';
import type { StepInput } from './step.ts';

/**
 * Only the member's open stream takes a finding back. Until then the status keeps it, because a
 * member that restarts or has been removed reports nothing, and its volume must still be kept.
 */
export function damageOf(
  { cluster }: StepInput,
  member: MemberFacts,
  streamed: FailoverReport | undefined,
): string | undefined {
  // Without a quorum the volume may only be out of sight, as before a recreated cluster adopts it.
  if (member.volume === undefined && (member.listed || member.isRemoved)) return undefined;
  if (streamed && !member.isRemoved) return streamed.damage;
  const recorded = cluster.status?.damagedStores?.find(
    (one) => one.member === member.name && one.keptVolume === undefined,
  );
  const exit = member.pod && endsWith(member, 'DamagedData') && lastExitReason(member.pod);
  return recorded?.finding ?? (exit === false ? undefined : exit);
}

/** Whether a voter answers that has found no damage, and so could supply a new member. */
export function hasUndamagedVoter(members: readonly MemberFacts[]): boolean {
  return members.some(
    ({ entry, report, damage }) => entry?.isLearner === false && report && damage === undefined,
  );
}
