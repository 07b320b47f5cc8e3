/**
 * Replaces the members that have found damage in their databases (stores), or says why a person
 * must act.
 */

import { withRemedies } from '../../api/conditions.ts';
import { hasUndamagedVoter } from '../../core/damage.ts';
import { withReason } from '../../core/member-reason.ts';
import { promotedTimeOf } from '../../core/operations/endpoint-sync.ts';
import { planLeaderTransfer } from '../../core/operations/phases.ts';
import { replaceAnnotation } from '../../core/operations/remedy.ts';
import { rebuildMember, replaceMember } from '../../core/operations/replace-member.ts';
import { memberSubject, type OperationRequest, requester } from '../../core/operations/request.ts';
import {
  firstBy,
  isHealthy,
  isInMemory,
  isLost,
  isMoving,
  isOnlyDamaged,
  type MemberState,
  ownMembers,
  voters,
} from '../../core/state.ts';
import { blockedBy, fail, type PlanInput, type StepOutcome } from '../../core/step.ts';
import { isDown } from '../../core/verdict.ts';
import { keptVolumeRemedy, keptVolumes, lastCopyAdvice } from './damage-advice.ts';

const cause = 'Damaged';
/**
 * A bad node or a bug may damage every new member too. Replacing stops after this many damaged
 * volumes.
 */
const KEPT_VOLUMES_MAX = 3;
/**
 * In-memory members leave no volumes to count, so a member is replaced only if it has lasted this
 * long.
 */
const LASTED_MS_MIN = 3_600_000;

/**
 * Replaces one member at a time. A damaged learner goes first: etcd allows only one learner, so no
 * other member's replacement could join while it is there.
 */
export const replaceDamaged = requester({ order: 'Data', needs: ['quorum'] }, (input) => {
  const { cluster, state } = input;
  const damaged = ownMembers(state).filter(
    (one) => one.damage && !isLost(one) && !cluster.status?.fencedMembers?.includes(one.name),
  );
  // A damaged voter that also has another problem goes before the other voters, because their
  // replacements would wait until it is healthy.
  const member = firstBy(damaged, (one) => (one.isLearner ? 2 : Number(!isOnlyDamaged(one))));
  if (member === undefined) return [];
  const lastCopy = lastCopyAdvice(input);
  if (lastCopy) return [waiting(member, { then: 'fail', ...lastCopy })];
  const why = `its store is damaged: ${member.damage}`;
  if (!member.isLearner) return [replaceVoter(input, member, why)];
  return [heldForRepeats(input, member) ?? rebuildMember(input, member, cause, why)];
});

function replaceVoter(input: PlanInput, member: MemberState, why: string): OperationRequest {
  const { cluster, state } = input;
  // This rank is more urgent than the first restart of an update (the canary) and than the takeover
  // of an existing etcd, which would otherwise wait for this member's health.
  const exchange = { kind: 'Replace', cause, rank: 'Rebuild' } as const;
  const hasSuccessor = !isMoving(state.takeover) && ownMembers(state).length > cluster.spec.size;
  const held = hasSuccessor
    ? undefined
    : (heldForOthers(input, member) ?? heldForRepeats(input, member));
  if (held) return held;
  // A member that is down is removed first: it has no vote to keep, and etcd adds no member while a
  // voter is down.
  if (member.verdict.state === 'Down' && isDown(input, member))
    return rebuildMember(input, member, cause, why);
  // During a takeover, the damaged member is only removed. The takeover then finds that a member is
  // missing, and adds the replacement itself.
  if (isMoving(state.takeover)) {
    const isShort = voters(state).length < cluster.spec.size;
    const wait = blockedBy(
      'ReplacingMember',
      `the damaged ${member.name} leaves once no voter is missing`,
    );
    return isShort ? waiting(member, wait) : rebuildMember(input, member, cause, why);
  }
  const request = replaceMember(input, member, { ...exchange, why });
  // The new member gets the leader's snapshot, so the leader must be undamaged. A damaged leader
  // usually transfers the leadership by itself.
  const isLedByDamaged = state.leader?.damage && hasUndamagedVoter(state.members);
  return isLedByDamaged && !state.isLoginRefused
    ? { ...request, outcome: planLeaderTransfer(state, state.leader, 'ReplacingMember') }
    : request;
}

/**
 * Waits for other unhealthy voters. A voter that is only damaged holds nothing up, because each is
 * replaced in its turn, from an undamaged voter.
 */
function heldForOthers({ state }: PlanInput, member: MemberState): OperationRequest | undefined {
  const ill = voters(state).find((one) => one !== member && !isHealthy(one) && !isOnlyDamaged(one));
  const message = ill && `the damaged ${member.name} is replaced after ${withReason(ill)}`;
  return message ? waiting(member, blockedBy('ReplacingMember', message)) : undefined;
}

/**
 * Holds a replacement back if so many members were damaged that a person should look first.
 * Otherwise returns undefined.
 */
export function heldForRepeats(
  input: PlanInput,
  member: MemberState,
): OperationRequest | undefined {
  const { cluster, settings, state, nowMs } = input;
  const kept = keptVolumes(input);
  const leaving = state.members.filter(({ isRemoved, damage }) => isRemoved && damage);
  const isNew =
    member.isLearner || nowMs - Date.parse(promotedTimeOf(input, member) ?? '') < LASTED_MS_MIN;
  if (isInMemory(cluster) ? !isNew : kept.length + leaving.length < KEPT_VOLUMES_MAX)
    return undefined;
  const why = isInMemory(cluster) ? 'it is new itself' : 'three damaged volumes are kept already';
  const failure = fail(
    'DamageRepeats',
    `${member.name} is damaged and is not replaced, because ${why}. Check the nodes' disks and memory`,
  );
  const request = {
    action: `To replace ${member.name} anyway`,
    command: settings.advice.annotate(
      cluster,
      replaceAnnotation,
      `${member.listed?.id.toString(16)}`,
    ),
  };
  const remedy = kept.length > 0 ? keptVolumeRemedy(input, kept) : request;
  const held = waiting(member, withRemedies(failure, remedy));
  // Without `needsSuccessor`, scaling would remove the learner as surplus, and add the next
  // learner.
  return member.isLearner ? { ...held, needsSuccessor: true } : held;
}

/**
 * Builds a request that only reports. A failure gets a more urgent rank than a wait, so that the
 * status shows the failure and not a wait that it causes. Requests that can act go before both.
 */
function waiting(member: MemberState, outcome: StepOutcome): OperationRequest {
  return {
    kind: 'Repair',
    cause,
    rank: outcome.then === 'fail' ? 'Rebuild' : 'Last',
    phase: 'Waiting',
    ...memberSubject(member),
    outcome,
  };
}
