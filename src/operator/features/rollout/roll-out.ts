import { describeAction, event, workloadNamed } from '../../core/action.ts';
import type { MemberPlan, MemberTemplate } from '../../core/member-plan.ts';
import { memberPlan } from '../../core/member-plans.ts';
import type { ObservedInstance } from '../../core/observed.ts';
import { disturbedVoter, planHandOver } from '../../core/safety.ts';
import { firstBy, type MemberState, ownMembers, voters, withReason } from '../../core/state.ts';
import {
  act,
  alsoInRecovery,
  type PlanInput,
  proceed,
  type StepOutcome,
  step,
  waitFor,
} from '../../core/step.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { recentRefusals } from '../admission/observed.ts';
import { isBorrowing } from '../restore/founder-restore.ts';
import { isFailing } from '../upgrades/judge-members.ts';
import { hasTemplate } from './template.ts';

/** A process that has not started by then waits for something, such as a volume or a sidecar. */
const startMsMax = 30_000;

const askedRestart = 'the restart that was asked for';

/**
 * Rolls a new template out one member at a time: unhealthy members and learners, then followers
 * from the highest ordinal down, then the leader after a handover. Each restart waits until all
 * other voters are healthy, so the operator never takes two down.
 */
export const rollOut = step({ needs: ['quorum'] }, (input) => {
  const { state } = input;
  const next = firstBy(ownMembers(state).filter(isOutdated), ({ isLeader, isLearner, health }) => {
    if (isLeader) return 0;
    return health.isHealthy && !isLearner ? 1 : 2;
  });
  if (next === undefined) return proceed;
  // Members that only a sidecar keeps unready do vote, and would wait for each other for ever.
  const disturbed = isHeld(next)
    ? voters(state).find((one) => !one.health.isHealthy && !isHeld(one))
    : disturbedVoter(state, next);
  if (disturbed !== undefined) {
    return waitFor('RollingOut', `the next member waits for ${withReason(disturbed)}`);
  }
  // A handover request needs a login; without one, the leader hands over itself when stopped.
  if (next.isLeader && !isHeld(next) && voters(state).length > 1 && !state.isLoginRefused) {
    return planHandOver(state, next, 'RollingOut');
  }
  return update(input, next);
});

function isHeld({ health, instance, report }: MemberState): boolean {
  return report !== undefined && !health.isHealthy && health.reason === instance?.heldBy;
}

/**
 * Stops a workload from restarting its instance by itself, once that runs its template. Otherwise
 * `kubectl rollout restart` would stop all members at once; so it only marks them as outdated.
 */
export const holdRestarts = step({ needs: ['quorum'] }, ({ state, observed, nowMs }) => {
  const resting = recentRefusals(observed.refusedWrites, nowMs);
  const actions = ownMembers(state).flatMap(({ workload, instance }) => {
    if (workload?.isRolling !== true || workload.isBeingDeleted) return [];
    if (instance?.isBeingDeleted !== false || instance.revision !== workload.revision) return [];
    const hold = { kind: 'settle-member', ...workloadNamed(workload) } as const;
    return resting.some(({ what }) => what === describeAction(hold)) ? [] : [hold];
  });
  return act('HoldingRestarts', actions);
});

/**
 * Restarts a founder without the account and labels of its restore. This comes before others join,
 * because those labels may keep it out of the members' mesh or network policy.
 */
export const rollOutFounder = step({ needs: ['quorum'] }, (input) => {
  const isDue = input.observed.workloads.some(({ templateHash }) => isBorrowing(templateHash));
  return isDue ? rollOut(input) : proceed;
});

/**
 * Updates members that are stuck (admission, mounts, images, scheduling, crashes) or cut off for
 * lack of certificates, even without a quorum. They lose nothing by a restart, and the new template
 * may be the fix. A member between two pods is not stuck.
 */
export const rollOutStopped = step({ needs: ['formed'], modes: alsoInRecovery }, (input) => {
  const { members, tls } = input.state;
  const isLate = ({ waitingSinceMs = Infinity }: ObservedInstance): boolean =>
    input.nowMs - waitingSinceMs > startMsMax;
  const stopped = members
    .filter(isOutdated)
    .find(
      (one) =>
        tls.isCutOff ||
        one.workload?.refusal !== undefined ||
        isFailing(input, one) ||
        (one.instance?.isBeingDeleted === false && isLate(one.instance)),
    );
  return stopped === undefined ? proceed : update(input, stopped);
});

function isOutdated({ intent, workload }: MemberState): boolean {
  return intent === 'update' && workload?.isBeingDeleted === false;
}

function update(input: PlanInput, { name, workload }: MemberState): StepOutcome {
  if (workload === undefined) return proceed;
  const { cluster, state } = input;
  const isSame = hasTemplate(cluster, state, workload) && !isBorrowing(workload.templateHash);
  const cause = workload.isRestartAsked ? askedRestart : 'the quota that fits its larger volume';
  const member = memberPlan(input, name, workload);
  const what = isSame ? cause : changesOf(workload.template, member);
  const notice = workload.isAltered
    ? event('Warning', 'PutBack', `StatefulSet ${workload.name} was modified manually; reverted`)
    : event('Normal', 'RollOutMember', `${name} gets ${what}`);
  return act('RollingOut', [{ kind: 'ensure-member', member }, notice]);
}

/** The values of options and pod templates may be secret, so an event names only their fields. */
function changesOf(had: MemberTemplate | undefined, plan: MemberPlan): string {
  const words = {
    image: `image ${plan.image}`,
    etcdOptions: 'other etcdOptions',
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
