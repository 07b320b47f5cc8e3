import type { EtcdBackup } from '../api/etcd-backup.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { RestoreSource } from '../api/restore-spec.ts';
import type { StepInput } from './outcome.ts';

/** Resolves each `backupRef` in the cluster's spec to a destination and a name. */
export function withNamedBackups<Input extends StepInput>(input: Input): Input {
  const { spec } = input.cluster;
  const { restorable } = input.observed;
  const found = <Source extends RestoreSource>(source: Source): Source => ({
    ...source,
    ...sourceFrom(source, restorable),
  });
  const { bootstrap, restore } = spec;
  const cluster: EtcdCluster = {
    ...input.cluster,
    spec: {
      ...spec,
      ...(bootstrap && { bootstrap: { restore: found(bootstrap.restore) } }),
      ...(restore && { restore: found(restore) }),
    },
  };
  return { ...input, cluster };
}

/** Returns why a `backupRef` is unresolved; undefined if the location is known. */
export function missingBackup(source: RestoreSource | undefined): string | undefined {
  if (source === undefined || !('backupRef' in source.place)) return undefined;
  return `EtcdBackup ${source.place.backupRef} ${source.place.why}`;
}

function sourceFrom(
  source: RestoreSource,
  backups: readonly EtcdBackup[] | undefined,
): RestoreSource {
  const { place } = source;
  if (!('backupRef' in place)) return source;
  const backup = backups?.find(({ metadata }) => metadata.name === place.backupRef);
  const { phase, name, conditions = [] } = backup?.status ?? {};
  if (backup !== undefined && phase === 'Completed' && name !== undefined) {
    return { place: backup.run.destination, name };
  }
  const [{ message } = { message: 'it was not begun' }] = conditions;
  const why =
    backups === undefined
      ? 'cannot be seen: the operator may not list EtcdBackups here'
      : backup === undefined
        ? 'is not there'
        : phase === 'Failed'
          ? `has failed, name another one: ${message}`
          : `is not finished: ${message}`;
  return { place: { ...place, why }, name: undefined };
}
