import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { ownMembers, type Picture, type PictureMember } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { volumeGrowth } from '../../model/volume-growth.ts';
import { event, waitFor } from '../member-changes.ts';
import { joiningBirth, memberPlan, volumePlan, wantedMembers } from '../member-plans.ts';

/**
 * Members that should run and have no workload. Two cases, one rule: a learner just added to
 * etcd's list gets its volume, then its process (the middle of a scale-out, also after a crash);
 * and a workload that somebody deleted comes back on the volume it left, with its identity.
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
      // The others may have outgrown the size that the manifest has.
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
 * With a confirmed list: listed members. Without one the list is out of reach precisely because
 * members are missing, so whoever left a volume comes back; had it been removed, its peers would
 * refuse it.
 */
function workloadless(input: PlanInput, picture: Picture): readonly PictureMember[] {
  const candidates =
    picture.list === undefined
      ? picture.members.filter(({ volume }) => volume?.state === 'bound')
      : ownMembers(picture).filter((member) => !isSurplusLearner(input, picture, member));
  return candidates.filter(({ workload }) => workload === undefined);
}

/** The size was reduced while it was being added: scale-members takes it back instead. */
function isSurplusLearner(input: PlanInput, picture: Picture, member: PictureMember): boolean {
  return member.isLearner && ownMembers(picture).length > wantedMembers(input, picture);
}

function act(actions: readonly Action[]): StepOutcome {
  return { then: 'act', reason: 'AddingMember', actions };
}

/**
 * A workload that was scaled by hand runs one process again: none means a member that is missing,
 * two would share a disk. Needs no quorum, because the missing one may be what the quorum lacks.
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
