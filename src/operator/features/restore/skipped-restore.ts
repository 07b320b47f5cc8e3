import { takesLatest } from '../../api/cluster/restore.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';

/**
 * Volumes that an earlier cluster of this name has left take precedence over
 * `spec.bootstrap.restore`, because they may have later data than any backup. Their owner may have
 * wanted to get rid of that data, so the status says what has happened.
 */
export const skippedRestore: Reporter = (input, _, { clusterID }) => {
  const report = persistentWarning(input, 'RestoreSkipped', warningOf(input, clusterID));
  return input.cluster.spec.restore?.replaces === clusterID ? { ...report, events: [] } : report;
};

function warningOf({ cluster, state, settings }: PlanInput, replaces: string) {
  const { spec, status } = cluster;
  const source = spec.bootstrap?.restore;
  if (source === undefined || replaces === '' || status?.restored?.clusterID === replaces)
    return undefined;
  // A replica cluster does not begin with that backup, because it has the data of its source
  // cluster.
  if (spec.replica ?? status?.replica) return undefined;
  const what = `spec.bootstrap.restore was skipped: cluster ${replaces} has the data of volumes that an earlier cluster left`;
  // The data outlasts the adopted volumes, so the warning itself is the record that it was skipped.
  const isSkipped =
    state.members.some(({ volume }) => volume?.origin && !volume.isRetained) ||
    status?.warnings.some((warning) => warning.startsWith(what));
  if (!isSkipped) return undefined;
  // The command would overwrite a restore that is already asked for.
  if (spec.restore?.replaces === replaces) return what;
  if (source.keyPrefix !== undefined)
    return `${what}. To keep it, remove spec.bootstrap. To restore the prefix instead, create a cluster with another name`;
  // A restore in place has no default point.
  const fields = { replaces, ...(takesLatest(source) && { latest: true }) };
  const command = settings.advice.restoreBootstrapSource(cluster, fields);
  const remedies = [{ action: 'To replace it with the backup', command }];
  return { message: `${what}. To keep it, remove spec.bootstrap`, remedies };
}
