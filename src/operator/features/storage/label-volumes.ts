import { volumeNamed } from '../../core/action.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { act, subReconciler } from '../../core/step.ts';
import { addedRecord } from '../../resources/added-metadata.ts';

/**
 * Passes a change of the manifest's labels and annotations on to the claims. Each claim records
 * what it got, so that keys removed from the manifest are deleted, and values that others rewrite
 * are left alone.
 */
export const labelVolumes = subReconciler({ order: 'Volumes', needs: ['disks'] }, (input) => {
  const { cluster, observed } = input;
  const wanted = addedRecord(cluster.spec.storageSpec);

  const actions = observed.volumes
    .filter(
      ({ added = wanted, isRetained, state }) =>
        added !== wanted && !isRetained && state !== 'deleting',
    )
    .map((volume) => ({ kind: 'label-volume', ...volumeNamed(volume) }) as const)
    .filter((action) => !isBackingOff(input, action));
  return act('TrackingVolumes', actions);
});
