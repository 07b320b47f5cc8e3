import { lastExitReason, notRunningReason } from './pod-state.ts';
import type { ClusterState, MemberState } from './state.ts';

/**
 * Why a member is unhealthy; '' if it is healthy. A process that cannot run takes precedence,
 * because without a quorum the only other reason would be that the member is not listed.
 */
export function unhealthyReason(member: MemberState): string {
  const { health, instance, loss, report, volume, workload } = member;
  if (health.isHealthy) return '';
  if (member.nodeProblem) return health.reason;
  const refusal = workload?.refusal ?? volume?.refusal;
  if (refusal !== undefined && !loss) return refusal;
  if (instance === undefined || instance.isBeingDeleted || loss) return health.reason;
  const obstacle = notRunningReason(instance);
  if (obstacle !== undefined) return obstacle;
  // A crashing process runs briefly between failures; its last failure is still the reason.
  const isRetrying = report === undefined && !instance.isReady && instance.lastEnd !== '';
  return isRetrying ? `restarting after: ${lastExitReason(instance)}` : health.reason;
}

/** `name: reason` for each unhealthy member. */
export function describeUnhealthy(members: readonly MemberState[]): readonly string[] {
  return members.flatMap((one) =>
    one.health.isHealthy ? [] : `${one.name}: ${unhealthyReason(one)}`,
  );
}

/** The same, but only for problems that a missing quorum does not explain. */
export function describeMemberProblems({ members }: ClusterState): readonly string[] {
  return describeUnhealthy(
    members.filter(
      ({ liveness, instance, report }) =>
        (liveness.cause ?? 'Network') !== 'Network' ||
        instance?.isBeingDeleted ||
        instance?.container.state === 'terminated' ||
        (!report && instance?.lastEnd),
    ),
  );
}
