/**
 * Judges the health of each member, once per reconcile pass, for all planning steps. The result is
 * the member's verdict: a state such as Healthy or Down, its cause, and since when it has lasted.
 */

import { defaultUpdateStrategy } from '../api/cluster/upgrades.ts';
import type { MemberStatus } from '../api/etcd-cluster.ts';
import { hasUndamagedVoter } from './damage.ts';
import { reconcileLimits } from './limits.ts';
import { damageProblemOf, type Leadership, lossOf, problemOf } from './member-problem.ts';
import { nodeProblemOf } from './node-problem.ts';
import type { ObservedPod } from './observed.ts';
import {
  cannotPullImage,
  isDiskFull,
  isOutOfMemory,
  isStuck,
  isUnschedulable,
  volumeHasData,
} from './pod-state.ts';
import type { Problem } from './problem-kinds.ts';
import {
  isOnlyDamaged,
  isServing,
  type MemberFacts,
  type MemberState,
  type Tristate,
  type Verdict,
} from './state.ts';
import type { StepInput } from './step.ts';
import { isUnproven } from './template/last-good.ts';
import { dataOf, voteOf } from './voting-status.ts';

type Symptom = Pick<Verdict, 'state' | 'cause'>;

/** Whether a member votes depends on the others' states, so that is judged last. */
export function judgeMembers(
  input: StepInput,
  members: readonly MemberFacts[],
  around: Leadership & { readonly hasQuorumOrElection: boolean },
): readonly MemberState[] {
  const hasBetterCopy = hasUndamagedVoter(members);
  const judged = members.map((member) => {
    const loss = lossOf(input, member);
    const nodeProblem = nodeProblemOf(input, member);
    const problem =
      loss ??
      (nodeProblem ? { kind: 'Node' } : problemOf(input, member, around)) ??
      damageProblemOf(member, hasBetterCopy);
    const seen: Symptom = loss
      ? { state: 'Lost', cause: volumeHasData(member) ? 'Data' : 'Volume' }
      : symptomOf(input, member, problem);
    const { state, cause, sinceMs } = withHang(input, member, seen, around.hasQuorumOrElection);
    const hasData = dataOf(input.cluster, member, { state, nodeProblem });
    const votes = 'unknown' as Tristate;
    return { ...member, verdict: { state, cause, sinceMs, problem, nodeProblem, hasData, votes } };
  });
  for (const one of judged) one.verdict.votes = voteOf(input, one, judged, around);
  return judged;
}

function symptomOf({ observed }: StepInput, member: MemberFacts, problem?: Problem): Symptom {
  const { pod, report, workload, volume, identity } = member;
  if (problem === undefined) return { state: 'Healthy', cause: undefined };
  if (problem.kind === 'Node') return { state: 'Down', cause: 'Node' };
  const isRefused = workload
    ? workload.refusal !== undefined
    : identity && observed.refusedWrites?.some(({ what }) => what.endsWith(` ${member.name}`));
  if (isRefused) return { state: 'Down', cause: 'Admission' };
  if (volume?.refusal !== undefined) return { state: 'Down', cause: 'Volume' };
  const live = pod?.isBeingDeleted === false ? pod : undefined;
  const failure = live && failureOf(live);
  if (failure !== undefined) return { state: 'Down', cause: failure };
  const cause = live?.heldBy === undefined ? undefined : 'Pod';
  if (report !== undefined) return { state: 'Unready', cause };
  const mayServe = !(identity ?? member.old) || live?.isReady;
  if (mayServe) return { state: 'Unseen', cause: 'Network' };
  // A member that reports on its Failover.Observe stream has started, even if it has missed a call
  // and kubelet has not reported the start yet.
  return { state: member.logEnd === undefined ? 'Starting' : 'Unready', cause };
}

/**
 * Adds the time at which the member's state and cause began. A starting member counts as hung once
 * an update has marked it as failed, or once it has not answered for too long.
 */
function withHang(
  input: StepInput,
  member: MemberFacts,
  seen: Symptom,
  hasQuorumOrElection: boolean,
) {
  const mayHang =
    !member.old &&
    (seen.state === 'Starting' || seen.state === 'Unready') &&
    member.pod?.isBeingDeleted === false &&
    !member.pod.isReady;
  const hung = { state: 'Down', cause: seen.cause ?? 'Hang' } as const;
  const symptom = mayHang && hasFailedUpdate(input, member, hasQuorumOrElection) ? hung : seen;
  const sinceMs = sinceOf(input, member, symptom, hasQuorumOrElection);
  return { ...(mayHang && isSilentTooLong(input, member, sinceMs) ? hung : symptom), sinceMs };
}

function failureOf(pod: ObservedPod): Verdict['cause'] {
  const { container, restartCount } = pod;
  if (cannotPullImage(pod)) return 'Image';
  if (isUnschedulable(pod)) return 'Scheduling';
  // `etcd-ts up` has no CrashLoopBackOff, and its restart count includes planned restarts, which
  // exit with 0.
  const crashes =
    container.state === 'terminated'
      ? container.exitCode !== 0 && restartCount >= reconcileLimits.restartsMax
      : container.state === 'waiting' && container.reason === 'CrashLoopBackOff';
  if (crashes && isDiskFull(pod)) return 'Volume';
  if (crashes) return isOutOfMemory(pod) ? 'Memory' : 'Crash';
  return isStuck(pod) ? 'Pod' : undefined;
}

/**
 * Whether the update has marked the member as failed, and its process does no work for the cluster.
 */
function hasFailedUpdate(
  input: StepInput,
  member: MemberFacts,
  hasQuorumOrElection: boolean,
): boolean {
  const { failedMember, phase } = input.cluster.status?.update ?? {};
  // If a new spec has ended a rollback, that rollback may already have brought the member up again.
  const isOver = phase === 'RolledBack' && input.requestedUpdate?.isHeld !== true;
  const isSilent = member.report === undefined && !isDamagedAndHeard(member);
  const isIdle = isSilent || member.isLearner || !hasQuorumOrElection;
  return failedMember === member.name && !isOver && isIdle && isUnproven(input, member);
}

/**
 * Detects a hung member that no update is watching, because its workload (StatefulSet) was edited
 * by hand or has a template that the spec no longer has. On a template that is known to work,
 * silence is no evidence, because a member opens its port only once it has heard a leader.
 */
function isSilentTooLong(input: StepInput, member: MemberFacts, sinceMs: number): boolean {
  const { report, logEnd, workload, pod } = member;
  if ((report ?? logEnd ?? pod?.restoringSinceMs) !== undefined) return false;
  const { deadlineMs } = input.cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  if (input.nowMs - sinceMs < Math.max(deadlineMs, reconcileLimits.downMsMin)) return false;
  return workload?.isAltered === true || isUnproven(input, member);
}

/**
 * Since when the member has had this symptom. A crash loop alternates between Starting and Down,
 * which count as one symptom. A new template or a node problem starts the time again.
 */
function sinceOf(
  { cluster: { status }, nowMs }: StepInput,
  { name, workload }: MemberFacts,
  now: Symptom,
  hasQuorumOrElection: boolean,
): number {
  const before = status?.members.find((one) => one.name === name);
  if (before?.isHealthy !== (now.state === 'Healthy')) return nowMs;
  // 0.3.0 and earlier recorded only the phase.
  if (before.since === undefined) return Date.parse(before.lastTransitionTime);
  // Without a leader every member is unready, so that time does not count.
  if (now.state === 'Unready' && hasQuorumOrElection && status?.leaderID === '') return nowMs;
  const classOf = ({ state, cause }: Pick<MemberStatus, 'state' | 'cause'>) =>
    state === 'Down' && cause !== 'Node' ? 'Starting' : state;
  const isSame =
    classOf(before) === classOf(now) && before.templateHash === (workload?.templateHash ?? '');
  return isSame ? Date.parse(before.since) : nowMs;
}

/** A damaged member is unready on purpose, so its open stream outweighs a missed answer. */
function isDamagedAndHeard({ damage, logEnd }: MemberFacts): boolean {
  return damage !== undefined && logEnd !== undefined;
}

/**
 * Whether the member has not served for longer than a restart or a probe takes, and so may not be
 * voting.
 */
export function isDown({ cluster, nowMs }: StepInput, member: MemberState): boolean {
  if (isOnlyDamaged(member) || (!member.report && isDamagedAndHeard(member))) return false;
  if (isServing(member) || cluster.status?.leaderID === '') return false;
  return nowMs - member.verdict.sinceMs >= reconcileLimits.downMsMin;
}
