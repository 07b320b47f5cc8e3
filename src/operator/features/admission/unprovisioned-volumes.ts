import { event, volumeNamed } from '../../core/action.ts';
import { stopAll } from '../../core/operations/phases.ts';
import { phaseRequester } from '../../core/operations/request.ts';
import { isStuckTerminating } from '../../core/pod-state.ts';
import { act, proceed, waitFor } from '../../core/step.ts';

/**
 * Replaces a claim that never got a volume once the manifest names another storage class or
 * VolumeAttributesClass. Neither can change on such a claim, and it holds no data. The member's
 * workload (StatefulSet) is deleted first, because it records the claim's UID.
 */
export const recreateUnprovisioned = phaseRequester(
  { kind: 'Repair', cause: 'StorageClass', rank: 'Bootstrap', phase: 'Stopping' },
  { order: 'Data', needs: ['disks'] },
  ({ cluster, state, nowMs }) => {
    const { storageClassName, volumeAttributesClassName } = cluster.spec.storageSpec;
    // A pod on a dead node never ends, and a wait for it would hold up every other change to the
    // members.
    const member = state.members
      .filter(({ pod }) => !pod || !isStuckTerminating(pod, nowMs))
      .find(
        ({ volume }) =>
          volume?.awaits !== undefined &&
          (volume.awaits.className !== storageClassName ||
            // A claim without a VolumeAttributesClass can still get a class after it is bound.
            ![undefined, volumeAttributesClassName].includes(volume.awaits.attributesClassName)),
      );
    if (member?.volume === undefined) return proceed;
    const { name, volume, workload, pod } = member;
    if (workload?.isBeingDeleted === false)
      return act('ReplacingMember', stopAll('NoVolume', [workload]));
    if ((workload ?? pod) !== undefined || volume.state === 'deleting') {
      return waitFor('ReplacingMember', `the unused claim of ${name} is being deleted`);
    }
    const message = `deleted ${volume.name}: it got no volume, and the manifest names another class`;
    return act('ReplacingMember', [
      { kind: 'delete-volume', ...volumeNamed(volume) },
      event('Normal', 'VolumeDeleted', message),
    ]);
  },
);
