import { takesLatest } from '../../api/cluster/restore.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';

/**
 * Warns if the restore has left out later backups. Backups are grouped into histories, and every
 * restore begins a new history. A manifest that names a history stays in Git. A cluster that is
 * created again from that manifest restores the same history, and lacks all that was written since.
 * The cluster is healthy, so only this warning shows the loss.
 */
export const laterHistory: Reporter = (input, _, { clusterID }) => {
  const report = persistentWarning(input, 'LaterHistory', warningOf(input, clusterID));
  return input.cluster.spec.restore?.replaces === clusterID ? { ...report, events: [] } : report;
};

function warningOf({ cluster, settings }: PlanInput, replaces: string) {
  const { spec, status } = cluster;
  const source = spec.bootstrap?.restore;
  const { clusterID, history, later } = status?.restored ?? {};
  if (later === undefined || clusterID !== replaces || !source || !takesLatest(source)) {
    return undefined;
  }
  const namesBackup = source.name !== undefined || 'backupRef' in source.place;
  const pins = [
    source.point?.history !== undefined && 'history',
    source.point?.clusterID !== undefined && 'clusterID',
    namesBackup && "the backup's name",
  ].filter((pin) => pin !== false);
  if (pins.length === 0) return undefined;
  const what =
    `this cluster may have old data: it was restored from history ${history}, but the destination ` +
    `has the later history ${later.history} of cluster ${later.clusterID}, up to revision ${later.revision}`;
  // The command would overwrite a restore that is already asked for.
  if (spec.restore?.replaces === replaces) return what;
  const keep = `To keep this data, remove ${pins.join(' and ')} from spec.bootstrap.restore`;
  // Only one key prefix was restored. A restore in place cannot be limited to a prefix, and would
  // bring every tenant's keys.
  if (source.keyPrefix !== undefined) return `${what}. ${keep}`;
  const fields = { replaces, history: later.history, clusterID: later.clusterID, latest: true };
  // The usual command copies spec.bootstrap.restore, and would still name the earlier history's
  // backup.
  const way = namesBackup
    ? `set spec.restore to the destination and ${JSON.stringify(fields)}`
    : settings.advice.restoreBootstrapSource(cluster, fields);
  const action = 'To replace it with the later data, and lose what was written here';
  return { message: `${what}. ${keep}`, remedies: [{ action, command: way }] };
}
