import type { StepInput, StepOutcome } from '../../model/outcome.ts';
import { event } from '../member-changes.ts';

/**
 * Applies `whenDeleted` to the volumes' owner references. The operator does not take part in a
 * deletion, so they must be right beforehand. This step therefore runs first, even when paused or
 * without a quorum, and uses a separate write that no other change can make fail.
 */
export function keepVolumes({ cluster, observed }: StepInput): StepOutcome {
  const isOwned = cluster.spec.storageSpec.retentionPolicy.whenDeleted === 'Delete';
  // During a deletion volumes may still be saved, but none is added to it.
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
