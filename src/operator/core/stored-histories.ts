/**
 * What a backup destination (a folder, volume or bucket) holds. The operator never opens a
 * destination, so it relies on the reports of the pods that write there.
 *
 * A history is one unbroken sequence of revisions, and every restore begins a new one. A history
 * counts as given up once it has been replaced or a person has abandoned it. A site is the
 * namespace and name of the cluster that wrote a history.
 */

import type { HistorySummary } from '../../base/reports/history-summary.ts';
import type { BackupDestination } from '../api/backup/backup-destination.ts';
import type { EtcdBackup } from '../api/backup/etcd-backup.ts';
import type { EtcdBackupSchedule } from '../api/backup/etcd-backup-schedule.ts';
import { destinationKey } from '../resources/destination-access.ts';
import type { ObservedBackups } from './observed/backup.ts';

type Report = readonly HistorySummary[];

/**
 * The destination's histories according to the latest report, newest first. A history's ID is empty
 * if the stored status lacks it.
 */
export function historiesAt(
  destination: BackupDestination,
  { backups, schedules }: ObservedBackups,
): readonly HistorySummary[] {
  const key = destinationKey(destination);
  const isThere = ({ run }: EtcdBackup | EtcdBackupSchedule) =>
    destinationKey(run.destination) === key;
  const saved = backups.filter((one) => isThere(one) && one.status?.phase === 'Completed');
  const reports = [
    ...schedules.filter(isThere).map(({ status }) => status?.continuous?.histories ?? []),
    ...saved.map(({ status }) => status?.histories ?? []),
  ];
  return (newestOf(reports) ?? newestOf(saved.map(snapshotOf)) ?? []).toReversed();
}

function newestOf(reports: readonly Report[]): Report | undefined {
  const lastMs = (report: Report) => Math.max(...report.map(({ time }) => Date.parse(time) || 0));
  return reports.filter(({ length }) => length > 0).sort((a, b) => lastMs(b) - lastMs(a))[0];
}

/** Describes a single backup as a history that ends with that backup. */
export function snapshotOf({ status }: EtcdBackup): readonly [HistorySummary] {
  const { history: id = '', clusterID = '', revision = 0, savedTime: time = '' } = status ?? {};
  return [{ id, clusterID, began: 'unknown', revision, time }];
}

/**
 * The histories of a cluster from which `--latest` chooses. If there are several, a person must
 * decide.
 */
export function currentHistories(all: Report, clusterID: string): Report {
  const own = all.filter((one) => one.clusterID === clusterID);
  const current = own.filter(({ isGivenUp }) => !isGivenUp);
  // A test restore that backs up to the same destination makes an idle cluster look replaced. So if
  // all histories are given up, the newest still counts.
  return current.length > 0 ? current : own.slice(0, 1);
}

/**
 * For a history that began empty, returns the histories of other clusters that it may have been
 * meant to continue. The history that was written last comes first, whether it is the original or a
 * restored copy. Histories of other sites come after those of this site, because a test restore
 * elsewhere may have kept writing after the production cluster was lost.
 */
export function predecessorsOf(all: Report, history: HistorySummary): Report {
  if (history.began !== 'founded') return [];
  const earlier = all
    .slice(all.indexOf(history) + 1)
    .filter((one) => one.clusterID !== history.clusterID && !one.isGivenUp && one.revision > 1);
  const isElsewhere = ({ site = history.site }: HistorySummary) => Number(site !== history.site);
  return earlier.toSorted(
    (a, b) => isElsewhere(a) - isElsewhere(b) || Date.parse(b.time) - Date.parse(a.time),
  );
}

/** The flag of `kubectl etcd restore` that selects this history. */
export function historyFlag({ id, clusterID }: HistorySummary): readonly string[] {
  return id === '' ? ['--cluster-id', clusterID] : ['--history', id];
}
