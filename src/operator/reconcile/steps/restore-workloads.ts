import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { ownMembers, type Picture, type PictureMember } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { volumeGrowth } from '../../model/volume-growth.ts';
import { event, waitFor } from '../member-changes.ts';
import { joiningBirth, memberPlan, volumePlan, wantedMembers } from '../member-plans.ts';

/**
 * Creates the workloads that members lack. A newly added learner gets a volume and then a process.
 * A deleted workload is recreated on its old volume with its old identity.
 */
export function restoreWorkloads(input: PlanInput): StepOutcome {
  const { picture } = input;
  if (!picture.hasFormed) return { then: 'continue' };
  for (const member of workloadless(input, picture)) {
    const { ordinal, name, volume } = member;
    if (ordinal === undefined || member.isVolumeLost) continue;
    if (member.instance?.isBeingDeleted === true) {
      return waitFor('AddingMember', `the old process of ${name} is still there`);
    }
    const isMemory = input.cluster.spec.storageSpec.medium === 'Memory';
    if (!isMemory && volume === undefined) {
      // The other volumes may have outgrown the manifest's size.
      const { size: sizeRequest } = volumeGrowth(input.cluster, picture);
      const volume = { ...volumePlan(input, name), sizeRequest };
      return act([{ kind: 'ensure-volume', volume }]);
    }
    if (!isMemory && volume?.state === 'deleting') {
      return waitFor('AddingMember', `the old volume of ${name} is still there`);
    }
    const birth = joiningBirth(input, picture, name);
    const volumeId = isMemory ? '' : (volume?.id ?? '');
    const plan = memberPlan(input, picture, { name, ordinal, birth, volumeId });
    return act([
      { kind: 'ensure-member', member: plan },
      event('Normal', 'MemberStarted', `started member ${name}`),
    ]);
  }
  return { then: 'continue' };
}

/**
 * Returns the listed members without a workload. Without a confirmed list, every member that has a
 * volume counts, because the quorum may depend on it. Its peers refuse it if it was removed.
 */
function workloadless(input: PlanInput, picture: Picture): readonly PictureMember[] {
  const candidates =
    picture.list === undefined
      ? picture.members.filter(({ volume }) => volume?.state === 'bound')
      : ownMembers(picture).filter((member) => !isSurplusLearner(input, picture, member));
  return candidates.filter(({ workload }) => workload === undefined);
}

/** Whether the size was reduced while this learner was being added; scale-members removes it. */
function isSurplusLearner(input: PlanInput, picture: Picture, member: PictureMember): boolean {
  return member.isLearner && ownMembers(picture).length > wantedMembers(input, picture);
}

function act(actions: readonly Action[]): StepOutcome {
  return { then: 'act', reason: 'AddingMember', actions };
}

/**
 * Resets a manually scaled workload to one replica: zero is a missing member, and two would share a
 * disk. This needs no quorum, because the quorum may depend on that member.
 */
export function runWorkloads({ observed, picture }: PlanInput): StepOutcome {
  const scaled = observed.workloads.filter(({ memberName, replicas, isBeingDeleted }) => {
    const member = picture.members.find(({ name }) => name === memberName);
    return replicas !== 1 && !isBeingDeleted && member?.isVolumeLost !== true;
  });
  if (scaled.length === 0) return { then: 'continue' };
  return {
    then: 'act',
    reason: 'PuttingBack',
    actions: scaled.flatMap(({ memberName, uid, replicas }) => [
      { kind: 'run-member', memberName, uid } as const,
      event(
        'Warning',
        'PutBack',
        `StatefulSet ${memberName} had been scaled to ${replicas} by hand; it has 1 replica again`,
      ),
    ]),
  };
}
