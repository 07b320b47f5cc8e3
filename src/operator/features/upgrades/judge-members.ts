import {
  awaitsRestart,
  isOverdue,
  isStuck,
  lacksImage,
  needsNode,
} from '../../core/member-health.ts';
import { reasonOf } from '../../core/member-reason.ts';
import { hasQuorum, isServing, type MemberState, quorumOf } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { nodeTroubleOf } from '../placement/dead-nodes.ts';
import { hasSameSettings, lastGoodOf } from './held-spec.ts';
import { type ChangedMember, strategyByDefault } from './spec.ts';

/** Decides whether a member's trouble is the fault of its new template. */

/** One crash may have any cause. A process that has ended after two restarts will end again. */
const restartsMax = 2;
/** Kubelet tries a pull two or three times in this span, so a registry's hiccup fails nothing. */
const stuckMsMax = 30_000;

/** The members that have the new template. One that is down for another cause starts afresh. */
export function changedMembers(
  input: PlanInput,
  before: readonly ChangedMember[],
  keptImageOf: (member: MemberState) => string | undefined,
): readonly ChangedMember[] {
  const { state, cluster, nowMs } = input;
  const judged = state.members.filter((one) => {
    // A template whose pods are evicted, or deleted by hand, before they come up must still fail.
    const wasIll = before.some(({ name, isHealthy }) => name === one.name && !isHealthy);
    const { instance } = one;
    const isReplaced = wasIll && instance?.isBeingDeleted === true && !isOverdue(instance, nowMs);
    const seen = isReplaced ? { ...one, instance: undefined } : one;
    return isChanged(input, one, keptImageOf(one)) && !hasOtherCause(input, seen);
  });
  const recorded = (cluster.status?.members ?? []).filter(({ phase }) => phase !== 'Removing');
  const present = state.members.filter(({ report }) => report !== undefined);
  const voters = recorded.filter(({ isLearner }) => !isLearner);
  const { length } = voters.filter(({ name }) => present.some((one) => one.name === name));
  const lacksVoters = !hasQuorum(state) && length < quorumOf(voters.length);
  // A learner that outlives the quorum's volumes may have been promoted unseen, and have the data.
  const left = voters.filter(
    ({ name }) => !state.members.some((one) => one.name === name && one.isVolumeLost),
  );
  const mayJoin = !startsAlone(input) && left.length >= quorumOf(voters.length);
  return judged.flatMap(({ name, instance, report, health: { isHealthy } }) => {
    // Without a quorum a voter answers but does not get ready, and a new member exits.
    const isJoining = mayJoin && recorded.some((one) => one.name === name && one.isLearner);
    const isExcused = report !== undefined || (isJoining && !(instance && lacksImage(instance)));
    if (lacksVoters && isExcused) return [];
    const last = before.find((one) => one.name === name);
    const restartCount = instance?.restartCount ?? 0;
    const restarts = Math.max(0, restartCount - (last?.restartCount ?? restartCount));
    const isSame = last?.isHealthy === isHealthy && !(isHealthy && restarts > 0);
    const since = isSame ? last.since : new Date(nowMs).toISOString();
    return [{ name, isHealthy, since, restartCount, crashes: (last?.crashes ?? 0) + restarts }];
  });
}

/** The survivor of a recovery and the founder of a restore start without any other member. */
export function startsAlone({ state }: PlanInput): boolean {
  return state.mode === 'Recovering' || !state.hasFormed;
}

/** A member that must keep its image can fail the rest of the template, but is no canary. */
function isChanged(input: PlanInput, member: MemberState, keptImage: string | undefined): boolean {
  const { template } = input.state;
  const { workload, isUpdated, health } = member;
  if (workload?.isAltered && !health.isHealthy) return false;
  if (isUpdated || workload?.template === undefined) return isUpdated;
  const image = (health.isHealthy ? undefined : keptImage) ?? template.image;
  return isUnproven(input, member) && hasSameSettings(workload.template, { ...template, image });
}

function isUnproven({ cluster }: PlanInput, { workload }: MemberState): boolean {
  const good = lastGoodOf(cluster);
  return (
    good !== undefined &&
    workload?.template !== undefined &&
    !hasSameSettings(workload.template, good)
  );
}

/** A dead node, a lost or refused volume, a stop, or data that is still loading. */
function hasOtherCause(input: PlanInput, member: MemberState): boolean {
  const { workload, instance, volume, report, loss, intent, health } = member;
  if (health.isHealthy) return false;
  if (intent === 'remove' || intent === 'stop' || report?.isLoading === true) return true;
  if (workload?.isBeingDeleted !== false) return true;
  if ((loss ?? volume?.refusal ?? nodeTroubleOf(input, member)) !== undefined) return true;
  if (instance === undefined) return false;
  const isRestoring = instance.restoringSinceMs !== undefined && !lacksImage(instance);
  if (isRestoring || instance.isNodeGone) return true;
  return instance.isBeingDeleted || awaitsRestart(instance, workload);
}

/** Says how the member has failed; undefined while it may still come up. */
export function failureOf(input: PlanInput, changed: ChangedMember): string | undefined {
  const member = input.state.members.find(({ name }) => name === changed.name);
  if (member === undefined || changed.isHealthy || member.instance?.isBeingDeleted)
    return undefined;
  const { name, instance } = member;
  const container = instance?.container;
  const why = reasonOf(member);
  if (changed.crashes >= restartsMax && container !== undefined && container.state !== 'running') {
    return `${name} kept crashing (${why})`;
  }
  if (input.nowMs < failsAtMs(input, changed)) return undefined;
  const how = isUnstartable(member) ? 'could not start' : 'missed the progress deadline';
  return `${name} ${how} (${why})`;
}

/** When an unhealthy member fails the update, if it stays as it is. */
export function failsAtMs({ cluster, state }: PlanInput, { name, since }: ChangedMember): number {
  const { deadlineMs } = cluster.spec.updateStrategy ?? strategyByDefault;
  const isQuick = state.members.some((one) => one.name === name && isUnstartable(one));
  return Date.parse(since) + Math.max(stuckMsMax, isQuick ? 0 : deadlineMs);
}

/** A pod without a node is not, because an autoscaler may need minutes to add one. */
function isUnstartable({ workload, instance }: MemberState): boolean {
  if (workload?.refusal !== undefined) return true;
  return instance !== undefined && isStuck(instance) && !needsNode(instance);
}

/** Whether the member's process serves nothing and will not, so that ending it costs no vote. */
export function isFailing(input: PlanInput, member: MemberState): boolean {
  const { cluster, state } = input;
  const { name, instance, report, isLearner } = member;
  if (instance?.isBeingDeleted !== false) return false;
  if (isStuck(instance)) return true;
  if (isServing(member)) return false;
  const { container, restartCount } = instance;
  // `etcd-ts up` has no back-off state, and counts planned restarts, which end with 0.
  if (container.state === 'terminated' && container.exitCode !== 0 && restartCount >= restartsMax)
    return true;
  const isIdle = report === undefined || isLearner || !(hasQuorum(state) || state.isElecting);
  // A rollback that a new spec has ended may have brought its member up already.
  const { failedMember, phase } = cluster.status?.update ?? {};
  const isOver = phase === 'RolledBack' && input.askedUpdate?.isHeld !== true;
  if (failedMember === name && !isOver && isUnproven(input, member)) return isIdle;
  // No update judges a member that hangs after a manual edit, or on a template that the spec left.
  return hangs(input, member);
}

function illMsOf({ cluster, nowMs }: PlanInput, { name }: MemberState): number {
  const before = cluster.status?.members.find((one) => one.name === name);
  return before?.isHealthy === false ? nowMs - Date.parse(before.lastTransitionTime) : 0;
}

/** Whether the member that failed the update has not come up since, if only as a learner. */
export function isStillFailed(input: PlanInput, member: MemberState): boolean {
  const isNamed = input.cluster.status?.update?.failedMember === member.name;
  return isNamed && (member.report === undefined || illMsOf(input, member) >= stuckMsMax);
}

function hangs(input: PlanInput, member: MemberState): boolean {
  const { cluster } = input;
  const { name, report } = member;
  const before = cluster.status?.members.find((one) => one.name === name);
  const { deadlineMs } = cluster.spec.updateStrategy ?? strategyByDefault;
  if (illMsOf(input, member) < Math.max(deadlineMs, stuckMsMax)) return false;
  // An open stream, or an answer in the last pass, shows that it has only missed one.
  if ((report ?? member.logEnd) !== undefined || before?.version) return false;
  const isSuspect = member.workload?.isAltered === true || isUnproven(input, member);
  return isSuspect && !hasOtherCause(input, member);
}

/** Whether the member is down for a cause that another template may end. */
export function cannotStart(input: PlanInput, member: MemberState): boolean {
  if (member.workload === undefined && input.observed.refusedWrites?.length) return true;
  return (
    isFailing(input, member) || (member.instance?.heldBy ?? member.workload?.refusal) !== undefined
  );
}

/** Whether the present pod has had its chance. A missing node or mount is not the image's fault. */
export function staysDown(input: PlanInput, member: MemberState): boolean {
  const { instance, report } = member;
  if (!instance || report || isServing(member) || needsNode(instance)) return false;
  if (hasOtherCause(input, member)) return false;
  const { container, lastEnd } = instance;
  const { deadlineMs } = input.cluster.spec.updateStrategy ?? strategyByDefault;
  const isLate = container.state === 'running' && input.nowMs - container.startedMs >= deadlineMs;
  return isStuck(instance) || lastEnd !== '' || (isLate && hangs(input, member));
}
