import type { V1Container, V1EnvVar, V1PodSpec } from '@kubernetes/client-node';
import type { MemberPlan } from '../api/member-plan.ts';
import type { RestoreSource } from '../api/restore-spec.ts';
import { backupPlace } from './backup-place.ts';
import { contentHash } from './content-hash.ts';

export const restoreContainerName = 'restore';
const scratchVolume = 'restore-scratch';
/** The revision bump; it puts the restored cluster ahead of what old clients have seen. */
export const revisionsAhead = 1_000_000_000;

/** Identifies a source, to detect that the manifest has changed it. */
export function restoreHash({ place, name, point }: RestoreSource): string {
  return contentHash({ place, name, point });
}

/**
 * The flags of `etcd-ts backup restore` that give the member its identity. The command is safe to
 * repeat: it does nothing if data exists or the state is `existing`.
 */
export function restoreFlags(
  { name, birth, peerUrl, restore }: Pick<MemberPlan, 'restore' | 'name' | 'birth' | 'peerUrl'>,
  place: { readonly dataDir: string; readonly state: string; readonly resultFile: string },
): readonly string[] {
  const initialCluster = birth.initialCluster.map((one) => `${one.name}=${one.peerUrl}`);
  return [
    `--data-dir=${place.dataDir}`,
    `--name=${name}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=${initialCluster.join(',')}`,
    `--initial-cluster-state=${place.state}`,
    `--initial-cluster-token=${birth.initialClusterToken}`,
    // The bump and the compaction force watchers and caches to resync.
    `--bump-revision=${revisionsAhead}`,
    ...(restore?.bumpFrom === undefined ? [] : [`--bump-from=${restore.bumpFrom}`]),
    '--mark-compacted',
    `--result-file=${place.resultFile}`,
  ];
}

/** The arguments of `etcd-ts backup restore` that select the backup and the restore point. */
export function sourceArguments(
  location: string,
  { name, point }: RestoreSource,
): readonly string[] {
  const { toRevision, toTime, latest, clusterID } = point ?? {};
  return [
    name === undefined ? location : `${location}${name}.snapshot`,
    ...(toRevision === undefined ? [] : [`--to-revision=${toRevision}`]),
    ...(toTime === undefined ? [] : [`--to-time=${toTime}`]),
    ...(latest ? ['--latest'] : []),
    ...(clusterID === undefined ? [] : [`--cluster-id=${clusterID}`]),
  ];
}

/**
 * The founder's init container and its volumes. It rereads the cluster state at each start, because
 * a founder that later returns on an empty disk must not restore the old data.
 */
export function restorePart(
  plan: MemberPlan,
  member: V1Container,
  state: V1EnvVar,
  dataDir: string,
): { readonly initContainers: V1Container[]; readonly volumes: NonNullable<V1PodSpec['volumes']> } {
  const { restore } = plan;
  // A local folder is only for `etcd-ts up`; the CRD has no such field.
  if (restore === undefined || !('place' in restore.place)) {
    return { initContainers: [], volumes: [] };
  }
  const place = backupPlace(restore.place);
  const resultFile = '/dev/termination-log';
  const flags = restoreFlags(plan, { dataDir, state: `$(${state.name})`, resultFile });
  const { image, imagePullPolicy, resources, securityContext, volumeMounts = [] } = member;
  return {
    initContainers: [
      {
        name: restoreContainerName,
        ...(image !== undefined && { image }),
        ...(imagePullPolicy !== undefined && { imagePullPolicy }),
        command: ['etcd-ts', 'backup', 'restore'],
        args: [...sourceArguments(place.location, restore), ...place.flags, ...flags],
        env: [state, { name: 'TMPDIR', value: '/scratch' }, ...place.env],
        envFrom: place.envFrom,
        ...(resources && { resources }),
        ...(securityContext && { securityContext }),
        terminationMessagePolicy: 'FallbackToLogsOnError',
        volumeMounts: [
          ...volumeMounts.filter(({ mountPath }) => dataDir.startsWith(mountPath)),
          ...place.volumeMounts,
          { name: scratchVolume, mountPath: '/scratch' },
        ],
      },
    ],
    volumes: [...place.volumes, { name: scratchVolume, emptyDir: {} }],
  };
}

/**
 * A JSON patch that removes the init container and its volumes, so that future pods do not depend
 * on the backup's Secret or volume.
 */
export function withoutRestore(spec: V1PodSpec | undefined): readonly object[] {
  const containers = spec?.initContainers ?? [];
  const at = containers.findIndex(({ name }) => name === restoreContainerName);
  const own = containers[at];
  if (own === undefined) return [];
  const needed = (spec?.containers ?? []).flatMap(({ volumeMounts = [] }) => volumeMounts);
  const volumes = (spec?.volumes ?? []).flatMap(({ name }, index) => {
    const isOurs = own.volumeMounts?.some((mount) => mount.name === name) === true;
    return isOurs && !needed.some((mount) => mount.name === name) ? [{ name, index }] : [];
  });
  const removal = (path: string, name: string): readonly object[] => [
    { op: 'test', path: `${path}/name`, value: name },
    { op: 'remove', path },
  ];
  return [
    ...removal(`/spec/template/spec/initContainers/${at}`, restoreContainerName),
    // Remove from the end, so that the remaining indexes stay valid.
    ...volumes
      .toReversed()
      .flatMap(({ name, index }) => removal(`/spec/template/spec/volumes/${index}`, name)),
  ];
}
