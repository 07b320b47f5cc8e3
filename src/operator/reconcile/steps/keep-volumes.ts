import type { StepInput, StepOutcome } from '../../model/outcome.ts';
import { event } from '../member-changes.ts';

/**
 * What is to be kept must be safe at the moment when the cluster is deleted, and nothing of ours
 * runs at that moment. So a changed retention policy comes before everything else, paused or not,
 * with a quorum or without, and in a write of its own that no other change can spoil.
 */
export function keepVolumes({ cluster, observed }: StepInput): StepOutcome {
  const isOwned = cluster.spec.storageSpec.retentionPolicy.whenDeleted === 'Delete';
  // Nothing is added to what is on its way out; what is to be kept may still be saved.
  if (isOwned && cluster.metadata.isBeingDeleted) return { then: 'continue' };
  const changed = observed.volumes.filter(
    (volume) =>
      volume.isOwned === !isOwned &&
      (!volume.isRetained || volume.keptUntilMs !== undefined) &&
      volume.state !== 'deleting',
  );
  if (changed.length === 0) return { then: 'continue' };
  const names = changed.map(({ name }) => name).join(', ');
  const message = isOwned
    ? `${names}: deleted with the cluster from now on`
    : `${names}: kept when the cluster is deleted`;
  return {
    then: 'act',
    reason: 'TrackingVolumes',
    actions: [
      ...changed.map(
        ({ memberName, id: volumeId, name: volumeName }) =>
          ({ kind: 'own-volume', memberName, volumeId, volumeName, isOwned }) as const,
      ),
      event('Normal', 'VolumeRetention', message),
    ],
  };
}
