/**
 * Volumes that an earlier cluster of this name has left (kept volumes) take precedence over
 * `spec.bootstrap.restore`, because they may have later data than any backup. But a cluster
 * elsewhere may have been restored from their backups and taken writes since. The kept volumes
 * would then serve old data. A test restore that writes its own backups looks the same, so a person
 * chooses.
 */
import { describeHistory } from '../../../base/reports/history-summary.ts';
import { type RestoreSource, takesLatest } from '../../api/cluster/restore.ts';
import { withRemedies } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { bootstrapSource } from '../../core/active-restore.ts';
import type { Observed } from '../../core/observed.ts';
import { fail, type StepInput, type StepOutcome, waitFor } from '../../core/step.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { choosing, settingAside } from '../../resources/volume-commands.ts';

/** The source to compare the kept volumes with; undefined if they need no comparison now. */
export function sourceToCompare(
  cluster: EtcdCluster,
  { keptVolumes, volumes, workloads }: Pick<Observed, 'keptVolumes' | 'volumes' | 'workloads'>,
): RestoreSource | undefined {
  const { metadata, status } = cluster;
  // A cluster that has formed, such as one that wakes from hibernation, restores nothing, and so
  // has no choice to make.
  const hasBegun =
    Boolean(status?.clusterID) ||
    workloads.length > 0 ||
    volumes.some(({ origin }) => origin !== '');
  const isChosen = metadata.annotations[annotationKeys.adoptVolumes]?.startsWith(
    `${metadata.uid}:`,
  );
  const origins = new Set(keptVolumes.map(({ clusterUid }) => clusterUid));
  if (hasBegun || isChosen || origins.size !== 1 || keptVolumes.some(({ isInUse }) => isInUse))
    return undefined;
  const source = bootstrapSource(cluster);
  return source && takesLatest(source) ? source : undefined;
}

/**
 * Waits for the comparison with the backups, and then for a person's choice if one is needed.
 * Undefined if the kept volumes may be adopted.
 */
export function awaitChoice({ cluster, observed }: StepInput): StepOutcome | undefined {
  const { keptData, keptVolumes } = observed;
  if (keptData === undefined || keptData.kind === 'unknown') return undefined;
  const names = keptVolumes.map(({ name }) => name).sort();
  if (keptData.kind === 'reading') {
    const message = `comparing ${names.join(', ')} with the destination of spec.bootstrap.restore`;
    return waitFor('AdoptingVolumes', message);
  }
  const { clusterID, revision, successor } = keptData;
  const message =
    `no member is started until you choose: the data on ${names.join(', ')} (cluster ${clusterID}, ` +
    `revision ${revision}) was continued by ${describeHistory(successor)}`;
  return withRemedies(
    fail('VolumesOutdated', message),
    {
      action: 'To restore the latest backup, and keep these volumes unused',
      command: settingAside(cluster, names, `${clusterID}-unused`),
    },
    {
      action: 'If that history is a drill, to start on these volumes',
      command: choosing(cluster, names),
    },
  );
}
