import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { type Action, event, volumeNamed, workloadNamed } from '../../core/action.ts';
import type { ObservedVolume } from '../../core/observed/storage.ts';
import { start, stopAll } from '../../core/operations/phases.ts';
import {
  memberSubject,
  operationsIn,
  requested,
  requester,
} from '../../core/operations/request.ts';
import { unfinishedOperation } from '../../core/operations/size.ts';
import { isStuckTerminating } from '../../core/pod-state.ts';
import { isInMemory, keptMembers } from '../../core/state.ts';
import {
  act,
  meetsPreconditions,
  type PlanInput,
  proceed,
  type StepOutcome,
  subReconciler,
  waitFor,
} from '../../core/step.ts';
import { retention } from '../storage/retention.ts';

/**
 * Keeps a workload (StatefulSet) for every member, and deletes the workload of a removed member.
 */

/**
 * Recreates a deleted workload. A learner is skipped, because it gets its workload as it joins.
 * Without a quorum, every member with a volume gets a workload, because the quorum may depend on
 * it. That is safe even for a removed member, which its peers refuse.
 */
export const recreateWorkloads = requester({}, (input) =>
  keptMembers(input.state)
    .filter(({ workload, isLearner, volume }) => {
      if (workload !== undefined) return false;
      if (meetsPreconditions(input, 'quorum')) return !isLearner;
      return meetsPreconditions(input, 'formed', 'noQuorum') && volume?.state === 'bound';
    })
    .map((member) => ({
      kind: 'Repair',
      cause: 'Stopped',
      phase: 'Starting',
      ...memberSubject(member),
      outcome: start(input, member),
    })),
);

/**
 * Resets a manually scaled workload to one replica: zero is a missing member, and two would share a
 * disk. This needs no quorum, because the quorum may depend on that member.
 */
export const resetReplicas = subReconciler({ order: 'Pods', goesFirst: true }, ({ state }) => {
  const actions = keptMembers(state).flatMap(({ workload }): Action[] => {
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
export const removeLeftovers = requester({ needs: ['quorum'] }, (input) => {
  const subject = unfinishedOperation(input) ?? { kind: 'Repair', cause: 'Removed' };
  return requested({ ...subject, rank: 'Repair', phase: 'Leaving' }, planCleanup(input));
});

function planCleanup({ cluster, state, nowMs }: PlanInput): StepOutcome {
  const removed = state.members.filter(({ isRemoved }) => isRemoved);
  const running = removed.find(({ workload }) => workload?.isBeingDeleted === false);
  if (running !== undefined) {
    const message = `stopped ${running.name}: it is not a member any more`;
    return act('RemovingMember', [
      ...stopAll('Removed', [running.workload]),
      event('Normal', 'WorkloadDeleted', message),
    ]);
  }
  for (const { name, workload, pod, volume, damage } of removed) {
    const isLeft = volume !== undefined && volume.state !== 'deleting';
    // Kubernetes holds a deleted claim until its pod has ended. Releasing it now applies
    // `whenScaled` even if the cluster is deleted while the pod is still stopping.
    if (isLeft && volume.isOwned !== undefined) return release(cluster, volume, damage);
    if (workload !== undefined) return waitFor('RemovingMember', `${name} is being deleted`);
    // An in-memory volume ends with its pod, so wait for the pod, unless it is stuck on a dead
    // node.
    if (volume && pod && !isStuckTerminating(pod, nowMs))
      return waitFor('RemovingMember', `the process of ${name} is stopping`);
    if (isLeft) return release(cluster, volume, damage);
  }
  return proceed;
}

/**
 * Deletes or retains a removed member's volume. Only a member that the operator has removed itself
 * is known to have held nothing but this cluster's data. Any other member may be missing from the
 * list because the cluster has gone back to older data.
 */
function release(cluster: EtcdCluster, volume: ObservedVolume, damage?: string): StepOutcome {
  const { spec, status } = cluster;
  // A damaged store (database) is kept: the finding may be our own bug, and the store may have
  // records that the other members later turn out to lack.
  if (damage !== undefined && volume.state !== 'lost' && !isInMemory(cluster)) {
    const message = `the volume of ${volume.memberName} is kept until you delete it: ${damage}`;
    return act('RemovingMember', [
      { kind: 'retain-volume', ...volumeNamed(volume), damage },
      event('Normal', 'VolumeRetained', message),
    ]);
  }
  if (spec.storageSpec.retentionPolicy.whenScaled === 'Retain' && volume.state !== 'lost')
    return act('RemovingMember', retention(volume));
  const wasRemoved = operationsIn(status).some(
    ({ member, phase }) =>
      member === volume.memberName && (phase === 'Leaving' || phase === 'Joining'),
  );
  if (!wasRemoved && volume.state === 'bound' && volume.isOwned !== undefined) {
    const why =
      'the operator did not remove that member, so it may hold newer data than the cluster';
    return act('RemovingMember', retention(volume, why));
  }
  const notice = event('Normal', 'VolumeDeleted', `deleted the volume of ${volume.memberName}`);
  return act('RemovingMember', [{ kind: 'delete-volume', ...volumeNamed(volume) }, notice]);
}
