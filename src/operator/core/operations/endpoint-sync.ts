/**
 * A client that syncs its endpoints (`AutoSyncInterval` in Go) replaces the Service by the voters'
 * URLs. If all those voters leave between two syncs, the client never finds the cluster again.
 */

import { isoSeconds } from '../../api/conditions.ts';
import { defaultWaits } from '../limits.ts';
import { isOnTerminatingClaim } from '../pod-state.ts';
import { type MemberState, voters } from '../state.ts';
import { type PlanInput, type StepOutcome, waitFor } from '../step.ts';

/**
 * When the member was promoted. Undefined for a learner, for an initial member, and if no status
 * has recorded the promotion.
 */
export function promotedTimeOf(
  { cluster, nowMs }: PlanInput,
  { name, listed }: MemberState,
): string | undefined {
  const before = cluster.status?.members.find((one) => one.name === name);
  if (listed === undefined) return before?.promotedTime;
  if (listed.isLearner || before?.id !== listed.id.toString(16)) return undefined;
  return before.isLearner ? isoSeconds(nowMs) : before.promotedTime;
}

/**
 * Delays a member's removal until another member has voted long enough for such clients to know it.
 */
export function awaitEndpointSync(input: PlanInput, member: MemberState): StepOutcome | undefined {
  // A member on a deleted claim must not wait: if its pod ended meanwhile, its vote would be lost.
  if (isOnTerminatingClaim(member)) return undefined;
  const others = voters(input.state).filter((one) => one !== member);
  const promotedMs = others.map((one) => Date.parse(promotedTimeOf(input, one) ?? '') || 0);
  const { endpointSyncMs = defaultWaits.endpointSyncMs } = input.settings;
  const untilMs = Math.min(...promotedMs) + endpointSyncMs;
  if (others.length === 0 || input.nowMs >= untilMs) return undefined;
  const message = `${member.name} leaves at ${isoSeconds(untilMs)}, so that clients that sync their endpoints learn of the new members`;
  return waitFor('RemovingMember', message);
}
