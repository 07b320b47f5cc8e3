/**
 * Suggests the restore that loses the least data. Backups are grouped into histories. A history is
 * one unbroken sequence of revisions, and every restore begins a new history.
 */

import { describeHistory, type HistorySummary } from '../../base/reports/history-summary.ts';
import type { EtcdBackupSchedule } from '../api/backup/etcd-backup-schedule.ts';
import type { Suggestion } from '../api/cluster/remedies.ts';
import { primarySuffix, replicaStatusOf } from '../api/cluster/replica.ts';
import type { ObservedBackups } from './observed/backup.ts';
import type { StepInput } from './step.ts';
import {
  currentHistories,
  historiesAt,
  historyFlag,
  predecessorsOf,
  snapshotOf,
} from './stored-histories.ts';

/** A stored copy of the data, and the flags of `kubectl etcd restore` that select it. */
type Copy = {
  /** Such as `EtcdBackup nightly-29450000`. */
  readonly name: string;
  readonly history: HistorySummary;
  readonly flags: readonly string[];
};

/** The status is too small for a list of all backups. */
const SUGGESTIONS_MAX = 4;

/**
 * Returns the restores to suggest. The first loses the least data. The others restore other
 * histories, which only a person can rule out. Empty if no existing EtcdBackup or schedule leads to
 * a backup.
 */
export function restoreSuggestions(input: StepInput): readonly Suggestion[] {
  const { cluster, observed, settings } = input;
  const found = observed.backups ?? { backups: [], schedules: [] };
  const clusterID = cluster.status?.clusterID ?? '';
  const own = ownCopies(found, clusterID);
  const copies = own.length > 0 ? own : [...startingPoint(input, found), ...otherCopies(found)];
  // A history that was never written to has no data worth restoring, so it comes last.
  const isEmpty = ({ history }: Copy) => Number(history.revision <= 1);
  return [...copies, ...predecessorCopies(found, clusterID)]
    .toSorted((a, b) => isEmpty(a) - isEmpty(b))
    .slice(0, SUGGESTIONS_MAX)
    .map(({ history, flags }) => ({
      action: `To restore ${describeHistory(history)}, and lose any later write`,
      command: settings.advice.restore(cluster, flags),
    }));
}

/**
 * The copies of the cluster's present history, the highest revision first: the newest copy of each
 * schedule, and the newest EtcdBackup. An earlier history with the same cluster ID, such as from
 * before the volumes were reverted, is left out. It has other writes under the same revisions.
 */
export function backupsOfOwnHistory({ cluster, observed }: StepInput): readonly Copy[] {
  const found = observed.backups ?? { backups: [], schedules: [] };
  const clusterID = cluster.status?.clusterID ?? '';
  const presentAt = ({ run }: Pick<EtcdBackupSchedule, 'run'>) => {
    const current = currentHistories(historiesAt(run.destination, found), clusterID);
    return { history: current[0], isFork: current.length > 1 };
  };
  const streamed = found.schedules.flatMap((schedule) => {
    const { history, isFork } = presentAt(schedule);
    if (history === undefined) return [];
    return scheduled(found, schedule, history, [
      '--latest',
      ...(isFork ? historyFlag(history) : []),
    ]);
  });
  const backups = found.backups.filter(
    (one) =>
      one.status?.clusterID === clusterID &&
      (one.status.history ?? '') === presentAt(one).history?.id,
  );
  const byRevision = (a: Copy, b: Copy): number => b.history.revision - a.history.revision;
  const saved = snapshots({ ...found, backups }).sort(byRevision);
  return [...streamed, ...saved.slice(0, 1)].sort(byRevision).slice(0, SUGGESTIONS_MAX);
}

/**
 * Suggests copying a replica cluster's data from its source cluster again. `discarded` names the
 * data that is given up.
 */
export function reseedRemedy({ cluster, settings }: StepInput, discarded: string): Suggestion {
  const action = `To replace ${discarded} with a new copy of the source`;
  const isFollowing = replicaStatusOf(cluster)?.role === 'Replica';
  const reseeds = `${cluster.status?.clusterID}${isFollowing ? '' : primarySuffix}`;
  if (cluster.spec.replica === undefined) {
    const how = `put spec.replica back, with reseeds: "${reseeds}"`;
    return { action: `${action}, ${how}`, command: settings.advice.edit(cluster) };
  }
  return {
    action,
    command: settings.advice.patch(cluster, { replica: { reseeds, promote: null } }),
  };
}

/**
 * For a cluster that started empty: the earlier clusters with backups at the same backup
 * destination.
 */
export function predecessorCopies(found: ObservedBackups, clusterID: string): readonly Copy[] {
  return found.schedules.flatMap((schedule) => {
    const all = historiesAt(schedule.run.destination, found);
    const first = all.findLast((one) => one.clusterID === clusterID);
    return (first ? predecessorsOf(all, first) : []).map((history) =>
      scheduled(found, schedule, history, ['--latest', ...historyFlag(history)]),
    );
  });
}

/**
 * The newest copies of this cluster. `--latest` restores a schedule's newest snapshot with its
 * streamed changes, so a single EtcdBackup is suggested only if it is newer than both.
 */
function ownCopies(found: ObservedBackups, clusterID: string): readonly Copy[] {
  const byTime = found.schedules
    .map((schedule) => {
      const current = currentHistories(historiesAt(schedule.run.destination, found), clusterID);
      return current.map((history) => {
        const flags = ['--latest', ...(current.length > 1 ? historyFlag(history) : [])];
        return scheduled(found, schedule, history, flags);
      });
    })
    .filter(({ length }) => length > 0)
    .sort(([a], [b]) => furthestFirst(a, b));
  const [latest = []] = byTime;
  const [snapshot] = snapshots(found)
    .filter(({ history }) => history.clusterID === clusterID)
    .sort(furthestFirst);
  return snapshot && furthestFirst(snapshot, latest[0]) < 0 ? [snapshot] : latest;
}

/** What a restored cluster began with, if it has not been backed up since. */
function startingPoint({ cluster: { status } }: StepInput, found: ObservedBackups): Copy[] {
  const { clusterID, history: id, revision, savedAt: time = '' } = status?.restored ?? {};
  if (clusterID !== status?.clusterID || revision === undefined) return [];
  return found.schedules.flatMap((schedule) =>
    historiesAt(schedule.run.destination, found)
      .filter((history) => history.id === id)
      .map((history) => {
        const point = revision < history.revision ? { ...history, revision, time } : history;
        const flags = ['--to-revision', String(revision), ...historyFlag(history)];
        return scheduled(found, schedule, point, flags);
      }),
  );
}

function otherCopies(found: ObservedBackups): readonly Copy[] {
  const latest = found.schedules.flatMap((schedule) =>
    historiesAt(schedule.run.destination, found)
      .filter(({ isGivenUp }) => !isGivenUp)
      .map((history) => scheduled(found, schedule, history, ['--latest', ...historyFlag(history)])),
  );
  const all = [...latest, ...snapshots(found)];
  const byCluster = Map.groupBy(all, ({ history }) => history.clusterID);
  return [...byCluster.values()]
    .flatMap((copies) => copies.toSorted(furthestFirst).slice(0, 1))
    .sort((a, b) => timeOf(b) - timeOf(a));
}

function scheduled(
  { schedules }: ObservedBackups,
  { metadata, run }: EtcdBackupSchedule,
  history: HistorySummary,
  flags: readonly string[],
): Copy {
  const which = schedules.length > 1 ? ['--schedule', metadata.name] : [];
  return {
    name: `EtcdBackupSchedule ${metadata.name}`,
    history,
    flags: [...flags, ...which, ...keyFlag(run.encryption !== undefined)],
  };
}

function snapshots({ backups }: ObservedBackups): Copy[] {
  return backups
    .filter(({ status }) => status?.phase === 'Completed')
    .map((backup) => ({
      name: `EtcdBackup ${backup.metadata.name}`,
      history: snapshotOf(backup)[0],
      flags: ['--backup', backup.metadata.name, ...keyFlag(backup.status?.encrypted === true)],
    }));
}

function keyFlag(isEncrypted: boolean): readonly string[] {
  return isEncrypted ? ['--identity-secret', 'SECRET'] : [];
}

/**
 * Orders the copies of one cluster ID, the newest first. The time decides, because a cluster's
 * revision can fall, as in a quorum recovery.
 */
function furthestFirst(a: Copy | undefined, b: Copy | undefined): number {
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
  return a.history.revision === b.history.revision ? 0 : timeOf(b) - timeOf(a);
}

function timeOf({ history }: Copy): number {
  return Date.parse(history.time) || 0;
}
