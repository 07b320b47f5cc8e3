/**
 * A manifest that is applied again after its volumes are gone would start an empty etcd cluster,
 * and applications would trust that empty state. So if a backup of a cluster of this name exists,
 * the bootstrap waits until a person chooses.
 */
import { startEmptyAlways, startEmptyAnnotation } from '../../api/cluster/restore.ts';
import { withRemedies } from '../../api/conditions.ts';
import { bootstrapSource } from '../../core/active-restore.ts';
import { phaseRequester } from '../../core/operations/request.ts';
import { isInMemory } from '../../core/state.ts';
import { fail, type PlanInput, proceed, waitFor } from '../../core/step.ts';
import { annotationKeys } from '../../resources/labels.ts';

export const awaitEmptyStart = phaseRequester(
  { kind: 'Bootstrap', cause: 'EarlierBackups', phase: 'Waiting' },
  { order: 'Data' },
  (input) => {
    const { cluster, observed, settings } = input;
    if (!wouldStartEmpty(input) || isChosen(input)) return proceed;
    if (observed.isListingBackups) return waitFor('Bootstrapping', 'listing the EtcdBackups');
    // A cluster that was never written to has left nothing to restore.
    const newest = (observed.backups?.backups ?? [])
      .filter(({ status }) => status?.phase === 'Completed' && (status.revision ?? 0) > 1)
      .toSorted((a, b) => (a.status?.savedTime ?? '').localeCompare(b.status?.savedTime ?? ''))
      .at(-1);
    if (newest === undefined) return proceed;
    const { name } = newest.metadata;
    const { revision, savedTime, encrypted } = newest.status ?? {};
    const message =
      `no member is started until you choose: this cluster would begin empty, and EtcdBackup ${name} ` +
      `has revision ${revision} of an earlier cluster of this name, saved at ${savedTime}`;
    const key = encrypted === true && { identitySecretRef: { name: 'SECRET' } };
    const restore = { backupRef: { name }, latest: true, ...key };
    return withRemedies(
      fail('BackupsFound', message),
      {
        action: 'To begin with that backup and its later changes',
        command: settings.advice.patch(cluster, { bootstrap: { restore } }),
      },
      {
        action: 'To begin without data',
        command: settings.advice.annotate(cluster, startEmptyAnnotation, cluster.metadata.uid),
      },
    );
  },
);

/**
 * A replica cluster copies its data from a source cluster, and so does not start empty. An
 * in-memory cluster is meant to begin empty.
 */
function wouldStartEmpty({ cluster, observed, state }: PlanInput): boolean {
  const { workloads, volumes, keptVolumes } = observed;
  const hasBegun = state.hasFormed || workloads.length + volumes.length + keptVolumes.length > 0;
  const hasSource = (bootstrapSource(cluster) ?? cluster.spec.bootstrap?.adopt) !== undefined;
  return !hasBegun && !hasSource && !isInMemory(cluster);
}

/**
 * A person who has chosen to ignore an earlier cluster's volumes has already chosen an empty start.
 */
function isChosen({ cluster: { metadata } }: PlanInput): boolean {
  const { annotations, uid } = metadata;
  const choice = annotations[startEmptyAnnotation];
  return (
    choice === uid ||
    choice === startEmptyAlways ||
    annotations[annotationKeys.ignoreVolumes] === uid
  );
}
