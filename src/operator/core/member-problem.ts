/** The checks of a member's health, in the order in which they are made. */

import { reconcileLimits } from './limits.ts';
import { deletedNodeOf } from './node-problem.ts';
import type { ListedMember, MemberReport } from './observed.ts';
import { awaitsRestart, endsWith, isStuckTerminating, isVolumeGone } from './pod-state.ts';
import type { Problem } from './problem-kinds.ts';
import type { ClusterState, MemberFacts } from './state.ts';
import type { StepInput } from './step.ts';

export type Leadership = Pick<ClusterState, 'term' | 'leaderIndex' | 'membership' | 'tls'> & {
  /** 0n without a leader. */
  readonly leaderId: bigint;
};

/**
 * How the member lost its data, or undefined if it has not. A member's identity is bound to one
 * disk and must never return on an empty one, which lacks its votes and acknowledged entries. A
 * learner that never started holds nothing yet and may begin on a new disk.
 */
export function lossOf(input: StepInput, member: MemberFacts): Problem | undefined {
  if (!member.identity) return member.old?.loss && { kind: member.old.loss };
  if (isVolumeGone(member, input.cluster.spec.storageSpec.medium)) return { kind: 'VolumeLost' };
  if (endsWith(member, 'NoData')) return { kind: 'VolumeEmpty' };
  if (endsWith(member, 'DamagedData')) return { kind: 'DataDamaged' };
  if (member.report?.store === 'alone') return { kind: 'StoreDiffers' };
  const detail = deletedNodeOf(input, member);
  return detail === undefined ? undefined : { kind: 'LostWithNode', detail };
}

/**
 * Returns the first reason why the member is unhealthy. A member is healthy if a quorum lists it,
 * its process runs the template that its workload (StatefulSet) asks for, it follows the leader of
 * the newest term, it has caught up, and (for a voter) its pod is ready. The operator disrupts a
 * member only while all others are healthy in this sense.
 */
export function problemOf(
  { observed, nowMs }: StepInput,
  member: MemberFacts,
  around: Leadership,
): Problem | undefined {
  const { listed, pod, report, workload, outage, old, isRemoved } = member;
  const silent = { kind: 'Silent', detail: observed.nodes && pod?.nodeName } as const;
  const isStopped = pod?.isBeingDeleted === false && pod.container.state !== 'running';
  // Without a quorum no member is listed, so the member's own problem is the better reason.
  if (listed === undefined) {
    if (isStopped) return { kind: 'NotRunning' };
    if (isRemoved) return { kind: 'Unlisted' };
    return pod && !report ? silent : { kind: 'NoQuorum' };
  }
  // A member that the operator does not run is judged by its report alone. That does not apply to
  // the pod of a deleted workload, which answers until the garbage collector deletes it.
  if (!workload && !old)
    return report && !pod ? raftProblemOf(around, report, listed) : { kind: 'NoWorkload' };
  if (workload?.isBeingDeleted) return { kind: 'WorkloadDeleted' };
  if (pod === undefined) return { kind: workload ? 'NoProcess' : 'PodStopped' };
  // Only its node can confirm the end of a pod, and a dead node never does.
  const isLate = isStuckTerminating(pod, nowMs - reconcileLimits.nodeSilenceMs);
  if (pod.isBeingDeleted) return { kind: isLate ? 'StopUnconfirmed' : 'Stopping' };
  if (workload && awaitsRestart(pod, workload)) return { kind: 'AwaitsRestart' };
  if (isStopped) return { kind: 'NotRunning' };
  if (report?.isLoading === true) return { kind: 'Loading' };
  // For the outages NoLeader and Damaged, the checks below give a more exact problem, such as
  // whether the member follows the leader.
  if (outage && outage !== 'NoLeader' && outage !== 'Damaged') return { kind: outage };
  if (report === undefined) return silent;
  if (listed.isLearner || pod.isReady || isWronglyAlarmed(report) || member.damage !== undefined)
    return raftProblemOf(around, report, listed);
  // A member that has only just started has no leader either, and does not count as cut off.
  const { container, heldBy } = pod;
  const hasRun =
    container.state === 'running' && nowMs - container.startedMs >= reconcileLimits.downMsMin;
  const isCutOff = report.leader === 0n && around.leaderId !== 0n && hasRun;
  return { kind: isCutOff && heldBy === undefined ? 'CutOff' : 'Unready' };
}

/**
 * The last check of health. If no member has a better copy of the data, a damaged voter is all that
 * clients have. It then counts as healthy while it serves them, so that it still gets new
 * certificates and releases.
 */
export function damageProblemOf(
  { damage, pod, isLearner }: MemberFacts,
  hasBetterCopy: boolean,
): Problem | undefined {
  if (damage === undefined || (pod?.isReady && !isLearner && !hasBetterCopy)) return undefined;
  return { kind: 'Damaged', detail: damage };
}

function raftProblemOf(
  around: Leadership,
  report: MemberReport,
  listed: ListedMember,
): Problem | undefined {
  if (report.memberId !== listed.id) return { kind: 'OtherId' };
  if (report.leader === 0n) return { kind: 'NoLeader' };
  if (report.leader !== around.leaderId || report.term !== around.term)
    return { kind: 'OldLeader' };
  const lag = around.leaderIndex - report.raftAppliedIndex;
  if (lag > reconcileLimits.lagEntriesMax) return { kind: 'Lagging', detail: lag };
  const isCorrupt = report.alarms.includes('CORRUPT') && !isWronglyAlarmed(report);
  return isCorrupt ? { kind: 'Corrupt' } : undefined;
}

/** Whether the member is unready only because of an alarm that another member's store caused. */
function isWronglyAlarmed({ alarms, store }: MemberReport): boolean {
  return store === 'as-the-others' && alarms.includes('CORRUPT');
}
