/**
 * Warns if a restore from a cluster's backup destination would not simply give that cluster's data,
 * for example because another cluster writes there too. Backups are grouped into histories, each of
 * which is one unbroken sequence of revisions.
 */
import { type HistorySummary, nameCluster } from '../../../base/reports/history-summary.ts';
import type { EtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import type { Warning } from '../../api/cluster/warnings.ts';
import type { ObservedBackups } from '../../core/observed/backup.ts';
import type { Reporter, StepInput } from '../../core/step.ts';
import { historiesAt } from '../../core/stored-histories.ts';
import { persistentWarnings } from '../../core/warnings.ts';
import { destinationKey } from '../../resources/destination-access.ts';

const reasons = [
  'SharedDestination',
  'HistoryFork',
  'HistoryGivenUp',
  'RebuildFromSource',
] as const;
type Found = Warning & { readonly reason: (typeof reasons)[number] };

export const sharedDestination: Reporter = (input) => {
  const { backups } = input.observed;
  return persistentWarnings(input, backups ? warningsOf(input, backups) : remembered(input));
};

/** An operator that has just started has not listed the backups, and must not end the alert. */
function remembered({ cluster }: StepInput): readonly Found[] {
  return (cluster.status?.warningDetails ?? []).flatMap((one) =>
    reasons.filter((reason) => reason === one.reason).map((reason) => ({ ...one, reason })),
  );
}

function warningsOf(input: StepInput, found: ObservedBackups): readonly Found[] {
  const places = Map.groupBy(found.schedules, ({ run }) => destinationKey(run.destination));
  return [...places.values()]
    .flatMap((same) => same.slice(0, 1))
    .flatMap((schedule) => warningAt(input, found, schedule) ?? []);
}

function warningAt(
  input: StepInput,
  found: ObservedBackups,
  schedule: EtcdBackupSchedule,
): Found | undefined {
  const { cluster, settings } = input;
  const all = historiesAt(schedule.run.destination, found);
  const ours = all.filter(({ clusterID }) => clusterID === cluster.status?.clusterID);
  const own = ours.find(({ isGivenUp }) => !isGivenUp) ?? ours[0];
  // These warnings need the history's site: the namespace and name of the cluster that wrote it.
  // The report of a single backup lacks the site.
  if (own?.site === undefined) return undefined;
  const which = found.schedules.length > 1 ? ['--schedule', schedule.metadata.name] : [];
  const giveUp = (action: string, ones: readonly HistorySummary[], ...more: readonly string[]) => {
    const flags = ['--history', ones.map(({ id }) => id).join(), ...which, ...more];
    return { action, command: settings.advice.giveUp(cluster, flags) };
  };
  const place = `the destination of EtcdBackupSchedule ${schedule.metadata.name}`;
  const named = (ones: readonly HistorySummary[]) => ones.map(nameCluster).join(' and ');
  const live = all.filter((one) => one.isConcurrent && !ours.includes(one));
  if (own.givenUpAt !== undefined) {
    const beside = live.length > 0 ? `, and ${named(live)} backs up there too` : '';
    return {
      reason: live.length > 0 ? 'SharedDestination' : 'HistoryGivenUp',
      message: `this cluster's history was given up at ${place}${beside}. A rebuild would not restore what is written here, so move its clients away and delete it`,
      remedies: [giveUp('If it is the one to keep', [own], '--undo')],
    };
  }
  const remedies = (others: readonly HistorySummary[]) => [
    giveUp('If this cluster is the one to keep, give the other history up', others),
    giveUp('If this one is a drill or an old site, give its own history up', [own]),
  ];
  if (live.length > 0) {
    const message = `${named(live)} also backs up to ${place}, so two clusters may be taking writes. Stop the one that is not needed, or give it another prefix`;
    const open = live.filter(({ givenUpAt }) => givenUpAt === undefined);
    return {
      reason: 'SharedDestination',
      message,
      remedies: open.length > 0 ? remedies(open) : [],
    };
  }
  const ofSource = rebuildFromSource(input, schedule, own);
  if (ofSource !== undefined) return ofSource;
  const rivals = all.filter((one) => one !== own && !one.isGivenUp);
  if (rivals.length === 0 || !rebuildsFrom(input, schedule)) return undefined;
  const message = `a rebuild from spec.bootstrap.restore would wait, because ${place} also has ${named(rivals)}, which is not known to have ended`;
  return { reason: 'HistoryFork', message, remedies: remedies(rivals) };
}

/**
 * A cluster may have been created by restoring one tenant's key prefix from another cluster's
 * backups, and that manifest stays in Git. Applying it again would restore from the other cluster,
 * and not from the tenant's own backups.
 */
function rebuildFromSource(
  input: StepInput,
  schedule: EtcdBackupSchedule,
  { movedFrom }: HistorySummary,
): Found | undefined {
  const { name } = schedule.metadata;
  const isShared = movedFrom !== undefined;
  const isCopied = input.cluster.spec.bootstrap?.restore?.keyPrefix !== undefined;
  if (!isCopied && !(isShared && rebuildsFrom(input, schedule))) return undefined;
  const what = isCopied
    ? 'copy the prefix again, without what was written here'
    : `restore all keys of cluster ${movedFrom}, which this one was moved out of`;
  const first = isShared ? `Give EtcdBackupSchedule ${name} another prefix. ` : '';
  const advice = `${first}Set spec.bootstrap.restore to the destination of EtcdBackupSchedule ${name}, without keys.prefix`;
  const message = `a rebuild from spec.bootstrap.restore would ${what}. ${advice}`;
  return { reason: 'RebuildFromSource', message };
}

/**
 * Whether the manifest restores the newest data of that destination, without naming a cluster or a
 * history.
 */
function rebuildsFrom({ cluster }: StepInput, { run }: EtcdBackupSchedule): boolean {
  const { place, name, point = {} } = cluster.spec.bootstrap?.restore ?? {};
  if (place === undefined || !('place' in place) || name !== undefined) return false;
  const isOpen = Object.keys(point).every((field) => field === 'latest');
  return isOpen && destinationKey(place) === destinationKey(run.destination);
}
