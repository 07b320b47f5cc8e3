import { type Action, podNamed, workloadNamed } from '../../core/action.ts';
import { isOfRestoredCluster } from '../../core/active-restore.ts';
import { act, subReconciler } from '../../core/step.ts';

/**
 * An in-memory volume lives and dies with its pod, and a StatefulSet makes a new pod by itself. So
 * such pods are created with a scheduling gate. The first pod is recorded on the workload, and then
 * its gate is removed. Any later pod has an empty disk, so it stays gated, and its member is
 * replaced. An operator that crashes between the two actions finds the record and removes the gate
 * in its next reconcile pass.
 */
export const trackVolumes = subReconciler({ order: 'Pods', goesFirst: true }, (input) => {
  const { cluster, observed, state } = input;
  const isRestoring = state.lifecycle === 'Restoring';
  const actions = observed.workloads.flatMap((workload): Action[] => {
    const { memberName, volumeId, isBeingDeleted } = workload;
    if (isBeingDeleted) return [];
    // A late creation may bring back a workload that a restore has deleted, without its record.
    if (isRestoring && !isOfRestoredCluster(cluster, workload.bootstrap)) return [];
    const volume = observed.volumes.find(
      (one) => one.memberName === memberName && !one.isRetained && one.state !== 'deleting',
    );
    if (volumeId === '' && volume !== undefined) {
      return [{ kind: 'record-volume', ...workloadNamed(workload), volumeId: volume.id }];
    }
    const gated = observed.pods.find(
      (one) => one.memberName === memberName && one.isGated && !one.isBeingDeleted,
    );
    if (gated === undefined || gated.uid !== volumeId) return [];
    return [{ kind: 'start-instance', ...podNamed(gated) }];
  });
  return act('TrackingVolumes', actions);
});
