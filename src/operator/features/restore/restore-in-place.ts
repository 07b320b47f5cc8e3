import { describeSource, restoreRequest, seedOf } from '../../api/cluster/restore.ts';
import { withRemedies } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { type Action, event, volumeNamed } from '../../core/action.ts';
import {
  activeRestore,
  isOfRestoredCluster,
  restoredWorkloads,
} from '../../core/active-restore.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { ObservedVolume } from '../../core/observed/storage.ts';
import type { Observed, ObservedWorkload } from '../../core/observed.ts';
import { stopAll } from '../../core/operations/phases.ts';
import { requested, requester } from '../../core/operations/request.ts';
import { isRunning, isStuck, isUnschedulable, mayHaveServed } from '../../core/pod-state.ts';
import { reseedRemedy } from '../../core/restore-advice.ts';
import { isInMemory, type MemberState } from '../../core/state.ts';
import { act, fail, type PlanInput, proceed, type StepOutcome, waitFor } from '../../core/step.ts';
import { settingAside } from '../../resources/volume-commands.ts';
import { restoringOf } from './restore-trial.ts';

/**
 * A pod that is created this soon after its StatefulSet is the first, so no earlier pod has served.
 */
const firstPodMsMax = 5_000;

/**
 * Shuts down the old cluster once a trial restore of `spec.restore` has succeeded (try-restore.ts).
 * It stops every member, and then marks every volume as replaced. The bootstrap steps then start
 * the founder, the one member that restores the backup. All members stop at once, because a
 * remaining quorum would acknowledge writes that are about to be discarded.
 *
 * The recorded cluster id does not change here, so a restarted operator resumes this step. Members
 * and volumes carry marks that show whether they belong to the new cluster.
 */
export const restoreInPlace = requester({}, (input) => {
  const cause = seedOf(activeRestore(input.cluster)) ? 'Seed' : 'Backup';
  return requested({ kind: 'Restore', cause, phase: 'Stopping' }, planShutdown(input));
});

/** Proceeds when nothing is left to replace, and no withdrawn restore is left to undo. */
function planShutdown(input: PlanInput): StepOutcome {
  const { cluster, observed } = input;
  const late = lateFounders(input);
  if (late.length > 0) return act('Restoring', stopAll('Restore', late));
  const restore = activeRestore(cluster);
  if (restore === undefined) return takeBack(input);
  if (restoringOf(input) === undefined) {
    return waitFor('Restoring', 'the backup has changed, and needs a trial restore first');
  }
  const old = observed.workloads.filter(
    ({ bootstrap }) => !isOfRestoredCluster(cluster, bootstrap),
  );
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
  return isInMemory(cluster) ? proceed : act('Restoring', setAside(left, restore.replaces));
}

/**
 * A StatefulSet's creation may arrive after the restore was withdrawn, and its pod then gets an old
 * volume.
 */
function lateFounders({ cluster, observed }: PlanInput): readonly ObservedWorkload[] {
  const recorded = cluster.status?.clusterID;
  return observed.workloads.filter(({ memberName, bootstrap, volumeId, isBeingDeleted }) => {
    if (isBeingDeleted || isInMemory(cluster) || !isOfRestoredCluster(cluster, bootstrap))
      return false;
    const volume = observed.volumes.find((one) => one.memberName === memberName);
    return volume !== undefined && volume.id !== volumeId && volume.replaces !== recorded;
  });
}

function setAside(volumes: readonly ObservedVolume[], clusterId: string): readonly Action[] {
  return volumes.map((one) => ({ kind: 'set-volume-aside', ...volumeNamed(one), clusterId }));
}

/**
 * Deletes the workloads, and waits for their processes to end. Returns undefined once all are gone.
 */
function stop(
  { state, nowMs }: PlanInput,
  workloads: readonly ObservedWorkload[],
  more: readonly Action[],
): StepOutcome | undefined {
  const deletions = stopAll('Restore', workloads);
  if (deletions.length > 0) return act('Restoring', [...deletions, ...more]);
  const left = state.members
    .filter((one) => isRunning(one, nowMs) && (!one.workload || workloads.includes(one.workload)))
    .map(({ name }) => name);
  if (left.length === 0) return undefined;
  return waitFor('Restoring', `${left.join(', ')}: the old process is stopping`);
}

/**
 * Rolls back a restore that was removed from the manifest before the new cluster formed: the old
 * cluster resumes on its own volumes. It refuses if the new cluster may have served, because
 * acknowledged writes must not be lost.
 */
function takeBack(input: PlanInput): StepOutcome {
  const { cluster, observed, state, nowMs } = input;
  const recorded = cluster.status?.clusterID ?? '';
  const successors = restoredWorkloads(cluster, observed);
  const own = (observed.replacedVolumes ?? []).filter(({ clusterId }) => clusterId === recorded);
  if (recorded === '' || (successors.length === 0 && own.length === 0)) return proceed;
  const running = state.members.filter((one) => isRunning(one, nowMs));
  const hasRun =
    cluster.status?.restoring?.mayHaveServed ??
    running.some(({ pod }) => pod && mayHaveServed(pod));
  if (own.length === 0 || hasRun) return noWayBack(input);
  const unsure = state.members.find(
    (one) => one.workload && successors.includes(one.workload) && isUndecided(one, nowMs),
  );
  if (unsure !== undefined) {
    const message = `${unsure.name} is starting, and the old cluster resumes only if that fails`;
    return waitFor('Restoring', message);
  }
  const stopping = stop(input, successors, []);
  if (stopping !== undefined) return stopping;
  const made = observed.volumes.filter(({ replaces }) => replaces === recorded);
  const doubt = doubtAbout(input, made);
  if (doubt !== undefined) return doubt;
  return act('Restoring', [
    ...setAside(made, `${recorded}-unused`),
    ...own.map((one): Action => ({ kind: 'take-volume-back', ...volumeNamed(one) })),
    event('Normal', 'RestoreTakenBack', `cluster ${recorded} resumes with its own data`),
  ]);
}

function noWayBack(input: PlanInput): StepOutcome {
  const { clusterID, restoring } = input.cluster.status ?? {};
  const source = restoring?.source;
  const message =
    `cluster ${clusterID} is being replaced by ${seedOf(source) ? 'a new seed' : 'a backup'}, which can no longer be reverted: put ` +
    `${restoreRequest(source).field} back until status.clusterID has changed`;
  const failure = fail('Restoring', message);
  // For a replica cluster, the user cannot just put the removed `reseeds` value back: it no longer
  // fits if a promotion has been asked for since.
  return seedOf(source) ? withRemedies(failure, reseedRemedy(input, 'it')) : failure;
}

/** The bound volumes of a withdrawn restore, once no process can write to them. */
export function volumesToRead(
  cluster: EtcdCluster,
  { volumes, workloads, pods }: Pick<Observed, 'volumes' | 'workloads' | 'pods'>,
): readonly ObservedVolume[] {
  if (activeRestore(cluster) !== undefined) return [];
  const used = [...workloads, ...pods].map(({ memberName }) => memberName);
  const recorded = cluster.status?.clusterID;
  return volumes.filter(
    ({ replaces, state, memberName }) =>
      recorded && replaces === recorded && state === 'bound' && !used.includes(memberName),
  );
}

/**
 * A founder may have served while no operator was watching, and its pod shows that only while the
 * pod exists. So only the volume itself proves that it has taken no write. Returns undefined once
 * all volumes have proved that.
 */
function doubtAbout(input: PlanInput, made: readonly ObservedVolume[]): StepOutcome | undefined {
  const { cluster, observed } = input;
  const readings = made
    .filter(({ state }) => state === 'bound')
    .map((volume) => ({ volume, reading: observed.volumeReadings?.get(volume.id) }));
  if (readings.some(({ reading }) => reading?.kind === 'data')) return noWayBack(input);
  const open = readings.find(({ reading }) => reading?.kind !== 'empty');
  if (open === undefined) return undefined;
  const { volume, reading } = open;
  const what = `the old cluster resumes only if ${volume.name} has taken no writes`;
  const pod = observed.pods.find(({ memberName }) => memberName === volume.memberName);
  const why = reading?.kind === 'unreadable' ? reading.why : pod && `pod ${pod.name} does not end`;
  if (why === undefined) return waitFor('Restoring', `${what}, so it is being read`);
  return withRemedies(fail('Restoring', `${what}, but it cannot be read: ${why}`), {
    action: 'If the restored cluster has never served, or to give its writes up',
    command: settingAside(cluster, [volume.name], `${volume.replaces}-unused`),
  });
}

/**
 * Whether the founder may serve at any moment, or an earlier pod of the founder may have served
 * while the operator was away. The result of the founder's restore settles both questions, because
 * a restore fails only on a volume without data. A pod that cannot start gives no result, and does
 * not delay the return to the old cluster.
 */
function isUndecided({ workload, pod, volume }: MemberState, nowMs: number): boolean {
  if (pod?.container.state === 'running') return true;
  const { createdMs, refusal } = workload ?? {};
  if (createdMs === undefined || refusal !== undefined || volume?.state !== 'bound') return false;
  if (pod === undefined) return true;
  const podMs = pod.createdMs ?? createdMs;
  const isLater = podMs - createdMs > firstPodMsMax;
  const isOverdue = nowMs - podMs > reconcileLimits.joinMsMax;
  const hasFailed = pod.lastEnd !== '' || isStuck(pod) || isUnschedulable(pod);
  return isLater && !isOverdue && !hasFailed;
}
