/**
 * Turns the flags of `restore` and `rewind` into a source (a backup, or a revision or time in a
 * schedule's continuous backup), and describes that source to the user.
 *
 * A destination is the folder or bucket that holds the backups. A history is one unbroken sequence
 * of a cluster's revisions; a restore begins a new one.
 */

import { describeHistory, type HistorySummary } from '../../base/reports/history-summary.ts';
import type { HistoryRange } from '../../base/reports/stream-report.ts';
import { maybeZonedTime } from '../../base/text/zoned-time.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import type { BackupDestination } from '../../operator/api/backup/backup-destination.ts';
import type { BackupRun } from '../../operator/api/backup/backup-run.ts';
import { readEtcdBackup } from '../../operator/api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../operator/api/backup/etcd-backup-schedule.ts';
import { type RestoreSource, restoreFields } from '../../operator/api/cluster/restore.ts';
import { omitUndefined } from '../../operator/api/schema.ts';
import { textsOf, validate } from '../../operator/api/validate.ts';
import type { ObservedBackups } from '../../operator/core/observed/backup.ts';
import {
  currentHistories,
  historiesAt,
  historyFlag,
  predecessorsOf,
  snapshotOf,
} from '../../operator/core/stored-histories.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { destinationKey } from '../../operator/resources/destination-access.ts';
import { type Cluster, chooseOne, listForCluster, type StoredObject } from '../cluster.ts';
import type { CommandContext } from '../command.ts';
import { chooseSchedule, scheduleFlag } from './backup.ts';

export const sourceFlags: readonly Flag[] = [
  { name: 'backup', type: 'text', about: 'Name of an EtcdBackup' },
  { name: 'to-time', type: 'text', about: 'A time with a zone: 2026-12-23T13:00:00Z' },
  { name: 'to-revision', type: 'unsigned', about: 'A revision' },
  { name: 'latest', type: 'bool', about: 'Every change that was stored' },
  {
    name: 'cluster-id',
    type: 'text',
    about: "Another cluster whose backups are at the schedule's destination",
  },
  { name: 'history', type: 'text', about: "A history at the schedule's destination" },
  {
    name: 'identity-secret',
    type: 'text',
    about: 'NAME or NAME/KEY of the Secret with the age private key',
  },
  scheduleFlag,
];

type Found = {
  /** The fields of `spec.restore` that say where the data is. */
  readonly source: object;
  /** The settings of the EtcdBackup or EtcdBackupSchedule that has stored the data. */
  readonly run: BackupRun;
  /** The name of one backup at that destination. */
  readonly name?: string | undefined;
  /** The cluster, revision and time that will be restored. */
  readonly text: string;
  /** A sentence for each history that has later data than the source. */
  readonly notes: readonly string[];
  readonly isEncrypted: boolean;
};

export type ChosenSource = Omit<Found, 'source'> & {
  /** `spec.restore`, as it is written and as the operator reads it. */
  readonly written: object;
  readonly parsed: RestoreSource;
};

type Point = { readonly toTime?: string; readonly toRevision?: number; readonly latest?: true };

export async function chooseSource(call: CommandContext, cluster: Cluster): Promise<ChosenSource> {
  const { source, ...found } = await findSource(call, cluster);
  const [name, key] = call.flags.text('identity-secret').split('/');
  if (found.isEncrypted && !name)
    throw new Error('the backup is encrypted: give --identity-secret');
  const written = {
    ...source,
    replaces: cluster.status.clusterID,
    ...(name && { identitySecretRef: omitUndefined({ name, key }) }),
  };
  const { value: parsed, findings } = validate(restoreFields.spec.restore, written, 'restore');
  const problems = textsOf(findings, 'problem');
  if (parsed === undefined || problems.length > 0) throw new Error(problems.join('; '));
  return { ...found, written, parsed };
}

async function findSource(call: CommandContext, cluster: Cluster): Promise<Found> {
  const { flags, api, namespace } = call;
  const typed = flags.isGiven('to-time') ? flags.text('to-time') : undefined;
  const toTime = typed && (maybeZonedTime(typed) ?? typed);
  const toRevision = flags.isGiven('to-revision') ? flags.number('to-revision') : undefined;
  const point = omitUndefined({
    toTime,
    toRevision,
    latest: flags.isOn('latest') || undefined,
  } as const);
  const last = cluster.status.backup?.lastSuccessful;
  const hint = last ? `; the newest backup is ${last.name} of ${last.time}` : '';
  if (Object.keys(point).length + Number(flags.isGiven('backup')) !== 1) {
    throw new Error(`give one of --backup, --to-time, --to-revision and --latest${hint}`);
  }
  const schedules = await listForCluster(call, cluster, resources.etcdBackupSchedule);
  const { items: backups } = await api.list<StoredObject>(resources.etcdBackup, namespace, '');
  const found = {
    backups: backups.map(readEtcdBackup),
    schedules: schedules.map(readEtcdBackupSchedule),
  };
  if (flags.isGiven('backup')) {
    const backup = chooseOne(backups, flags.text('backup'), `namespace ${namespace}`, 'EtcdBackup');
    return fromBackup(call, backup, found);
  }
  if (schedules.length === 0) {
    const cause = `${cluster.name} has no EtcdBackupSchedule, and so no continuous backup`;
    throw new Error(`${cause}: restore an EtcdBackup with --backup NAME${hint}`);
  }
  return fromSchedule(call, cluster, chooseSchedule(call, cluster, schedules), point, found);
}

function fromBackup(
  { flags }: CommandContext,
  stored: StoredObject,
  found: ObservedBackups,
): Found {
  const backup = readEtcdBackup(stored);
  const { metadata, status, clusterRef, run } = backup;
  const { name } = metadata;
  if (flags.isGiven('cluster-id') || flags.isGiven('history'))
    throw new Error('--cluster-id and --history go with --latest, --to-time or --to-revision');
  if (status?.phase !== 'Completed')
    throw new Error(`EtcdBackup ${name} is ${status?.phase ?? 'Pending'}, not Completed`);
  const [saved] = snapshotOf(backup);
  const what = `cluster ${saved.clusterID}, revision ${saved.revision} of ${saved.time}`;
  // `--latest` and `--history` read only the destination of a schedule. So the notes suggest these
  // flags only for a destination that a schedule uses.
  const destinations = found.schedules.map((schedule) => schedule.run.destination);
  const isReachable = (destination: BackupDestination) =>
    destinations.some((one) => destinationKey(one) === destinationKey(destination));
  const notes = [...Map.groupBy([run.destination, ...destinations], destinationKey).values()]
    .flatMap((same) => same.slice(0, 1))
    .flatMap((destination) =>
      furtherThan(historiesAt(destination, found), saved, isReachable(destination)),
    );
  return {
    source: { backupRef: { name } },
    run,
    name: status.name,
    text: `backup ${name} of ${clusterRef} (${what})`,
    notes,
    isEncrypted: status.encrypted === true,
  };
}

function fromSchedule(
  { flags }: CommandContext,
  cluster: Cluster,
  stored: StoredObject,
  point: Point,
  found: ObservedBackups,
): Found {
  const { run, template, status } = readEtcdBackupSchedule(stored);
  const word = (name: string) =>
    flags.isGiven(name) ? flags.text(name).trim().toLowerCase() : undefined;
  const asked = omitUndefined({
    clusterID: word('cluster-id')?.replace(/^(0x)?0*(?=.)/, ''),
    history: word('history'),
  });
  const all = historiesAt(run.destination, found);
  const clusterID = asked.clusterID ?? cluster.status.clusterID;
  const fitting = asked.history
    ? all.filter(({ id }) => id === asked.history)
    : currentHistories(all, clusterID);
  if (point.latest && !asked.history) requireChoice(all, fitting, asked.clusterID !== undefined);
  // Match the cluster too, because a restored cluster shares its earlier times and revisions with
  // the cluster that it came from.
  const range = status?.continuous?.restorable.findLast(
    (one) =>
      (asked.history ? one.history === asked.history : one.clusterID === clusterID) &&
      covers(one, point),
  );
  const history = all.find(({ id }) => id === range?.history) ?? fitting[0];
  const { toTime, toRevision } = point;
  const reached = history && {
    ...history,
    ...omitUndefined({ revision: toRevision, time: toTime }),
    ...(toRevision !== undefined && { time: range?.fromTime ?? history.time }),
  };
  const whose = asked.history ? `history ${asked.history}` : `cluster ${clusterID}`;
  const name = history
    ? describeHistory(history, 'whose backups end at')
    : `${whose}, of which no backup is reported yet`;
  const text = point.latest
    ? `the last stored change of ${name}`
    : `${toTime ?? `revision ${toRevision}`}${range ? boundsOf(range, point) : ''} of ${name}`;
  const others = all.filter((one) => one !== history);
  const holder = range ?? status?.continuous?.restorable.findLast((one) => covers(one, point));
  const isElsewhere = holder !== undefined && !asked.history && holder.clusterID !== clusterID;
  return {
    source: {
      destination: (template as StoredObject['spec'])?.['destination'],
      ...point,
      ...asked,
    },
    run,
    text,
    notes: isElsewhere
      ? [
          `The backups have this point only for cluster ${holder.clusterID}: ` +
            `add --cluster-id ${holder.clusterID} to restore it.`,
        ]
      : furtherThan(others, reached, true),
    isEncrypted: run.encryption !== undefined,
  };
}

/**
 * Throws if `--latest` alone is ambiguous: the cluster has several histories, or it began empty and
 * an earlier cluster has more data.
 */
function requireChoice(
  all: readonly HistorySummary[],
  fitting: readonly HistorySummary[],
  isClusterNamed: boolean,
): void {
  const [own] = fitting;
  const earlier = own && !isClusterNamed ? predecessorsOf(all, own) : [];
  const rivals = earlier.filter(({ revision }) => revision > (own?.revision ?? 0));
  const candidates = [...fitting, ...rivals];
  if (candidates.length < 2) return;
  const lines = candidates.map(
    (one) => `${historyFlag(one).join(' ')} for ${describeHistory(one)}`,
  );
  const why =
    rivals.length > 0
      ? `the running cluster ${own?.clusterID} began empty, and an earlier one has more data`
      : 'the cluster has several histories';
  throw new Error(`${why}, so add one of: ${lines.join('; ')}`);
}

function covers(range: HistoryRange, { toTime = '', toRevision = 0 }: Point): boolean {
  const atMs = Date.parse(toTime);
  return (
    (range.fromRevision <= toRevision && toRevision <= range.toRevision) ||
    (Date.parse(range.fromTime) <= atMs && atMs <= Date.parse(range.toTime))
  );
}

/**
 * Describes the range of times around a revision, or of revisions around a time. The exact value is
 * not known here, because only the stored changes say which revision belongs to which time.
 */
function boundsOf(range: HistoryRange, { toTime }: Point): string {
  return toTime === undefined
    ? ` (between ${range.fromTime} and ${range.toTime})`
    : ` (between revisions ${range.fromRevision} and ${range.toRevision})`;
}

function furtherThan(
  histories: readonly HistorySummary[],
  point: HistorySummary | undefined,
  isReachable: boolean,
): readonly string[] {
  const goesFurther = ({ clusterID, revision, time }: HistorySummary): boolean => {
    if (point === undefined || revision > point.revision) return true;
    const isSame = clusterID === point.clusterID && revision === point.revision;
    return !isSame && revision > 1 && Date.parse(time) > Date.parse(point.time);
  };
  return histories.filter(goesFurther).map((one) => {
    const flags = isReachable ? `: --latest ${historyFlag(one).join(' ')} restores it` : '';
    return `The backups also have ${describeHistory(one)}${flags}.`;
  });
}
