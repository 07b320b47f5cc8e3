import { type Action, event, workloadNamed } from '../../core/action.ts';
import { activeRestore, isOfRestoredCluster } from '../../core/active-restore.ts';
import { isStuckTerminating } from '../../core/member-health.ts';
import { stopAll } from '../../core/operations/phases.ts';
import { requester } from '../../core/operations/request.ts';
import { quorumOf } from '../../core/state.ts';
import { act, chore, proceed, waitFor } from '../../core/step.ts';

/**
 * Memory volumes live and die with their pod, and a StatefulSet makes a new pod by itself. Such
 * pods are created gated. The first one is tied to its member (recorded on the workload), then let
 * run; any later one has an empty disk, stays gated, and its member is replaced. An operator that
 * crashes between the two actions finds the record and opens the gate in its next pass.
 */
export const trackVolumes = chore({ needs: [], goesFirst: true }, ({ cluster, observed }) => {
  const actions = observed.workloads.flatMap((workload): Action[] => {
    const { memberName, volumeId, isBeingDeleted } = workload;
    if (isBeingDeleted) return [];
    // A late creation may bring back a workload that a restore has deleted, without its record.
    if (activeRestore(cluster) && !isOfRestoredCluster(cluster, workload.bootstrap)) return [];
    const volume = observed.volumes.find(
      (one) => one.memberName === memberName && !one.isRetained && one.state !== 'deleting',
    );
    if (volumeId === '' && volume !== undefined) {
      return [{ kind: 'record-volume', ...workloadNamed(workload), volumeId: volume.id }];
    }
    const gated = observed.instances.find(
      (one) => one.memberName === memberName && one.isGated && !one.isBeingDeleted,
    );
    if (gated === undefined || gated.uid !== volumeId) return [];
    return [
      { kind: 'start-instance', memberName, instanceName: gated.name, instanceUid: gated.uid },
    ];
  });
  return act('TrackingVolumes', actions);
});

/**
 * Starts the bootstrap over if too many Memory founders lose their data before the cluster forms,
 * through a drain or a new template. Their new pods stay gated, because their identities may have
 * voted, so no leader can be elected. Deleting the rest loses nothing more.
 */
export const restartBootstrap = requester(
  { kind: 'Bootstrap', cause: 'NewCluster', phase: 'Stopping', needs: ['unformed', 'memory'] },
  (input) => {
    const { cluster, state, observed, nowMs } = input;
    // A restart that has begun is always finished, even after an operator crash.
    if (observed.workloads.some(({ isBeingDeleted }) => isBeingDeleted)) {
      const rest = stopAll('NotFormed', observed.workloads);
      if (rest.length === 0) return waitFor('Bootstrapping', 'the initial members are stopping');
      return act('Bootstrapping', rest);
    }
    // A restore has stopped all members. It takes a name that no pod on a dead node holds.
    const awaited = observed.instances.filter(
      (one) => activeRestore(cluster) === undefined || !isStuckTerminating(one, nowMs),
    );
    const stopping = awaited.some(
      ({ memberName }) => !observed.workloads.some((one) => one.memberName === memberName),
    );
    if (stopping) return waitFor('Bootstrapping', 'the initial members are stopping');
    const [first] = observed.workloads;
    if (first === undefined) return proceed;
    const founders = first.bootstrap.initialCluster.length;
    const { length: lost } = state.members.filter(({ loss }) => loss);
    if (founders - lost >= quorumOf(founders)) return proceed;
    const why = `${lost} of ${founders} initial members lost their in-memory data before the cluster had formed`;
    return act('Bootstrapping', [
      ...stopAll('NotFormed', observed.workloads),
      event('Warning', 'BootstrapStarted', `${why}; starting over`),
    ]);
  },
);
