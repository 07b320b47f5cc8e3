import { isSuccessors, openRestore } from '../../api/replaced-cluster.ts';
import { describeSource } from '../../api/restore-spec.ts';
import type { Action } from '../../model/action.ts';
import type { ObservedWorkload, ReplacedVolume } from '../../model/observed.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { restoringOf } from '../../model/restore-trial.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, waitFor } from '../member-changes.ts';

/**
 * `spec.restore`, once its backup has proved good (try-restore.ts), and as far as it ends the
 * cluster that there is: every member stops, then every volume is set aside. The steps of a new
 * cluster do the rest, which begins with the backup. All members at once, because a quorum that
 * goes on would acknowledge writes that are given up.
 *
 * An operator that ends anywhere leaves the recorded id as it was, so the next one goes on here.
 * Which members and volumes are the successor's, they say themselves.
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

/** undefined when none of them is left, nor any process. */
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
 * The manifest does not ask for the restore any more, and the successor has not formed: the wrong
 * backup, or a change of mind. The cluster goes on with the data that were set aside. Not so when
 * the successor may have served: what it acknowledged must not be lost for a line in a manifest.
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
