import { changedOptions } from '../../api/cluster/maintenance.ts';
import type { Suggestion } from '../../api/cluster/remedies.ts';
import { defaultUpdateStrategy } from '../../api/cluster/upgrades.ts';
import { type Action, event, type Permit, workloadNamed } from '../../core/action.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { MemberPlan, MemberTemplate } from '../../core/member-plan.ts';
import { memberPlan } from '../../core/member-plans.ts';
import { withReason } from '../../core/member-reason.ts';
import { mayRemove, nonVotingPermit } from '../../core/operations/gate.ts';
import { gated } from '../../core/operations/phases.ts';
import { rebuildMember, replaceMember } from '../../core/operations/replace-member.ts';
import {
  memberSubject,
  type OperationRequest,
  operationsIn,
  requester,
  type Subject,
  subjectOf,
} from '../../core/operations/request.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { reschedulingBlocker } from '../../core/scheduling.ts';
import {
  firstBy,
  isHealthy,
  isInMemory,
  isServing,
  keptMembers,
  type MemberState,
  ownMembers,
  voters,
} from '../../core/state.ts';
import {
  act,
  blockedBy,
  meetsPreconditions,
  type PlanInput,
  subReconciler,
} from '../../core/step.ts';
import {
  dataImageOf,
  isRestartDue,
  isUpdatedExceptImage,
  refusesData,
  requiredImage,
} from '../../core/template/data-format.ts';
import { isRollingOut } from '../../core/template/last-good.ts';
import { hasTemplate } from '../../core/template/template.ts';
import { isDown } from '../../core/verdict.ts';
import { cannotStart } from '../../core/voting-status.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { hasRestoreSettings, usesRestoreIdentity } from '../../resources/founder-restore.ts';
import { staysDown } from '../upgrades/judge-members.ts';

const askedRestart = 'the requested restart';

/**
 * Requests a restart, or else a replacement, of each member that lacks the wanted template (image,
 * options and pod settings).
 */
export const rollOut = requester({ order: 'Template', needs: ['formed'] }, (input) => {
  const { cluster, state } = input;
  const members = keptMembers(state).filter(
    ({ name }) => !cluster.status?.fencedMembers?.includes(name),
  );
  const byMethod = Object.groupBy(members, (member) => updateMethod(input, member));
  const { restart = [], exchange: exchanged = [], rebuild: failed = [] } = byMethod;
  const repairs = restart.flatMap((member): readonly OperationRequest[] => {
    const permit = nonVotingPermit(member);
    if (permit === undefined) return [];
    const outcome = act('RollingOut', restartOf(input, member, permit));
    return [
      { kind: 'Repair', cause: 'Template', phase: 'Starting', ...memberSubject(member), outcome },
    ];
  });
  if (!meetsPreconditions(input, 'quorum')) return repairs;
  const isRollback =
    cluster.status?.update?.phase === 'RolledBack' && input.requestedUpdate?.isHeld;
  const subject = { kind: isRollback ? 'Rollback' : 'Update', cause: 'Template' } as const;
  const why = 'it is down, and the desired template cannot open its data';
  const leaving = firstBy(exchanged, (one) => Number(one.isLearner || !isServing(one)));
  const next = nextRestart(input, subject, restart);
  return [
    ...repairs,
    ...failed.map((member) => rebuildMember(input, member, 'Template', why)),
    ...awaitRestart(input, members, next.length > 0),
    ...(leaving ? [replaceMember(input, leaving, subject)] : []),
    ...next,
  ];
});

/**
 * How a member gets the template. `exchange` adds a new member (the successor) first, and `rebuild`
 * removes the member first.
 *
 * A member needs a successor if it is in memory, if no node both reaches its volume and fits the
 * new template, or if the wanted image cannot open its data. In that last case the member first
 * gets all of the template except the image, if the others need its vote or its image is untried.
 */
function updateMethod(
  input: PlanInput,
  member: MemberState,
): 'restart' | 'exchange' | 'rebuild' | 'none' {
  const { cluster } = input;
  const inPlace = isRestartDue(input, member) ? 'restart' : 'none';
  const mayLeave = mayRemove(input, member);
  if (member.workload === undefined) return 'none';
  if (member.isUpdated) {
    // During an update the refusal counts as a failure of the new template, and the rollback fixes
    // it.
    return refusesData(member) && !isRollingOut(cluster.status?.update) && mayLeave
      ? 'rebuild'
      : 'none';
  }
  if (isInMemory(cluster) && inPlace === 'none')
    return cannotStart(member) && mayLeave ? 'rebuild' : 'exchange';
  if (
    inPlace === 'restart' &&
    isServing(member) &&
    reschedulingBlocker(input, member)?.cause === 'Template'
  )
    return 'exchange';
  if (requiredImage(input, member) === undefined) return inPlace;
  if (isServing(member)) return 'exchange';
  const { givenImage, isUnstarted } = dataImageOf(input, member);
  const isNamed = cluster.status?.update?.failedMember === member.name;
  // An open Failover.Observe stream shows that the member runs, even if it has missed one call.
  const isSilent = (member.report ?? member.logEnd) === undefined;
  const hasFailed = givenImage
    ? isUpdatedExceptImage(input, member) && (isUnstarted === true || staysDown(input, member))
    : (member.pod && cannotStart(member)) || (isNamed && (isSilent || isDown(input, member)));
  return hasFailed && mayLeave ? 'rebuild' : inPlace;
}

/** Unhealthy members and learners go first, then followers from the highest ordinal down. */
function nextRestart(
  input: PlanInput,
  subject: Subject,
  due: readonly MemberState[],
): readonly OperationRequest[] {
  // A recorded restart that has not taken effect keeps its turn, and with it its deadline.
  const { operation } = input.cluster.status ?? {};
  const isRestart = operation?.phase === 'Starting' && operation.kind !== 'Defragment';
  const begun = isRestart ? operation.member : undefined;
  const member = firstBy(due, (candidate) => {
    const { name, isLeader, isLearner } = candidate;
    // A member that waits for its node goes last, so that it holds no other member up.
    if (reschedulingBlocker(input, candidate) !== undefined) return -2;
    if (isLeader) return -1;
    return name === begun ? 2 : Number(isLearner || !isHealthy(candidate));
  });
  if (member === undefined) return [];
  const outcome = gated(input, { kind: 'restart', member }, 'RollingOut', (permit) =>
    restartOf(input, member, permit),
  );
  const phase = outcome.then === 'act' ? 'Starting' : 'Waiting';
  // The member that has restored a backup has the pod labels of a restore, which may keep it out of
  // the members' service mesh. So it restarts before any member joins.
  const isFounder = usesRestoreIdentity(member.workload?.templateHash ?? '');
  const founder = isFounder && ({ kind: 'Restore', cause: 'Backup', rank: 'Repair' } as const);
  // Fewer than three voters cannot spare a member, so a cluster that is growing to three grows
  // first.
  const isEarly = voters(input.state).length < 3 && input.cluster.spec.size >= 3;
  const last = isEarly && !member.isLearner && ({ rank: 'Last' } as const);
  // The update's own deadline counts from the new pod, and must expire before this limit.
  const { deadlineMs } = input.cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const limitMs = deadlineMs + reconcileLimits.joinMsMax;
  const remedy = nodeRemedy(input, member);
  return [
    { ...subject, ...last, ...founder, ...memberSubject(member), phase, outcome, limitMs, remedy },
  ];
}

/** What ends the wait of a member whose node would not take its next pod. */
function nodeRemedy(input: PlanInput, member: MemberState): Suggestion | undefined {
  const lack = reschedulingBlocker(input, member);
  if (lack === undefined || lack.cause === 'Template') return undefined;
  const command =
    lack.cause === 'Taint'
      ? `kubectl taint node ${lack.nodeName} ${lack.key}-`
      : `kubectl uncordon ${lack.nodeName}`;
  return {
    cause: lack.cause === 'Taint' ? 'NodeTainted' : 'NodeCordoned',
    object: `node/${lack.nodeName}`,
    action: `Move ${member.name} with kubectl etcd replace, or make its node schedulable`,
    command,
  };
}

/**
 * A recorded restart lasts until its member is healthy. The quorum checks (gate.ts) hold the next
 * restart back meanwhile.
 */
function awaitRestart(
  { cluster }: PlanInput,
  members: readonly MemberState[],
  hasNext: boolean,
): readonly OperationRequest[] {
  return operationsIn(cluster.status).flatMap((one) => {
    const member = members.find(({ name }) => name === one.member);
    if (one.cause !== 'Template' || one.phase !== 'Starting' || one.kind === 'Repair') return [];
    if (!member?.isUpdated || isHealthy(member)) return [];
    const outcome = hasNext
      ? blockedBy('RollingOut', `the next member waits for ${withReason(member)}`)
      : blockedBy('WaitingForHealth', withReason(member));

    return [{ ...subjectOf(one), phase: 'Starting', outcome }];
  });
}

/**
 * Switches a member's StatefulSet back to OnDelete once its pod runs the template. Otherwise
 * `kubectl rollout restart` would stop all members at once. With OnDelete it only marks them as
 * outdated.
 */
export const holdRestarts = subReconciler({ needs: ['quorum'], goesFirst: true }, (input) => {
  const actions = ownMembers(input.state).flatMap(({ workload, pod }) => {
    if (workload?.isRolling !== true || workload.isBeingDeleted) return [];
    if (pod?.isBeingDeleted !== false || pod.revision !== workload.revision) return [];
    const hold = { kind: 'settle-member', ...workloadNamed(workload) } as const;
    return isBackingOff(input, hold) ? [] : [hold];
  });
  return act('HoldingRestarts', actions);
});

function restartOf(
  input: PlanInput,
  { name, workload }: MemberState,
  permit: Permit,
): readonly Action[] {
  if (workload === undefined) return [];
  const { cluster, state } = input;
  const isSame =
    hasTemplate(cluster, state, workload) && !hasRestoreSettings(workload.templateHash);
  const cause = workload.isRestartAsked ? askedRestart : 'the quota that fits its larger volume';
  const member = memberPlan(input, name, workload);
  const what = isSame ? cause : changesOf(workload.template, member);
  const notice = workload.isAltered
    ? event('Warning', 'PutBack', `StatefulSet ${workload.name} was modified manually; reverted`)
    : event('Normal', 'RollOutMember', `${name} gets ${what}`);
  return [{ kind: 'ensure-member', member, permit }, notice];
}

/** The values of options and pod templates may be secret, so an event names only their fields. */
function changesOf(had: MemberTemplate | undefined, plan: MemberPlan): string {
  const words = {
    image: `image ${plan.image}`,
    etcdOptions: `other ${changedOptions(had?.etcdOptions ?? [], plan.etcdOptions)}`,
    podTemplate: 'another podTemplate',
    memorySize: `volumeSizeRequest ${plan.memorySize}`,
    tls: 'other TLS settings',
    fastFailover: 'another fastFailover',
    restartedAt: askedRestart,
  };
  const changed = (Object.keys(words) as (keyof typeof words)[])
    .filter((key) => had && contentHash(had[key]) !== contentHash(plan[key]))
    .map((key) => words[key]);
  const template = `template ${plan.templateHash}`;
  return changed.length === 0 ? template : `${changed.join(' and ')} (${template})`;
}
