import type { V1Container, V1EnvVar, V1PodSpec } from '@kubernetes/client-node';
import type { MemberPlan } from '../api/member-plan.ts';
import type { RestoreSource } from '../api/restore-spec.ts';
import { backupPlace } from './backup-place.ts';
import { contentHash } from './content-hash.ts';

export const restoreContainerName = 'restore';
const scratchVolume = 'restore-scratch';
/** A person who took part in the old cluster's time has seen no revision so far ahead. */
const revisionsAhead = 1_000_000_000;

/** Tells whether a manifest has been corrected. */
export function restoreHash({ place, name, point }: RestoreSource): string {
  return contentHash({ place, name, point });
}

/**
 * The arguments after `etcd-ts backup restore`, with the identity of the member that starts next.
 * Safe to repeat: with data there it does nothing, and when the state is `existing`, too.
 */
export function restoreFlags(
  { name, birth, peerUrl }: Pick<MemberPlan, 'name' | 'birth' | 'peerUrl'>,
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
    // Whoever watches or keeps a cache sees that it is of another time, and begins anew.
    `--bump-revision=${revisionsAhead}`,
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
 * The container that runs before the founder and what it needs. Its state is read anew each time it
 * starts: the pod of a member that has long founded the cluster may come back on an empty disk, and
 * must not bring the old data.
 */
export function restorePart(
  plan: MemberPlan,
  member: V1Container,
  state: V1EnvVar,
  dataDir: string,
): { readonly initContainers: V1Container[]; readonly volumes: NonNullable<V1PodSpec['volumes']> } {
  const { restore } = plan;
  // A folder is for `etcd-ts up`, and the schema of the CRD has none.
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
 * Takes all of it out of a template again, as a JSON patch: a pod to come must not wait for the
 * backup's Secret or volume.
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
    // The last first, so that the others keep their places.
    ...volumes
      .toReversed()
      .flatMap(({ name, index }) => removal(`/spec/template/spec/volumes/${index}`, name)),
  ];
}
