import { bytesOf } from '../../api/quantity.ts';
import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { ownMembers } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { volumeGrowth } from '../../model/volume-growth.ts';
import { event } from '../member-changes.ts';

/**
 * Expands existing claims to the wanted size (volume-growth.ts), one per pass. This step comes late
 * so that a storage class that cannot expand blocks no other change. Every pass retries a refused
 * request, because the class or a quota may have changed.
 */
export function ensureVolumes(input: PlanInput): StepOutcome {
  const { medium, volumeSizeRequest } = input.cluster.spec.storageSpec;
  if (medium === 'Memory') return { then: 'continue' };
  const { size: wanted } = volumeGrowth(input.cluster, input.picture);
  const refused: { readonly text: string; readonly action: Action }[] = [];
  for (const { name, volume } of ownMembers(input.picture)) {
    if (volume?.state !== 'bound' || !(bytesOf(wanted) > bytesOf(volume.sizeRequest))) continue;
    const action: Action = {
      kind: 'grow-volume',
      memberName: name,
      volumeId: volume.id,
      volumeName: volume.name,
      sizeRequest: wanted,
    };
    if (volume.refusedSize?.size === wanted) {
      const { why } = volume.refusedSize;
      refused.push({ text: `${volume.name} stays at ${volume.sizeRequest}: ${why}`, action });
      continue;
    }
    const message = `volume of ${name}: ${wanted} requested instead of ${volume.sizeRequest}`;
    const actions = [action, event('Normal', 'VolumeExpanded', message)];
    return { then: 'act', reason: 'ExpandingVolumes', actions };
  }
  const [first] = refused;
  if (first === undefined) return { then: 'continue' };
  const cure =
    wanted === volumeSizeRequest
      ? 'set volumeSizeRequest back to what they have'
      : 'set autoGrow.enabled to false';
  return {
    then: 'fail',
    reason: 'ExpandingVolumes',
    message:
      `volumes cannot grow to ${wanted} (${first.text}); ${cure}, or use a storage class that ` +
      'allows expansion',
    retries: refused.map(({ action }) => action),
  };
}
