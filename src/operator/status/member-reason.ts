import type { Action } from '../model/action.ts';
import { isStuck, obstacleOf, whyEnded } from '../model/member-health.ts';
import type { Picture, PictureMember } from '../model/picture.ts';
import type { PlanInput } from '../model/step.ts';

/**
 * Why a member is unhealthy; '' if it is healthy. A process that cannot run takes precedence,
 * because without a quorum the only other reason would be that the member is not listed.
 */
export function reasonOf({ health, instance, isVolumeLost, report }: PictureMember): string {
  if (health.isHealthy) return '';
  if (instance === undefined || instance.isBeingDeleted || isVolumeLost) return health.reason;
  const obstacle = obstacleOf(instance);
  if (obstacle !== undefined) return obstacle;
  // A crashing process runs briefly between failures; its last failure is still the reason.
  const isRetrying = report === undefined && !instance.isReady && instance.lastEnd !== '';
  return isRetrying ? `starts again after: ${whyEnded(instance)}` : health.reason;
}

/** `name: reason` of the members whose processes do not run. */
export function obstaclesOf(picture: Picture): readonly string[] {
  return picture.members.flatMap((member) => {
    const { name, instance, workload, report } = member;
    if (workload === undefined || instance === undefined || report !== undefined) return [];
    const isHeldUp = obstacleOf(instance) !== undefined || instance.lastEnd !== '';
    return isHeldUp ? [`${name}: ${reasonOf(member)}`] : [];
  });
}

/** An event for each member that cannot start, when that begins or its cause changes. */
export function memberNotices({ picture, cluster }: PlanInput): readonly Action[] {
  return picture.members.flatMap((member): readonly Action[] => {
    const { name, instance } = member;
    if (instance === undefined || !isStuck(instance)) return [];
    const reason = reasonOf(member);
    const before = cluster.status?.members.find((one) => one.name === name)?.reason;
    if (before === reason) return [];
    const message = `${name}: ${reason}`;
    return [{ kind: 'emit-event', type: 'Warning', reason: 'MemberCannotStart', message }];
  });
}
