import { type Action, event, volumeNamed } from '../../core/action.ts';
import type { ObservedVolume } from '../../core/observed/storage.ts';
import { haltReasonOf } from '../../core/state.ts';
import { act, type PlanInput, proceed, type StepOutcome, subReconciler } from '../../core/step.ts';

/**
 * Applies `whenDeleted` to the volumes' owner references. The operator does not take part in a
 * deletion, so the references must be right beforehand. This step therefore runs even while the
 * cluster is paused, and uses a separate write that no other change can make fail.
 */
export const applyRetention = subReconciler(
  { order: 'Data', goesFirst: true },
  ({ cluster, observed }) => {
    const isOwned = cluster.spec.storageSpec.retentionPolicy.whenDeleted === 'Delete';
    // While the cluster is being deleted, a volume may still lose its owner reference, and so be
    // saved. But no volume gets an owner reference then.
    if (isOwned && cluster.metadata.isBeingDeleted) return proceed;
    const changed = observed.volumes.filter(
      (volume) =>
        volume.isOwned === !isOwned &&
        (!volume.isRetained || volume.keptUntilMs !== undefined) &&
        volume.state !== 'deleting',
    );
    if (changed.length === 0) return proceed;
    const names = changed.map(({ name }) => name).join(', ');
    const message = isOwned
      ? `${names}: deleted with the cluster from now on`
      : `${names}: kept when the cluster is deleted`;
    return act('TrackingVolumes', [
      ...changed.map((one): Action => ({ kind: 'own-volume', ...volumeNamed(one), isOwned })),
      event('Normal', 'VolumeRetention', message),
    ]);
  },
);

export function applyRetentionWhileHalted(input: PlanInput): StepOutcome {
  const isGivenBack = input.state.takeover === 'GivenBack';
  return haltReasonOf(input.cluster) || isGivenBack ? applyRetention.plan(input) : proceed;
}

/** Keeps the volume of a member that has left, until a user deletes it. */
export function retention(volume: ObservedVolume, why?: string): readonly Action[] {
  const what = `retained the volume of ${volume.memberName}${why ? `: ${why}` : ''}`;
  const message = `${what}; its name is not used again`;
  const notice = event('Normal', 'VolumeRetained', message);
  return [{ kind: 'retain-volume', ...volumeNamed(volume) }, notice];
}
