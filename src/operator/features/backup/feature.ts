import type { EtcdBackup } from '../../api/backup/etcd-backup.ts';
import type { ScheduleCondition } from '../../api/backup/etcd-backup-schedule.ts';
import { type BareCondition, conditionIn } from '../../api/conditions.ts';
import type { ClusterBackups, EtcdCluster, SavedBackup } from '../../api/etcd-cluster.ts';
import type { ObservedBackups } from '../../core/observed/backup.ts';
import { predecessorCopies } from '../../core/restore-advice.ts';
import type { Reporter, StepInput } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';
import type { Feature } from '../../feature.ts';
import { awaitEmptyStart } from './await-empty-start.ts';
import { awaitFirstList } from './io/first-list.ts';
import { backupReasons } from './schedule-status.ts';
import { sharedDestination } from './shared-destination.ts';

const report: Reporter = (input) => {
  const { cluster, observed } = input;
  return {
    status: { backup: clusterBackups(cluster, observed.backups) },
    conditions: [backupReady(cluster, observed.backups)],
    ...persistentWarning(input, 'EarlierBackups', emptyStartWarning(input)),
  };
};

/** A cluster that was deleted with its volumes and applied again looks Healthy, but has no data. */
function emptyStartWarning({ cluster, observed, settings }: StepInput) {
  if (observed.backups === undefined) return undefined;
  const earlier = predecessorCopies(observed.backups, cluster.status?.clusterID ?? '');
  if (earlier.length === 0) return undefined;
  // The warning names no revisions, because another cluster may still be writing to the backup
  // destination. The suggested command prints them.
  const remedies = earlier.map(({ history: { clusterID, began }, flags }) => {
    const note = began === 'restored' ? ', which was itself restored' : '';
    const command = settings.advice.restore(cluster, flags);
    return { action: `To go back to cluster ${clusterID}${note}`, command };
  });
  const message =
    "this cluster began empty, but its backup destination has an earlier cluster's data. If that " +
    'is not needed here, back up to another prefix';
  return { message, remedies };
}

/**
 * The newest good backups. They are remembered after their EtcdBackups are deleted, because the
 * stored data remains.
 */
export function clusterBackups(
  { status }: EtcdCluster,
  observed: ObservedBackups | undefined,
): ClusterBackups | undefined {
  const id = status?.clusterID ?? '';
  const good = (observed?.backups ?? []).filter(
    (one) => one.status?.phase === 'Completed' && one.status.clusterID === id,
  );
  const known = status?.backup;
  const lastSuccessful = newest(good, known?.lastSuccessful);
  const proved = good.filter((one) => one.status?.verified === true);
  const lastVerified = newest(proved, known?.lastVerified);
  if (lastSuccessful === undefined) return undefined;
  return { lastSuccessful, ...(lastVerified && { lastVerified }) };
}

function newest(
  backups: readonly EtcdBackup[],
  known: SavedBackup | undefined,
): SavedBackup | undefined {
  const saved = backups.map(({ metadata, status }) => ({
    name: metadata.name,
    time: status?.savedTime ?? '',
    revision: status?.revision ?? 0,
    location: status?.location ?? '',
  }));
  return [...(known ? [known] : []), ...saved]
    .toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))
    .at(-1);
}

/** Returns the condition BackupReady; undefined if the cluster has no backups or schedules. */
export function backupReady(
  cluster: EtcdCluster,
  observed: ObservedBackups | undefined,
): BareCondition | undefined {
  const type = 'BackupReady';
  // An operator that has just started has not listed the backups yet.
  const before = conditionIn(cluster.status, type);
  if (observed === undefined)
    return (
      before && { type, status: before.status, reason: before.reason, message: before.message }
    );
  const { backups, schedules } = observed;
  if (backups.length + schedules.length === 0) return undefined;
  const last = clusterBackups(cluster, observed)?.lastSuccessful;
  const good = last && `the last good one is ${last.name} of ${last.time}`;
  const broken = schedules.find(({ status }) => status?.conditions.some(isFault));
  const failed = backups
    .filter(({ status }) => status?.phase === 'Failed')
    .toSorted((a, b) => endMs(a) - endMs(b))
    .at(-1);
  const hasFailedSinceSuccess =
    failed !== undefined && (last === undefined || endMs(failed) > Date.parse(last.time));
  const fault = hasFailedSinceSuccess ? failed : broken;
  if (fault !== undefined) {
    const why = hasFailedSinceSuccess
      ? failed.status?.conditions[0]
      : broken?.status?.conditions.find(isFault);
    const cause = `${fault.kind} ${fault.metadata.name}: ${why?.message ?? ''}`;
    const message = `${cause}; ${good ?? 'there is no good backup'}`;
    return { type, status: 'False', reason: why?.reason ?? 'Failed', message };
  }
  if (good === undefined) {
    const message = 'there is no backup yet';
    return { type, status: 'Unknown', reason: 'NoneYet', message };
  }
  return { type, status: 'True', reason: 'BackedUp', message: good };
}

function isFault({ type, status, reason }: ScheduleCondition): boolean {
  // The backups are judged directly, so that any later good backup ends the fault.
  if (backupReasons.includes(reason)) return false;
  return (type === 'Ready' || type === 'Streaming') && status === 'False' && reason !== 'Suspended';
}

function endMs({ status }: EtcdBackup): number {
  return Date.parse(status?.completionTime ?? '') || 0;
}

export const backup: Feature = {
  requests: [awaitEmptyStart],
  reports: [report, sharedDestination],
  io: awaitFirstList,
};
