import { type ChangedMember, defaultUpdateStrategy } from '../../api/cluster/upgrades.ts';
import { isRecovering } from '../../core/lifecycle.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { unhealthyReason } from '../../core/member-reason.ts';
import {
  awaitsRestart,
  cannotPullImage,
  exitsCleanly,
  isStuck,
  isStuckTerminating,
  isUnschedulable,
} from '../../core/pod-state.ts';
import {
  hasQuorum,
  isHealthy,
  isLost,
  isServing,
  type MemberState,
  quorumOf,
} from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { requiredImage } from '../../core/template/data-format.ts';
import { hasSameSettings, isUnproven } from '../../core/template/last-good.ts';
import { isAlive, listedVoters } from '../../core/voting-status.ts';

/**
 * Decides during an update whether a member's failure is caused by its new template (image, options
 * and pod settings).
 */

/**
 * The members that have the new template. A member that is down for another cause is left out, so
 * its deadline starts again afterwards.
 */
export function changedMembers(
  input: PlanInput,
  before: readonly ChangedMember[],
): readonly ChangedMember[] {
  const { state, cluster, nowMs } = input;
  const judged = state.members.filter((one) => {
    // A template whose pods are evicted, or deleted by hand, before they come up must still fail.
    const wasUnhealthy = before.some(({ name, isHealthy }) => name === one.name && !isHealthy);
    const { pod } = one;
    const isReplaced =
      wasUnhealthy && pod?.isBeingDeleted === true && !isStuckTerminating(pod, nowMs);
    const seen = isReplaced ? { ...one, pod: undefined } : one;
    return isChanged(input, one) && !hasOtherCause(input, seen);
  });
  const recorded = (cluster.status?.members ?? []).filter(({ phase }) => phase !== 'Removing');
  const voters = listedVoters(state, cluster);
  const answering = voters.filter(({ member }) => member?.report !== undefined);
  const lacksVoters = !hasQuorum(state) && answering.length < quorumOf(voters.length);
  // If the voters' volumes are lost, a surviving learner may have been promoted unseen, and have
  // the data.
  const isLearner = (name: string) => recorded.some((one) => one.name === name && one.isLearner);
  const mayReturn =
    state.membership.kind === 'unknown'
      ? state.members.some(({ name, verdict }) => verdict.hasData !== 'no' && !isLearner(name))
      : voters.filter(isAlive).length >= quorumOf(voters.length);
  const mayJoin = !startsAlone(input) && mayReturn;
  return judged.flatMap(({ name, pod, report, verdict }) => {
    const isHealthy = verdict.state === 'Healthy';
    // Without a quorum, a voter answers but does not become ready, and a new member exits. Neither
    // is the template's fault.
    const isJoining = mayJoin && isLearner(name);
    const isWaitingForQuorum =
      report !== undefined || (isJoining && !(pod && cannotPullImage(pod)));
    if (lacksVoters && isWaitingForQuorum) return [];
    const last = before.find((one) => one.name === name);
    const restartCount = pod?.restartCount ?? 0;
    const restarts = Math.max(0, restartCount - (last?.restartCount ?? restartCount));
    const isSame = last?.isHealthy === isHealthy && !(isHealthy && restarts > 0);
    const since = isSame ? last.since : new Date(nowMs).toISOString();
    return [{ name, isHealthy, since, restartCount, crashes: (last?.crashes ?? 0) + restarts }];
  });
}

/**
 * Whether a member starts without any other member. That is so for the survivor in a quorum
 * recovery, and for the member that restores a backup.
 */
export function startsAlone({ cluster, state }: PlanInput): boolean {
  return isRecovering(cluster) || !state.hasFormed;
}

/**
 * A member that must keep its image can still fail on the rest of the template, but does not count
 * as the canary, the first member that proves the update.
 */
function isChanged(input: PlanInput, member: MemberState): boolean {
  const { template } = input.state;
  const { workload, isUpdated } = member;
  if (workload?.isAltered && !isHealthy(member)) return false;
  if (isUpdated || workload?.template === undefined) return isUpdated;
  const image = (isHealthy(member) ? undefined : requiredImage(input, member)) ?? template.image;
  return isUnproven(input, member) && hasSameSettings(workload.template, { ...template, image });
}

/**
 * Whether the member is down for a cause other than the template: a dead node, a lost, full or
 * refused volume, a stop, loading data, or an operator that is cut off.
 */
function hasOtherCause(input: PlanInput, member: MemberState): boolean {
  const { workload, pod, report, isRemoved, verdict } = member;
  if (isHealthy(member)) return false;
  if (isRemoved || input.state.isUnseen || report?.isLoading === true) return true;
  if (workload?.isBeingDeleted !== false) return true;
  if (isLost(member) || verdict.cause === 'Node' || verdict.cause === 'Volume') return true;
  if (pod === undefined) return false;
  const isRestoring = pod.restoringSinceMs !== undefined && !cannotPullImage(pod);

  // Without a quorum, a local list or the status shows that the member exits because it was
  // removed.
  const hasLeft =
    (input.state.membership.kind === 'local' && member.entry === undefined) ||
    input.cluster.status?.members.find(({ name }) => name === member.name)?.phase === 'Removing';
  if (isRestoring || (hasLeft && exitsCleanly(pod)) || pod.isNodeGone) return true;
  return pod.isBeingDeleted || awaitsRestart(pod, workload);
}

/** Says how the member has failed; undefined while it may still come up. */
export function failureOf(input: PlanInput, changed: ChangedMember): string | undefined {
  const member = input.state.members.find(({ name }) => name === changed.name);
  if (member === undefined || changed.isHealthy || member.pod?.isBeingDeleted) return undefined;
  const { name, pod } = member;
  const container = pod?.container;
  const why = unhealthyReason(member);
  if (
    changed.crashes >= reconcileLimits.restartsMax &&
    container !== undefined &&
    container.state !== 'running'
  ) {
    return `${name} kept crashing (${why})`;
  }
  if (input.nowMs < failsAtMs(input, changed)) return undefined;
  const how = isUnstartable(member) ? 'could not start' : 'missed the progress deadline';
  return `${name} ${how} (${why})`;
}

/** When an unhealthy member fails the update, if it stays as it is. */
export function failsAtMs({ cluster, state }: PlanInput, { name, since }: ChangedMember): number {
  const { deadlineMs } = cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const isQuick = state.members.some((one) => one.name === name && isUnstartable(one));
  return Date.parse(since) + Math.max(reconcileLimits.downMsMin, isQuick ? 0 : deadlineMs);
}

/** A pod without a node does not count, because an autoscaler may need minutes to add a node. */
function isUnstartable({ workload, pod }: MemberState): boolean {
  if (workload?.refusal !== undefined) return true;
  return pod !== undefined && isStuck(pod) && !isUnschedulable(pod);
}

/**
 * Whether the present pod has been down for long enough to blame its image. A missing node or mount
 * is not the image's fault.
 */
export function staysDown(input: PlanInput, member: MemberState): boolean {
  const { pod, report, verdict } = member;
  if (!pod || report || isServing(member) || isUnschedulable(pod)) return false;
  if (hasOtherCause(input, member)) return false;
  const { deadlineMs } = input.cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const hangs = verdict.cause === 'Hang' && input.nowMs - verdict.sinceMs >= deadlineMs;
  return isStuck(pod) || pod.lastEnd !== '' || hangs;
}
