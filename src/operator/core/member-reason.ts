import { obstacleOf, whyEnded } from './member-health.ts';
import type { ClusterState, MemberState } from './state.ts';

/**
 * Why a member is unhealthy; '' if it is healthy. A process that cannot run takes precedence,
 * because without a quorum the only other reason would be that the member is not listed.
 */
export function reasonOf(member: MemberState): string {
  const { health, instance, isVolumeLost, report, volume, workload } = member;
  if (health.isHealthy) return '';
  if (member.isStranded) return health.reason;
  const refusal = workload?.refusal ?? volume?.refusal;
  if (refusal !== undefined && !isVolumeLost) return refusal;
  if (instance === undefined || instance.isBeingDeleted || isVolumeLost) return health.reason;
  const obstacle = obstacleOf(instance);
  if (obstacle !== undefined) return obstacle;
  // A crashing process runs briefly between failures; its last failure is still the reason.
  const isRetrying = report === undefined && !instance.isReady && instance.lastEnd !== '';
  return isRetrying ? `restarting after: ${whyEnded(instance)}` : health.reason;
}

/** `name: reason` of the members whose processes do not run. */
export function obstaclesOf(state: ClusterState): readonly string[] {
  return state.members.flatMap((member) => {
    const { name, instance, workload, report } = member;
    if (workload?.refusal !== undefined) return [`${name}: ${reasonOf(member)}`];
    if (workload === undefined || instance === undefined || report !== undefined) return [];
    const isHeldUp = obstacleOf(instance) !== undefined || instance.lastEnd !== '';
    return isHeldUp ? [`${name}: ${reasonOf(member)}`] : [];
  });
}
