import { isSuccessors, openRestore } from '../../api/replaced-cluster.ts';
import { describeSource } from '../../api/restore-spec.ts';
import type { Action } from '../../model/action.ts';
import type { ObservedWorkload, ReplacedVolume } from '../../model/observed.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { restoringOf } from '../../model/restore-trial.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, waitFor } from '../member-changes.ts';

/**
 * Shuts down the old cluster once the trial of `spec.restore` has passed (try-restore.ts): it stops
 * every member, then sets every volume aside. The bootstrap steps do the rest. All members stop at
 * once, because a remaining quorum would acknowledge writes that are about to be discarded.
 *
 * The recorded cluster id does not change here, so a restarted operator resumes this step. Members
 * and volumes carry marks that show whether they belong to the new cluster.
 */
export function replaceCluster(input: PlanInput): StepOutcome {
  const { cluster, observed } = input;
  const restore = openRestore(cluster);
  if (restore === undefined) return takeBack(input);
  if (restoringOf(input) === undefined) {
    return waitFor('Restoring', 'another backup is asked for, which is to be tried first');
  }
  const old = observed.workloads.filter(({ birth }) => !isSuccessors(cluster, birth));
  const stopping = stop(input, old, [
    event(
      'Warning',
      'RestoreStarted',
      `cluster ${restore.replaces} is being replaced by ${describeSource(restore)}`,
    ),
  ]);
  if (stopping !== undefined) return stopping;
  const left = observed.volumes.filter(
    ({ replaces, isRetained, state }) =>
      replaces !== restore.replaces && !isRetained && state !== 'deleting',
  );
  if (cluster.spec.storageSpec.medium === 'Memory' || left.length === 0) {
    return { then: 'continue' };
  }
  return {
    then: 'act',
    reason: 'Restoring',
    actions: left.map(
      ({ memberName, id: volumeId, name: volumeName }): Action => ({
        kind: 'set-volume-aside',
        ...{ memberName, volumeId, volumeName, clusterId: restore.replaces },
      }),
    ),
  };
}

/** Returns undefined once the workloads and their processes are gone. */
function stop(
  { observed }: PlanInput,
  workloads: readonly ObservedWorkload[],
  more: readonly Action[],
): StepOutcome | undefined {
  const running = workloads.filter(({ isBeingDeleted }) => !isBeingDeleted);
  if (running.length > 0) {
    const deletions = running.map(
      ({ memberName, uid }): Action => ({ kind: 'delete-member', memberName, uid }),
    );
    return { then: 'act', reason: 'Restoring', actions: [...deletions, ...more] };
  }
  const staying = observed.workloads.filter((one) => !workloads.includes(one));
  const names = observed.instances
    .map(({ memberName }) => memberName)
    .filter((name) => !staying.some(({ memberName }) => memberName === name));
  const left = new Set([...names, ...workloads.map(({ memberName }) => memberName)]);
  if (left.size === 0) return undefined;
  return waitFor('Restoring', `${[...left].sort().join(', ')}: the old process is stopping`);
}

/**
 * Rolls back a restore that was removed from the manifest before the new cluster formed: the old
 * cluster resumes on its own volumes. It refuses if the new cluster may have served, because
 * acknowledged writes must not be lost.
 */
function takeBack(input: PlanInput): StepOutcome {
  const { cluster, observed } = input;
  const recorded = cluster.status?.clusterID ?? '';
  const successors = observed.workloads.filter(({ birth }) => isSuccessors(cluster, birth));
  const own = (observed.replacedVolumes ?? []).filter(({ clusterId }) => clusterId === recorded);
  if (recorded === '' || (successors.length === 0 && own.length === 0)) return { then: 'continue' };
  if (own.length === 0 || observed.instances.some(mayHaveServed)) {
    const message =
      `a backup takes the place of cluster ${recorded}, and that cannot be taken back any more: put ` +
      'spec.restore back until status.clusterID is another one';
    return { then: 'fail', reason: 'Restoring', message };
  }
  const stopping = stop(input, successors, []);
  if (stopping !== undefined) return stopping;
  const made = observed.volumes.filter(({ replaces }) => replaces === recorded);
  return {
    then: 'act',
    reason: 'Restoring',
    actions: [
      ...made.map(
        ({ memberName, id: volumeId, name: volumeName }): Action => ({
          kind: 'set-volume-aside',
          ...{ memberName, volumeId, volumeName, clusterId: `${recorded}-unused` },
        }),
      ),
      ...own.map(returning),
      event('Normal', 'RestoreTakenBack', `cluster ${recorded} goes on with its own data`),
    ],
  };
}

function mayHaveServed(instance: PlanInput['observed']['instances'][number]): boolean {
  return instance.restored !== undefined || instance.container.state === 'running';
}

function returning({ memberName, id: volumeId, name: volumeName }: ReplacedVolume): Action {
  return { kind: 'take-volume-back', memberName, volumeId, volumeName };
}
