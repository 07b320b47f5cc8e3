import { event } from '../../core/action.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { isOnLeavingVolume } from '../../core/member-health.ts';
import { freeNames, joiningIdentity, wantedMembers } from '../../core/member-plans.ts';
import { canAdd, canPromote, disturbedVoter, planRemoval } from '../../core/safety.ts';
import {
  firstBy,
  isMeantToRun,
  isServing,
  type MemberState,
  ownMembers,
  via,
  withReason,
} from '../../core/state.ts';
import {
  act,
  fail,
  type PlanInput,
  proceed,
  type StepOutcome,
  step,
  waitFor,
} from '../../core/step.ts';
import { isAskedToLeave, isDown } from '../replacement/feature.ts';

/**
 * Scales by one member at a time. A new member is added as a learner, gets a volume and a process
 * (workloads.ts) and is then promoted, so every voter has caught up. A surplus member is removed
 * from etcd before its process stops.
 */
export const scaleMembers = step({ needs: ['quorum'] }, (input) => {
  const own = ownMembers(input.state);
  const wanted = wantedMembers(input);
  // etcd allows one learner, and promoteLearner is waiting for it.
  const hasLearner = own.some(({ isLearner }) => isLearner);
  if (own.length > (hasLearner ? wanted : input.cluster.spec.size)) return scaleIn(input, own);
  return own.length < wanted && !hasLearner ? scaleOut(input) : proceed;
});

function scaleOut(input: PlanInput): StepOutcome {
  const { state } = input;
  if (!canAdd(state))
    return waitFor('AddingMember', 'too many voters are unhealthy to add a member');
  const [name] = freeNames(input, 1);
  if (name === undefined) return fail('AddingMember', 'no member name is free');
  const { peerUrl } = joiningIdentity(input, name);
  return act('AddingMember', [
    { kind: 'add-learner', memberName: name, peerUrl, via: via(state) },
    event('Normal', 'LearnerAdded', `added ${name} as a learner`),
  ]);
}

/**
 * Prefers a learner, a member that a user has given up, a failed, a moving, an unready or an
 * outdated one. A successor is unready until its first probe, and must not leave again for that.
 */
function scaleIn(input: PlanInput, own: readonly MemberState[]): StepOutcome {
  const { cluster, state } = input;
  const victim = firstBy(
    own.filter((member) => isMeantToRun(member) || member.intent === 'replace'),
    (member) =>
      Number(member.isLearner) * 32 +
      Number(isOnLeavingVolume(member) || isAskedToLeave(input, member)) * 16 +
      Number(isDown(input, member)) * 8 +
      Number(member.intent === 'exchange') * 4 +
      Number(!isServing(member)) * 2 +
      Number(member.intent !== 'keep'),
  );
  if (victim === undefined) return proceed;
  const disturbed = disturbedVoter(state, victim);
  if (disturbed !== undefined && !victim.isLearner && isServing(victim)) {
    return waitFor('RemovingMember', `waiting for ${disturbed.name} before removing a member`);
  }
  const cause =
    victim.intent === 'exchange'
      ? 'another member has taken its place'
      : `the cluster ${victim.isLearner ? 'needs only' : 'is scaled to'} ${cluster.spec.size}`;
  const why = isAskedToLeave(input, victim) ? 'its replacement was asked for' : cause;
  return planRemoval(state, victim, 'RemovingMember', why);
}

/** Promotes a learner that has caught up. Learners added by hand are left alone. */
export const promoteLearner = step({ needs: ['quorum'] }, (input) => {
  const { state } = input;
  const own = ownMembers(state);
  const learner = own.find(({ isLearner }) => isLearner);
  if (learner?.listed === undefined || own.length > wantedMembers(input)) return proceed;
  const { name, listed, report, health } = learner;
  if (!health.isHealthy) return waitFor('PromotingMember', `learner ${withReason(learner)}`);
  // etcd's own rule, applied to the applied index, which is never ahead of the log.
  if ((report?.raftAppliedIndex ?? 0) < state.leaderIndex * reconcileLimits.promoteRatio) {
    return waitFor('PromotingMember', `learner ${name} is catching up`);
  }
  if (!canPromote(state, learner)) {
    return waitFor('PromotingMember', `too many voters are unhealthy to promote ${name}`);
  }
  return act('PromotingMember', [
    { kind: 'promote-member', memberName: name, memberId: listed.id, via: via(state) },
    event('Normal', 'MemberPromoted', `${name} has caught up and is now a voter`),
  ]);
});
