import { event, volumeNamed } from '../../core/action.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { keptMembers, ownMembers } from '../../core/state.ts';
import { act, type PlanInput, proceed, subReconciler } from '../../core/step.ts';

/**
 * Passes the manifest's VolumeAttributesClass on to the bound claims. Kubernetes refuses it on
 * unbound claims. It also refuses to take a class off a volume, so without the field the claims
 * stay as they are.
 */
export const modifyVolumes = subReconciler({ order: 'Volumes', needs: ['disks'] }, (input) => {
  const { spec, status } = input.cluster;
  const { storageClassName, volumeAttributesClassName: wanted } = spec.storageSpec;
  // Volumes whose members are moving to another storage class may have another driver, and are
  // skipped. So this step waits until the status lists those volumes.
  if (wanted === undefined || status?.storage?.storageClassName !== storageClassName)
    return proceed;
  for (const { name, volume } of keptMembers(input.state)) {
    if (volume?.state !== 'bound' || (volume.attributesClassName ?? wanted) === wanted) continue;
    if (status?.storage?.otherClass.includes(volume.id)) continue;
    const action = {
      kind: 'modify-volume',
      ...volumeNamed(volume),
      attributesClassName: wanted,
    } as const;
    if (isBackingOff(input, action)) continue;
    const message = `volume of ${name}: VolumeAttributesClass ${wanted} requested`;
    return act('TrackingVolumes', [action, event('Normal', 'VolumeModified', message)]);
  }
  return proceed;
});

/** Lists the volumes that lack the class that their claim requests. A driver may never apply it. */
export function unmodifiedVolumes({ state }: PlanInput): readonly string[] {
  return ownMembers(state).flatMap(({ volume }) =>
    volume?.state === 'bound' && volume.modification !== undefined
      ? `${volume.name} does not have VolumeAttributesClass ${volume.attributesClassName} yet ` +
        `(${volume.modification})`
      : [],
  );
}
