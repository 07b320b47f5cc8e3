/**
 * The building blocks of operations such as scaling and replacement: adding, promoting, stopping
 * and removing a member. Each change first passes the gate, the quorum checks in gate.ts.
 */

import type { Reason } from '../../api/reasons.ts';
import { type Action, event, type Permit, workloadNamed } from '../action.ts';
import { hasUndamagedVoter } from '../damage.ts';
import { reconcileLimits } from '../limits.ts';
import {
  freeNames,
  joiningBootstrap,
  joiningIdentity,
  memberPlan,
  volumePlan,
} from '../member-plans.ts';
import { withReason } from '../member-reason.ts';
import type { ObservedWorkload } from '../observed.ts';
import { isStuckTerminating } from '../pod-state.ts';
import {
  type ClusterState,
  isHealthy,
  isInMemory,
  isLost,
  type MemberState,
  membersToCall,
  ownMembers,
  voters,
} from '../state.ts';
import { act, blockedBy, fail, type PlanInput, type StepOutcome, waitFor } from '../step.ts';
import { isRestartDue } from '../template/data-format.ts';
import { newVolumeSize } from '../template/volume-growth.ts';
import { withheldRemoval } from '../unsupported-members.ts';
import {
  type Change,
  type Exemption,
  exempt,
  gate,
  isUnreadyBySidecar,
  requestPermit,
} from './gate.ts';
import type { Turn } from './request.ts';

/**
 * Checks the gate. A leader first transfers leadership, and is disrupted in a later reconcile pass.
 */
export function gated(
  input: PlanInput,
  change: Change,
  reason: Reason,
  plan: (permit: Permit) => readonly Action[],
): StepOutcome {
  const { state } = input;
  const answer = requestPermit(input, change);
  if ('wait' in answer) return blockedBy(reason, answer.wait);
  const actions = plan(answer.permit);
  if (change.kind === 'add' || !change.member.isLeader) return act(reason, actions);
  // Transferring leadership needs a login and a ready voter. Without them a restart or a stop goes
  // ahead, because a leader that shuts down transfers leadership by itself.
  const cannot =
    state.isLoginRefused ||
    voters(state).length === 1 ||
    isUnreadyBySidecar(change.member) ||
    !hasUndamagedVoter(state.members);
  const isStopped = change.kind === 'restart' || change.kind === 'stop';
  return cannot && isStopped
    ? act(reason, actions)
    : planLeaderTransfer(state, change.member, reason);
}

/**
 * Deletes the workloads (StatefulSets) that are not being deleted yet, without the gate's checks.
 */
export function stopAll(
  exemption: Exemption,
  workloads: readonly (ObservedWorkload | undefined)[],
): readonly Action[] {
  return workloads.flatMap((workload) =>
    workload?.isBeingDeleted === false
      ? [{ kind: 'delete-member', ...workloadNamed(workload), permit: exempt(exemption, workload) }]
      : [],
  );
}

/**
 * The next leader is a healthy, undamaged voter, preferably updated, with the most advanced log.
 */
export function planLeaderTransfer(
  state: ClusterState,
  leader: MemberState,
  reason: Reason,
): StepOutcome {
  const [target] = voters(state)
    .filter((member) => member !== leader && isHealthy(member) && !member.damage)
    .sort(
      (a, b) =>
        Number(b.isUpdated) - Number(a.isUpdated) ||
        (b.report?.raftIndex ?? 0) - (a.report?.raftIndex ?? 0) ||
        (a.identity?.ordinal ?? Infinity) - (b.identity?.ordinal ?? Infinity),
    );
  if (target?.listed === undefined) {
    return blockedBy(reason, `no healthy member can take over from the leader ${leader.name}`);
  }
  const move = { fromName: leader.name, toName: target.name, toId: target.listed.id };
  return act(reason, [
    { kind: 'move-leader', ...move, via: [leader.name] },
    event('Normal', 'LeaderMoved', `moved leadership from ${leader.name} to ${target.name}`),
  ]);
}

export const copyWaitReason = 'WaitingForOtherClusters';

export function addLearner(
  input: PlanInput,
  name: string,
  peerUrl: string,
  reason: Reason,
): StepOutcome {
  const outcome = gated(input, { kind: 'add' }, reason, () => [
    { kind: 'add-learner', memberName: name, peerUrl, via: membersToCall(input.state) },
    event('Normal', 'LearnerAdded', `added ${name} as a learner`),
  ]);
  if (outcome.then !== 'act' || !input.observed.isCopyHeldBack) return outcome;
  const message =
    `${name} is added once fewer clusters are copying data to new members; ` +
    "the operator's maxConcurrentCopies sets how many may";
  return { ...blockedBy(copyWaitReason, message), ms: reconcileLimits.stableWaitMs };
}

export function promote(input: PlanInput, member: MemberState, reason: Reason): StepOutcome {
  const { name, listed } = member;
  return gated(input, { kind: 'promote', member }, reason, () => [
    {
      kind: 'promote-member',
      memberName: name,
      memberId: listed?.id ?? 0n,
      via: membersToCall(input.state),
    },
    event('Normal', 'MemberPromoted', `${name} has caught up and is now a voter`),
  ]);
}

/**
 * Removes the member from etcd. Its workload and volume are deleted afterwards, as leftovers. That
 * order is crash-safe: a process without a member is harmless, while a member without a process is
 * a lost voter.
 */
export function removal(
  { state }: PlanInput,
  member: MemberState,
  why: string,
  permit: Permit,
): readonly Action[] {
  const { name } = member;
  const memberId = member.listed?.id ?? 0n;
  const message = `removed member ${name} (${memberId.toString(16)}): ${why}`;
  return [
    {
      kind: 'remove-member',
      memberName: name,
      memberId,
      permit,
      via: membersToCall(state).filter((one) => one !== name),
    },
    ...(isLost(member) ? [event('Warning', 'VolumeLost', `${name}: ${why}`)] : []),
    event(isLost(member) ? 'Warning' : 'Normal', 'MemberRemoved', message),
  ];
}

export function retire(input: PlanInput, member: MemberState, why: string): Turn {
  const withheld = withheldRemoval(input, member);
  if (withheld) return withheld;
  const plan = (permit: Permit) => removal(input, member, why, permit);
  return {
    phase: 'Leaving',
    outcome: gated(input, { kind: 'retire', member }, 'RemovingMember', plan),
  };
}

/** A member joins as a learner, gets a volume and a process, and votes once it has caught up. */
export function join(input: PlanInput, predecessor?: string): Turn {
  // etcd allows only one learner, so this continues with a learner that another operation has
  // added.
  const learner = ownMembers(input.state).find(({ isLearner }) => isLearner);
  if (learner !== undefined)
    return {
      phase: 'Joining',
      successor: learner.name,
      outcome: catchUp(input, learner, predecessor),
    };
  const [name] = freeNames(input, 1);
  const outcome = name
    ? addLearner(input, name, joiningIdentity(input, name).peerUrl, 'AddingMember')
    : fail('AddingMember', 'no member name is free');
  return { phase: 'Joining', successor: name, outcome };
}

function catchUp(input: PlanInput, learner: MemberState, predecessor?: string): StepOutcome {
  const { name, workload, report, verdict, isUpdated } = learner;
  if (workload === undefined && !isLost(learner)) return start(input, learner, predecessor);
  if (!isHealthy(learner)) {
    const wait = isUpdated && verdict.cause === undefined && !learner.damage ? waitFor : blockedBy;
    return wait('PromotingMember', `learner ${withReason(learner)}`);
  }
  // A learner reports damage in its database only on its Failover.Observe stream, so that stream
  // must be connected before the learner is promoted.
  const stream = input.observed.streams.find(({ memberName }) => memberName === name);
  if (stream && (stream.state.kind !== 'connected' || stream.podUid !== learner.pod?.uid))
    return waitFor('PromotingMember', `learner ${name} has not reported on its store yet`);
  // Once the learner is the second voter, it could not restart without an outage.
  const mayRestart = gate(input, { kind: 'restart', member: learner }) === undefined;
  if (voters(input.state).length === 1 && mayRestart && isRestartDue(input, learner))
    return blockedBy('PromotingMember', `learner ${name} gets the new template first`);
  // etcd's own rule, applied to the applied index, which is never ahead of the log.
  if ((report?.raftAppliedIndex ?? 0) < input.state.leaderIndex * reconcileLimits.promoteRatio) {
    return waitFor('PromotingMember', `learner ${name} is catching up`);
  }
  return promote(input, learner, 'PromotingMember');
}

/**
 * Creates a member's volume and then its workload. A member that has a volume keeps its identity.
 */
export function start(
  input: PlanInput,
  { name, pod, volume }: MemberState,
  predecessor?: string,
): StepOutcome {
  const { cluster, state } = input;
  // The old pod must end first, unless it is on a dead node, where it never ends. The new pod then
  // starts once the old pod is gone.
  if (pod?.isBeingDeleted === true && !isStuckTerminating(pod, input.nowMs)) {
    return blockedBy('AddingMember', `the old process of ${name} still exists`);
  }
  const hasClaim = !isInMemory(cluster);
  if (hasClaim && volume === undefined) {
    // The other volumes may have outgrown the manifest's size.
    const plan = { ...volumePlan(input, name), sizeRequest: newVolumeSize(cluster, state) };
    return act('AddingMember', [{ kind: 'ensure-volume', volume: plan }]);
  }
  if (hasClaim && volume?.state === 'deleting') {
    return blockedBy('AddingMember', `the old volume of ${name} still exists`);
  }
  const volumeId = hasClaim ? (volume?.id ?? '') : '';
  const plan = memberPlan(input, name, { bootstrap: joiningBootstrap(input, name), volumeId });
  return act('AddingMember', [
    { kind: 'ensure-member', member: { ...plan, ...(predecessor && { predecessor }) } },
    event('Normal', 'MemberStarted', `started member ${name}`),
  ]);
}
