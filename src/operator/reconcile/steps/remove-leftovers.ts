import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { type PictureMember } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, waitFor } from '../member-changes.ts';

/**
 * Deletes a removed member's workload, then releases its volume according to the retention policy.
 * It relies only on the confirmed list, so it also finishes an interrupted removal and cleans up
 * after `etcdctl member remove`.
 */
export function removeLeftovers(input: PlanInput): StepOutcome {
  const { picture } = input;
  const removed = picture.members.filter(({ listed }) => listed === undefined);
  for (const { name, workload } of removed) {
    if (workload === undefined || workload.isBeingDeleted) continue;
    return act([
      { kind: 'delete-member', memberName: name, uid: workload.uid },
      event('Normal', 'WorkloadDeleted', `stopped ${name}: it is not a member any more`),
    ]);
  }
  for (const member of removed) {
    const { name, workload, instance, volume } = member;
    // Kubernetes holds a deleted claim until its pod has ended. Releasing it now applies
    // `whenScaled` even if the cluster is deleted while the pod is still stopping.
    const isClaim = volume?.isOwned !== undefined;
    if (isClaim && volume.state !== 'deleting') return act(releaseVolume(input, member));
    if (workload !== undefined) return waitFor('RemovingMember', `${name} is being deleted`);
    if (volume === undefined) continue;
    // Memory: the volume is the pod itself and goes with it.
    if (instance !== undefined) {
      return waitFor('RemovingMember', `the process of ${name} is stopping`);
    }
    if (volume.state !== 'deleting') return act(releaseVolume(input, member));
  }
  return { then: 'continue' };
}

function releaseVolume(input: PlanInput, { name, volume }: PictureMember): readonly Action[] {
  const { id: volumeId = '', name: volumeName = '' } = volume ?? {};
  const isKept = input.cluster.spec.storageSpec.retentionPolicy.whenScaled === 'Retain';
  if (isKept && volume?.state !== 'lost') {
    return [
      { kind: 'retain-volume', memberName: name, volumeId, volumeName },
      event('Normal', 'VolumeRetained', `kept the volume of ${name}; its name is not used again`),
    ];
  }
  return [
    { kind: 'delete-volume', memberName: name, volumeId, volumeName },
    event('Normal', 'VolumeDeleted', `deleted the volume of ${name}`),
  ];
}

function act(actions: readonly Action[]): StepOutcome {
  return { then: 'act', reason: 'RemovingMember', actions };
}
