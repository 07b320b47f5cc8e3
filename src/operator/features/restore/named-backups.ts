import type { EtcdBackup } from '../../api/backup/etcd-backup.ts';
import type { RestoreSource } from '../../api/cluster/restore.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { StepInput } from '../../core/step.ts';
import { destinationKey } from '../../resources/destination-access.ts';

/**
 * Resolves each `backupRef` in the cluster's spec to a backup destination and a name. A restore
 * also gets the pod settings with which its backup ran.
 */
export function withNamedBackups(input: StepInput): StepInput {
  const { spec, status } = input.cluster;
  const { restorable } = input.observed;
  // An EtcdBackup may be deleted during the restore, so the status remembers where the backup is
  // stored.
  const found = <Source extends RestoreSource>(source: Source): Source =>
    resolvedSource(source, restorable, status?.restoring?.source);
  const { bootstrap, restore } = spec;
  const cluster: EtcdCluster = {
    ...input.cluster,
    spec: {
      ...spec,
      ...(bootstrap?.restore && { bootstrap: { restore: found(bootstrap.restore) } }),
      ...(restore && { restore: found(restore) }),
    },
  };
  return { ...input, cluster };
}

export function resolvedSource<Source extends RestoreSource>(
  source: Source,
  backups: readonly EtcdBackup[] | undefined,
  remembered?: RestoreSource,
): Source {
  const saver = saverOf(source, backups ?? []);
  const pod = { ...(saver?.run ?? remembered)?.pod, ...source.pod };
  const hasPod = Object.keys(pod).length > 0;
  return { ...source, ...sourceFrom(source, backups), ...(hasPod && { pod }) };
}

/** Returns why a `backupRef` is unresolved; undefined if the location is known. */
export function missingBackup(source: RestoreSource | undefined): string | undefined {
  if (source === undefined || !('backupRef' in source.place)) return undefined;
  return `EtcdBackup ${source.place.backupRef} ${source.place.why}`;
}

/** The named EtcdBackup, or else the newest completed EtcdBackup at the same destination. */
function saverOf({ place }: RestoreSource, backups: readonly EtcdBackup[]): EtcdBackup | undefined {
  if ('backupRef' in place)
    return backups.find(({ metadata }) => metadata.name === place.backupRef);
  if (!('place' in place)) return undefined;
  const timeOf = ({ status }: EtcdBackup): string => status?.savedTime ?? '';
  return backups
    .filter(({ status }) => status?.phase === 'Completed')
    .filter(({ run }) => destinationKey(run.destination) === destinationKey(place))
    .toSorted((a, b) => timeOf(a).localeCompare(timeOf(b)))
    .at(-1);
}

function sourceFrom(source: RestoreSource, backups?: readonly EtcdBackup[]): RestoreSource {
  const { place } = source;
  if (!('backupRef' in place)) return source;
  const unresolved = (why: string) => ({ place: { ...place, why }, name: undefined });
  if (!backups) return unresolved('cannot be seen: the operator may not list EtcdBackups here');
  const backup = saverOf(source, backups);
  if (backup === undefined) return unresolved('does not exist');
  const { phase, name, encrypted, conditions } = backup.status ?? {};
  const message = conditions?.[0]?.message ?? 'it has not started';
  if (phase === 'Failed') return unresolved(`has failed, name another one: ${message}`);
  if (phase !== 'Completed') return unresolved(`is not finished: ${message}`);
  if (encrypted === true && source.identity === undefined)
    return unresolved('is encrypted: name the Secret with its private key in identitySecretRef');
  if (name === undefined)
    return unresolved('does not know the name of its file: give destination and name instead');
  return { place: backup.run.destination, name };
}
