/**
 * A member sizes its heap and caches once, by its memory limit. A limit that is raised in place is
 * harmless. Under a lowered limit the kernel may kill the member, and the other members at the same
 * time.
 */

import { isoSeconds } from '../../api/conditions.ts';
import { event } from '../../core/action.ts';
import { memberPlan } from '../../core/member-plans.ts';
import { gated } from '../../core/operations/phases.ts';
import { replaceMember } from '../../core/operations/replace-member.ts';
import { memberSubject, requester } from '../../core/operations/request.ts';
import { awaitsRestart } from '../../core/pod-state.ts';
import { firstBy, isHealthy, isInMemory, type MemberState, ownMembers } from '../../core/state.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';

/**
 * Returns `TIME BYTES`: when the member's process started, and the first memory limit that was seen
 * for that process. The limit in the manifest is not used, because an autoscaler may have set
 * another limit at admission.
 */
function startedWith({ cluster }: PlanInput, { name, pod }: MemberState): string | undefined {
  if (pod?.container.state !== 'running') return undefined;
  const time = isoSeconds(pod.container.startedMs);
  const before = cluster.status?.members.find((one) => one.name === name)?.startedWith;
  if (before?.startsWith(`${time} `)) return before;
  const { memoryLimitBytes } = pod;
  return memoryLimitBytes === undefined ? undefined : `${time} ${memoryLimitBytes}`;
}

export const memoryLimits: Reporter = (input, _, soFar) => {
  const members = soFar.members.map((status) => {
    const member = input.state.members.find(({ name }) => name === status.name);
    const record = member && startedWith(input, member);
    return record === undefined ? status : { ...status, startedWith: record };
  });
  return { status: { members } };
};

/** An outdated member restarts anyway. */
function isDue(input: PlanInput, member: MemberState): boolean {
  const { pod, workload, isUpdated } = member;
  if (pod?.memoryLimitBytes === undefined || !workload || !isUpdated) return false;
  if (pod.isBeingDeleted || awaitsRestart(pod, workload)) return false;
  return pod.memoryLimitBytes < Number(startedWith(input, member)?.split(' ')[1]);
}

/**
 * Restarts one member at a time, the leader last. The new pod has whatever limit admission gives
 * it.
 */
export const restartForLoweredMemory = requester(
  { order: 'Template', needs: ['quorum'] },
  (input) => {
    const due = ownMembers(input.state).filter((one) => isDue(input, one));
    const member = firstBy(due, (one) => (isHealthy(one) ? Number(!one.isLeader) : 2));
    if (!member?.workload) return [];
    const { name, workload, pod } = member;
    const subject = { kind: 'Update', cause: 'MemoryLimit' } as const;
    const why = 'its memory limit was lowered in place';
    if (isInMemory(input.cluster)) return [replaceMember(input, member, { ...subject, why })];
    const outcome = gated(input, { kind: 'restart', member }, 'RollingOut', (permit) => [
      {
        kind: 'ensure-member',
        member: { ...memberPlan(input, name, workload), replacedPod: pod?.uid },
        permit,
      },
      event('Normal', 'RollOutMember', `${name} restarts, because ${why}`),
    ]);
    const phase = outcome.then === 'act' ? 'Starting' : 'Waiting';
    return [{ ...subject, ...memberSubject(member), phase, outcome }];
  },
);
