import { isServing, type MemberState } from '../../core/state.ts';
import type { Feature, PlanInput } from '../../core/step.ts';

/** Names a member by its ID. No successor has that ID, so a leftover annotation does nothing. */
export const replaceAnnotation = 'etcd-ts.dev/replace-member';

/** A member that is unhealthy for less than this may only be restarting. */
const downMsMin = 30_000;

/**
 * Replaces a member on request. A working voter stays until its successor votes. One that is down
 * leaves first, because etcd adds no member meanwhile; the removal itself checks the quorum.
 */
export const replacement: Feature = {
  intent: (input, member) => {
    if (!isAskedToLeave(input, member)) return undefined;
    return member.isLearner || isDown(input, member) ? 'replace' : 'exchange';
  },
};

export function isAskedToLeave({ cluster }: PlanInput, { listed }: MemberState): boolean {
  const id = cluster.metadata.annotations[replaceAnnotation]?.toLowerCase().replace(/^0+/, '');
  return listed !== undefined && id === listed.id.toString(16);
}

/** Whether the member has served nothing for longer than a restart or a probe takes. */
export function isDown({ cluster: { status }, nowMs }: PlanInput, member: MemberState): boolean {
  const before = status?.members.find(({ name }) => name === member.name);
  // Without a leader every member is unhealthy.
  if (isServing(member) || status?.leaderID === '' || before?.isHealthy !== false) return false;
  return nowMs - Date.parse(before.lastTransitionTime) >= downMsMin;
}
