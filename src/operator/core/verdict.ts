/** Derives a member's liveness for all features: its state, the cause, and since when. */

import { defaultUpdateStrategy } from '../api/cluster/upgrades.ts';
import type { MemberStatus } from '../api/etcd-cluster.ts';
import { reconcileLimits } from './limits.ts';
import {
  cannotPullImage,
  hasData,
  isDiskFull,
  isOutOfMemory,
  isStuck,
  isUnschedulable,
} from './pod-state.ts';
import type { ObservedInstance } from './observed.ts';
import type { AssessedMember, Liveness, MemberState } from './state.ts';
import { isServing } from './state.ts';
import type { StepInput } from './step.ts';
import { isUnproven } from './template/last-good.ts';

type Unjudged = Omit<AssessedMember, 'liveness'>;
type Symptom = Omit<Liveness, 'sinceMs'>;

export function livenessOf(
  input: StepInput,
  member: Unjudged,
  hasQuorumOrElection: boolean,
): Liveness {
  const seen = symptomOf(input, member);
  const mayHang =
    !member.old &&
    (seen.state === 'Starting' || seen.state === 'Unready') &&
    member.instance?.isBeingDeleted === false &&
    !member.instance.isReady;
  const hung = { state: 'Down', cause: seen.cause ?? 'Hang' } as const;
  const symptom = mayHang && hasFailedUpdate(input, member, hasQuorumOrElection) ? hung : seen;
  const sinceMs = sinceOf(input, member, symptom, hasQuorumOrElection);
  return { ...(mayHang && isSilentTooLong(input, member, sinceMs) ? hung : symptom), sinceMs };
}

function symptomOf({ observed }: StepInput, member: Unjudged): Symptom {
  const { health, loss, instance, report, workload, volume, identity, nodeProblem } = member;
  if (health.isHealthy) return { state: 'Healthy' };
  if (loss !== undefined) return { state: 'Lost', cause: hasData(member) ? 'Data' : 'Volume' };
  if (nodeProblem) return { state: 'Down', cause: 'Node' };
  const isRefused = workload
    ? workload.refusal !== undefined
    : identity && observed.refusedWrites?.some(({ what }) => what.endsWith(` ${member.name}`));
  if (isRefused) return { state: 'Down', cause: 'Admission' };
  if (volume?.refusal !== undefined) return { state: 'Down', cause: 'Volume' };
  const pod = instance?.isBeingDeleted === false ? instance : undefined;
  const failure = pod && failureOf(pod);
  if (failure !== undefined) return { state: 'Down', cause: failure };
  const cause = pod?.heldBy === undefined ? undefined : 'Pod';
  if (report !== undefined) return { state: 'Unready', cause };
  const mayServe = !(identity ?? member.old) || pod?.isReady;
  if (mayServe) return { state: 'Unseen', cause: 'Network' };
  // An open stream shows that it has started, also if an answer is missed and kubelet is late.
  return { state: member.logEnd === undefined ? 'Starting' : 'Unready', cause };
}

function failureOf(instance: ObservedInstance): Liveness['cause'] {
  const { container, restartCount } = instance;
  if (cannotPullImage(instance)) return 'Image';
  if (isUnschedulable(instance)) return 'Scheduling';
  // `etcd-ts up` has no back-off state, and counts planned restarts, which end with 0.
  const crashes =
    container.state === 'terminated'
      ? container.exitCode !== 0 && restartCount >= reconcileLimits.restartsMax
      : container.state === 'waiting' && container.reason === 'CrashLoopBackOff';
  if (crashes && isDiskFull(instance)) return 'Volume';
  if (crashes) return isOutOfMemory(instance) ? 'Memory' : 'Crash';
  return isStuck(instance) ? 'Pod' : undefined;
}

/** Whether the update has given the member up, and its process does no work for the cluster. */
function hasFailedUpdate(
  input: StepInput,
  member: Unjudged,
  hasQuorumOrElection: boolean,
): boolean {
  const { failedMember, phase } = input.cluster.status?.update ?? {};
  // A rollback that a new spec has ended may have brought its member up already.
  const isOver = phase === 'RolledBack' && input.requestedUpdate?.isHeld !== true;
  const isIdle = member.report === undefined || member.isLearner || !hasQuorumOrElection;
  return failedMember === member.name && !isOver && isIdle && isUnproven(input, member);
}

/**
 * No update judges a member after a manual edit, or on a template that the spec has left. On a
 * proven template silence is no evidence: a member opens its port only once it has heard a leader.
 */
function isSilentTooLong(input: StepInput, member: Unjudged, sinceMs: number): boolean {
  const { report, logEnd, workload, instance } = member;
  if ((report ?? logEnd ?? instance?.restoringSinceMs) !== undefined) return false;
  const { deadlineMs } = input.cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  if (input.nowMs - sinceMs < Math.max(deadlineMs, reconcileLimits.downMsMin)) return false;
  return workload?.isAltered === true || isUnproven(input, member);
}

/** A crash loop alternates between Starting and Down. A new template or node gets a new chance. */
function sinceOf(
  { cluster: { status }, nowMs }: StepInput,
  { name, workload, health }: Unjudged,
  now: Symptom,
  hasQuorumOrElection: boolean,
): number {
  const before = status?.members.find((one) => one.name === name);
  if (before?.isHealthy !== health.isHealthy) return nowMs;
  // 0.3.0 and earlier recorded only the phase.
  if (before.since === undefined) return Date.parse(before.lastTransitionTime);
  // Without a leader every member is unready.
  if (now.state === 'Unready' && hasQuorumOrElection && status?.leaderID === '') return nowMs;
  const classOf = ({ state, cause }: Pick<MemberStatus, 'state' | 'cause'>) =>
    state === 'Down' && cause !== 'Node' ? 'Starting' : state;
  const isSame =
    classOf(before) === classOf(now) && before.templateHash === (workload?.templateHash ?? '');
  return isSame ? Date.parse(before.since) : nowMs;
}

/** Whether a different template may fix the member. */
export function mayNeedNewTemplate({
  liveness: { state, cause },
  instance,
  old,
}: AssessedMember): boolean {
  if (old || state === 'Lost' || cause === undefined || cause === 'Network') return false;
  if (cause !== 'Node' && cause !== 'Volume') return true;
  return instance?.isBeingDeleted === false && isUnschedulable(instance);
}

/** Whether the member stays down until its template changes, so a restart costs no vote. */
export function cannotStart(member: AssessedMember): boolean {
  return member.liveness.state === 'Down' && mayNeedNewTemplate(member);
}

/** Whether it has served nothing for longer than a restart or a probe takes. */
export function isDown({ cluster, nowMs }: StepInput, member: MemberState): boolean {
  if (isServing(member) || cluster.status?.leaderID === '') return false;
  return nowMs - member.liveness.sinceMs >= reconcileLimits.downMsMin;
}
