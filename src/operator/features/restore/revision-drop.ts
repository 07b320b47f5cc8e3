/**
 * Notices a cluster whose revision has gone back, as when its volumes were reverted to snapshots.
 * It has lost writes, and its clients may hold revisions that it would use again. The status
 * records the drop first, and a later reconcile pass raises the revision, so no crash loses the
 * warning.
 */

import { revisionBump } from '../../../base/revision-bump.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import { acceptRevisionDropAnnotation } from '../../api/cluster/restore.ts';
import { type Action, event, volumeNamed } from '../../core/action.ts';
import { activeRestore, formedClusterId } from '../../core/active-restore.ts';
import { membersToCall } from '../../core/state.ts';
import { act, type PlanInput, proceed, type Reporter, subReconciler } from '../../core/step.ts';
import { release, releaseIn, reportedRelease } from '../../core/template/release.ts';
import { persistentWarning } from '../../core/warnings.ts';

declare module '../../core/action.ts' {
  interface FeatureActions {
    /** Calls Data.RaiseRevision. */
    'raise-revision': Call & { readonly revision: number };
  }
}

export const revisionDrop: Reporter = (input, _, soFar) => {
  const { cluster, state } = input;
  const isSameCluster = soFar.clusterID === (cluster.status?.clusterID ?? '');
  // A restore may be withdrawn, so the record is kept during it. The leader is ignored meanwhile,
  // because it may belong to the new cluster.
  const restore = activeRestore(cluster);
  const leader = restore ? undefined : state.leader;
  // The new cluster may itself be replaced before it has answered, but it began at least
  // `revisionBump` revisions higher.
  const start = restore?.bumpFrom === undefined ? 0 : restore.bumpFrom + revisionBump;
  const known = isSameCluster ? highestOf(input) : start;
  const highestRevision = Math.max(known, leader?.report?.revision ?? 0);
  const droppedFrom = isSameCluster ? droppedFromOf(input) : undefined;
  return {
    status: {
      ...(highestRevision > 0 && { highestRevision }),
      ...(droppedFrom !== undefined && { revisionDroppedFrom: droppedFrom }),
    },
    ...persistentWarning(
      input,
      'RevisionWentBack',
      droppedFrom === undefined ? undefined : warningOf(input, droppedFrom),
    ),
    isUrgent: droppedFrom !== cluster.status?.revisionDroppedFrom,
  };
};

/**
 * Raises the revision even if new writes have passed the old revision meanwhile, because those
 * writes reuse revisions.
 */
export const raiseRevision = subReconciler({ needs: ['quorum'], goesFirst: true }, (input) => {
  const { cluster, state } = input;
  const from = cluster.status?.revisionDroppedFrom;
  if (from === undefined || from !== droppedFromOf(input) || activeRestore(cluster)) return proceed;
  const revision = from + revisionBump;
  const now = state.leader?.report?.revision;
  if (now === undefined || now >= revision || !canRaise(input)) return proceed;
  const message = `raised the revision from ${now} to ${revision} and compacted there, so that clients list again`;
  return act('Restoring', [
    { kind: 'raise-revision', what: 'raising the revision', revision, via: membersToCall(state) },
    event('Normal', 'RevisionRaised', message),
  ]);
});

/**
 * A member of Go etcd or of an earlier release would stop at the log entry that raises the
 * revision.
 */
function canRaise(input: PlanInput): boolean {
  return input.state.members.every(({ listed, workload }) => {
    const reported = workload && reportedRelease(input, workload.image);
    return listed === undefined || releaseIn(reported ?? '') >= release(0, 10);
  });
}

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
    const mayBeLast = activeRestore(input.cluster) ?? droppedFromOf(input);
    if (expiring.length === 0 || mayBeLast === undefined) return proceed;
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

/** A recreated EtcdCluster has no record of its highest revision, but its continuous backup may. */
function highestOf({ cluster, observed }: PlanInput): number {
  const stored = (observed.backups?.schedules ?? [])
    .flatMap(({ status }) => status?.continuous?.restorable ?? [])
    .filter(({ clusterID }) => clusterID === formedClusterId(cluster));
  return Math.max(cluster.status?.highestRevision ?? 0, ...stored.map((one) => one.toRevision));
}

/**
 * The leader's revision, if it can be trusted. A new leader may not have applied all that was
 * committed, so it counts only from the second pass that sees it. An old leader that is cut off is
 * behind too, so the leader must have just confirmed its member list.
 */
function settledRevision({ cluster, state: { leader } }: PlanInput): number | undefined {
  const before = cluster.status?.members.find(({ name }) => name === leader?.name);
  const isSettled =
    before?.isLeader && before.isHealthy && before.raftTerm === leader?.report?.term;
  return isSettled && leader.report?.memberList?.isConfirmed ? leader.report.revision : undefined;
}

/**
 * The highest revision before a drop, until the annotation acknowledges that drop. Only an
 * earlier pass's `highestRevision` counts, because a backup may be ahead of this pass's report.
 */
function droppedFromOf(input: PlanInput): number | undefined {
  const { cluster } = input;
  // A replica cluster loses nothing, because it gets the same revisions from its source cluster
  // again.
  if (formedClusterId(cluster) === '' || isReplica(cluster)) return undefined;
  const { highestRevision = 0, revisionDroppedFrom: recorded } = cluster.status ?? {};
  const revision = settledRevision(input);
  if (revision === undefined) return recorded;
  if (revision < highestRevision) return highestRevision;
  const accepted = cluster.metadata.annotations[acceptRevisionDropAnnotation];
  return accepted === `${recorded}` ? undefined : recorded;
}

function warningOf(input: PlanInput, from: number) {
  const { cluster, settings } = input;
  const isRaised = highestOf(input) >= from + revisionBump;
  const clients = isRaised
    ? 'The operator has raised it, so clients list again'
    : 'Clients may keep stale caches until the operator has raised it, which needs members of 0.10';
  const message =
    `the revision went back from ${from}, so writes are lost. ${clients}. ` +
    'To get the writes back, see docs/guides/revision-went-back.md';
  const command = settings.advice.annotate(cluster, acceptRevisionDropAnnotation, `${from}`);
  return { message, remedies: [{ action: 'To acknowledge this', command }] };
}
