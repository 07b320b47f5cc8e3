import { reconcileLimits } from '../../model/limits.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { learners, ownMembers, type Picture, via } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, waitFor } from '../member-changes.ts';
import { wantedMembers } from '../member-plans.ts';
import { canPromote } from '../safety.ts';

/** Promotes a learner that has caught up. Learners added by hand are left alone. */
export function promoteLearner(input: PlanInput): StepOutcome {
  const { picture } = input;
  const learner = learners(picture).find(({ ordinal }) => ordinal !== undefined);
  if (learner?.listed === undefined) return { then: 'continue' };
  if (ownMembers(picture).length > wantedMembers(input, picture)) return { then: 'continue' };
  const { name, listed, report, health } = learner;
  if (!health.isHealthy) return waitFor('PromotingMember', `learner ${name}: ${health.reason}`);
  if (!hasCaughtUp(picture, report?.raftAppliedIndex ?? 0)) {
    return waitFor('PromotingMember', `learner ${name} is catching up`);
  }
  if (!canPromote(picture, learner)) {
    return waitFor('PromotingMember', `too many voters are unhealthy to promote ${name}`);
  }
  return {
    then: 'act',
    reason: 'PromotingMember',
    actions: [
      { kind: 'promote-member', memberName: name, memberId: listed.id, via: via(picture) },
      event('Normal', 'MemberPromoted', `${name} has caught up and votes now`),
    ],
  };
}

/** Applies etcd's 90 % rule to the applied index, which is never ahead of the log. */
function hasCaughtUp(picture: Picture, appliedIndex: number): boolean {
  return appliedIndex >= picture.leaderIndex * reconcileLimits.promoteRatio;
}
