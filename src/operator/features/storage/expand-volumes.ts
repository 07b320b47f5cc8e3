import { bytesOf } from '../../../base/text/quantity.ts';
import { withRemedies } from '../../api/conditions.ts';
import { type Action, event, volumeNamed } from '../../core/action.ts';
import { keptMembers } from '../../core/state.ts';
import { act, fail, proceed, subReconciler } from '../../core/step.ts';
import { loweredRequest, volumeGrowth } from '../../core/template/volume-growth.ts';

/**
 * Expands existing claims to the wanted size (volume-growth.ts), one per pass. That needs no
 * quorum, because a full disk may be why the quorum is lost. Every reconcile pass retries a refused
 * request, because the class or a quota may have changed.
 */
export const expandVolumes = subReconciler({ order: 'Volumes', needs: ['disks'] }, (input) => {
  const { volumeSizeRequest } = input.cluster.spec.storageSpec;
  const { size: wanted } = volumeGrowth(input.cluster, input.state);
  const refused: { readonly text: string; readonly size: string; readonly action: Action }[] = [];
  for (const { name, volume } of keptMembers(input.state)) {
    if (volume?.state !== 'bound' || !(bytesOf(wanted) > bytesOf(volume.sizeRequest))) continue;
    const action: Action = { kind: 'grow-volume', ...volumeNamed(volume), sizeRequest: wanted };
    if (volume.refusedSize?.size === wanted) {
      // A claim whose member is about to move to another storage class need not grow.
      if (input.cluster.status?.storage?.otherClass.includes(volume.id)) continue;
      const { why } = volume.refusedSize;
      const size = volume.sizeRequest;
      refused.push({ text: `${volume.name} stays at ${size}: ${why}`, size, action });
      continue;
    }
    const message = `volume of ${name}: ${wanted} requested instead of ${volume.sizeRequest}`;
    const actions = [action, event('Normal', 'VolumeExpanded', message)];
    return act('ExpandingVolumes', actions);
  }
  const [first] = refused;
  if (first === undefined) return proceed;
  const [cure, storageSpec] =
    wanted === volumeSizeRequest
      ? ['set volumeSizeRequest back to what they have', { volumeSizeRequest: first.size }]
      : ['set autoGrow.enabled to false', { autoGrow: { enabled: false } }];
  const message = `volumes cannot grow to ${wanted} (${first.text})`;
  const retries = refused.map(({ action }) => action);
  return withRemedies(fail('ExpandingVolumes', message, retries), {
    action: `Set allowVolumeExpansion on their storage class, or ${cure}`,
    command: input.settings.advice.patch(input.cluster, { storageSpec }),
  });
});

/**
 * Lowers a size request of the operator that the driver rejects, once neither the manifest nor the
 * data needs that size. Only a quorum's reports show what the data needs.
 */
export const withdrawExpansions = subReconciler(
  { order: 'Volumes', needs: ['disks', 'quorum'] },
  ({ cluster, state }) => {
    const { size: wanted } = volumeGrowth(cluster, state);
    const actions = keptMembers(state).flatMap(({ name, volume }): Action[] => {
      if (volume?.state !== 'bound' || !volume.resizeFailure || !volume.hasGrown) return [];
      const sizeRequest = loweredRequest(volume, wanted);
      if (bytesOf(sizeRequest) >= bytesOf(volume.sizeRequest)) return [];
      // An API server without RecoverVolumeExpansionFailure lowers no request.
      if (volume.refusedSize?.size === sizeRequest) return [];
      const message = `volume of ${name}: ${sizeRequest} requested, because its driver has not provided ${volume.sizeRequest}`;
      return [
        { kind: 'grow-volume', ...volumeNamed(volume), sizeRequest },
        event('Normal', 'ExpansionWithdrawn', message),
      ];
    });
    return act('ExpandingVolumes', actions);
  },
);
