import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { type Action, event, stopAll, volumeNamed, workloadNamed } from '../../core/action.ts';
import { isOverdue } from '../../core/member-health.ts';
import {
  joiningBootstrap,
  memberPlan,
  volumePlan,
  wantedMembers,
} from '../../core/member-plans.ts';
import { isInMemory, isMeantToRun, type MemberState, ownMembers } from '../../core/state.ts';
import {
  act,
  alsoInRecovery,
  type PlanInput,
  proceed,
  type StepOutcome,
  step,
  waitFor,
} from '../../core/step.ts';
import type { ObservedVolume } from '../storage/observed.ts';
import { volumeGrowth } from '../storage/volume-growth.ts';

/** Keeps a workload for every member, and none for a removed one. */

/**
 * A newly added learner gets a volume and then a process. A deleted workload is recreated on its
 * old volume with its old identity. A learner beyond a reduced size is left to scaleMembers.
 */
export const createWorkloads = step({ needs: ['quorum'] }, (input) => {
  const own = ownMembers(input.state);
  const isSurplus = own.length > wantedMembers(input);
  return createFirst(
    input,
    own.filter(({ isLearner }) => !isLearner || !isSurplus),
  );
});

/**
 * Without a quorum every member that has a volume gets a workload, because the quorum may depend on
 * it. Its peers refuse it if it was removed.
 */
export const recreateWorkloads = step(
  { needs: ['formed', 'noQuorum'], modes: alsoInRecovery },
  (input) =>
    createFirst(
      input,
      input.state.members.filter(({ volume }) => volume?.state === 'bound'),
    ),
);

function createFirst(input: PlanInput, members: readonly MemberState[]): StepOutcome {
  const { cluster, state } = input;
  const member = members.find((one) => one.workload === undefined && isMeantToRun(one));
  if (member === undefined) return proceed;
  const { name, instance, volume } = member;
  // A pod on a dead node must not hold up the other members. Its successor starts once it is gone.
  if (instance?.isBeingDeleted === true && !isOverdue(instance, input.nowMs)) {
    return waitFor('AddingMember', `the old process of ${name} still exists`);
  }
  const hasClaim = !isInMemory(cluster);
  if (hasClaim && volume === undefined) {
    // The other volumes may have outgrown the manifest's size.
    const plan = { ...volumePlan(input, name), sizeRequest: volumeGrowth(cluster, state).size };
    return act('AddingMember', [{ kind: 'ensure-volume', volume: plan }]);
  }
  if (hasClaim && volume?.state === 'deleting') {
    return waitFor('AddingMember', `the old volume of ${name} still exists`);
  }
  const volumeId = hasClaim ? (volume?.id ?? '') : '';
  const plan = memberPlan(input, name, { bootstrap: joiningBootstrap(input, name), volumeId });
  return act('AddingMember', [
    { kind: 'ensure-member', member: plan },
    event('Normal', 'MemberStarted', `started member ${name}`),
  ]);
}

/**
 * Resets a manually scaled workload to one replica: zero is a missing member, and two would share a
 * disk. This needs no quorum, because the quorum may depend on that member.
 */
export const resetReplicas = step({ needs: [], modes: alsoInRecovery }, ({ state }) => {
  const actions = state.members.filter(isMeantToRun).flatMap(({ workload }): Action[] => {
    if (workload === undefined || workload.replicas === 1 || workload.isBeingDeleted) return [];
    const message = `StatefulSet ${workload.name} was manually scaled to ${workload.replicas}; reverted to 1 replica`;
    return [
      { kind: 'run-member', ...workloadNamed(workload) },
      event('Warning', 'PutBack', message),
    ];
  });
  return act('PuttingBack', actions);
});

/**
 * Deletes a removed member's workload, then releases its volume according to the retention policy.
 * It relies only on the confirmed list, so it also finishes an interrupted removal and cleans up
 * after `etcdctl member remove`.
 */
export const removeLeftovers = step({ needs: ['quorum'] }, ({ cluster, state, nowMs }) => {
  const removed = state.members.filter(({ intent }) => intent === 'remove');
  const running = removed.find(({ workload }) => workload?.isBeingDeleted === false);
  if (running !== undefined) {
    const message = `stopped ${running.name}: it is not a member any more`;
    return act('RemovingMember', [
      ...stopAll([running.workload]),
      event('Normal', 'WorkloadDeleted', message),
    ]);
  }
  for (const { name, workload, instance, volume } of removed) {
    const isLeft = volume !== undefined && volume.state !== 'deleting';
    // Kubernetes holds a deleted claim until its pod has ended. Releasing it now applies
    // `whenScaled` even if the cluster is deleted while the pod is still stopping.
    if (isLeft && volume.isOwned !== undefined) return release(cluster, volume);
    if (workload !== undefined) return waitFor('RemovingMember', `${name} is being deleted`);
    // Memory: the volume is the pod itself and goes with it. A dead node never confirms the end.
    if (volume && instance && !isOverdue(instance, nowMs))
      return waitFor('RemovingMember', `the process of ${name} is stopping`);
    if (isLeft) return release(cluster, volume);
  }
  return proceed;
});

function release({ spec }: EtcdCluster, volume: ObservedVolume): StepOutcome {
  const { memberName: name } = volume;
  const isKept =
    spec.storageSpec.retentionPolicy.whenScaled === 'Retain' && volume.state !== 'lost';
  return act('RemovingMember', [
    { kind: isKept ? 'retain-volume' : 'delete-volume', ...volumeNamed(volume) },
    isKept
      ? event(
          'Normal',
          'VolumeRetained',
          `retained the volume of ${name}; its name is not used again`,
        )
      : event('Normal', 'VolumeDeleted', `deleted the volume of ${name}`),
  ]);
}
