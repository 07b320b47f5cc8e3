/**
 * Notices a cluster whose revision has gone back, as when its volumes were reverted to snapshots.
 * It has lost writes, and its clients' caches may hold revisions that will be used again.
 */

import { revisionBump } from '../../../base/revision-bump.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import { type Action, event, volumeNamed } from '../../core/action.ts';
import { activeRestore, formedClusterId } from '../../core/active-restore.ts';
import { act, type PlanInput, proceed, type Reporter, subReconciler } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';

export const revisionDrop: Reporter = (input, _, soFar) => {
  const { cluster, state } = input;
  const isSameCluster = soFar.clusterID === (cluster.status?.clusterID ?? '');
  // A restore may be called off, so the record lasts through it. Its leader may be the new cluster's.
  const restore = activeRestore(cluster);
  const leader = restore ? undefined : state.leader;
  // The new cluster may be replaced before it has answered, but it began at least a bump further.
  const start = restore?.bumpFrom === undefined ? 0 : restore.bumpFrom + revisionBump;
  const known = isSameCluster ? highestOf(input) : start;
  const highestRevision = Math.max(known, leader?.report?.revision ?? 0);
  return {
    status: highestRevision > 0 ? { highestRevision } : {},
    ...persistentWarning(
      input,
      'RevisionWentBack',
      hasDropped(input) ? warningOf(input) : undefined,
    ),
  };
};

/**
 * After the revision has dropped, a replaced member's claim may be the last copy of lost writes.
 */
export const keepExpiringVolumes = subReconciler(
  { order: 'Data', needs: ['disks'], goesFirst: true },
  (input) => {
    const expiring = input.observed.volumes.filter(
      ({ isRetained, keptUntilMs, state }) =>
        isRetained && keptUntilMs !== undefined && state !== 'deleting',
    );
    if (expiring.length === 0 || !(activeRestore(input.cluster) || hasDropped(input)))
      return proceed;
    const actions = expiring.flatMap((volume): Action[] => {
      const message = `${volume.name} may hold newer data than the cluster, so it is kept until you delete it`;
      return [
        { kind: 'retain-volume', ...volumeNamed(volume) },
        event('Normal', 'VolumeRetained', message),
      ];
    });
    return act('TrackingVolumes', actions);
  },
);

/** An EtcdCluster that was recreated has no record, but its continuous backup may. */
function highestOf({ cluster, observed }: PlanInput): number {
  const stored = (observed.backups?.schedules ?? [])
    .flatMap(({ status }) => status?.continuous?.restorable ?? [])
    .filter(({ clusterID }) => clusterID === formedClusterId(cluster));
  return Math.max(cluster.status?.highestRevision ?? 0, ...stored.map((one) => one.toRevision));
}

/** A new leader may not have applied all that was committed, so it counts from its second pass. */
function settledRevision({ cluster, state: { leader } }: PlanInput): number | undefined {
  const before = cluster.status?.members.find(({ name }) => name === leader?.name);
  const isSettled =
    before?.isLeader && before.isHealthy && before.raftTerm === leader?.report?.term;
  return isSettled ? leader.report?.revision : undefined;
}

function hasDropped(input: PlanInput): boolean {
  // A replica gets the same revisions from its source again.
  if (formedClusterId(input.cluster) === '' || isReplica(input.cluster)) return false;
  const revision = settledRevision(input);
  if (revision === undefined)
    return input.cluster.status?.warnings.includes(warningOf(input)) === true;
  return revision < highestOf(input);
}

function warningOf(input: PlanInput): string {
  return (
    `the revision is below ${highestOf(input)}, which this cluster had reached: writes are lost, and ` +
    'clients may keep stale caches. To raise it, see docs/guides/restore.md#a-revision-that-went-back'
  );
}
