/**
 * The parts of a pod with which a founder restores its data. The founder is the first member of a
 * cluster that starts from a backup or, for a replica cluster, from a copy of its source cluster
 * (the seed).
 */

import type { V1Container, V1EnvVar, V1PodSpec } from '@kubernetes/client-node';
import { declaredNamesVariable } from '../../base/reports/reserved-users.ts';
import { revisionBump, timedBumpVariable } from '../../base/revision-bump.ts';
import { type RestoreSource, seedOf, takesLatest } from '../api/cluster/restore.ts';
import { needsRootLogin, rootSecret } from '../api/cluster/users.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { PodAdditions } from '../api/pod-fields.ts';
import type { MemberPlan } from '../core/member-plan.ts';
import { contentHash } from './content-hash.ts';
import { type DestinationAccess, destinationAccess, siteEnv } from './destination-access.ts';
import { literal, literalVariable } from './literal-text.ts';
import { seedFlags, sourceAccess } from './replica-source.ts';
import { initialClusterText } from './server-flags.ts';

export const restoreContainerName = 'restore';
const scratchVolume = 'restore-scratch';

/** Identifies a restore source, to detect that the manifest has changed it. */
export function restoreHash(source: RestoreSource): string {
  const { place, name, point, keyPrefix, identity, pod, allowsEmpty } = source;
  return contentHash({ place, name, point, keyPrefix, identity, pod, allowsEmpty });
}

/**
 * Suffixes of a founder's template hash. `pod` marks a pod that has the service account, labels,
 * volumes or sidecars of its restore. `source` marks a pod that only mounts the backup's claim or
 * Secrets.
 */
const suffixes = { pod: '-restoring', source: '-restored' };

/**
 * The template hash of a founder. It gets a suffix if the pod has extra settings for the restore,
 * so that the founder counts as outdated and is restarted later. Otherwise it would need the
 * backup's claim and Secrets after every reboot of its node, when init containers run again.
 */
export function founderHash(templateHash: string, source: RestoreSource | undefined): string {
  const { clientSecretRef, rootPasswordSecretRef } = seedOf(source)?.source ?? {};
  if (clientSecretRef ?? rootPasswordSecretRef) return templateHash + suffixes.source;
  if (source === undefined || !('place' in source.place)) return templateHash;
  const { serviceAccountName, volumes, sidecars } = source.pod ?? {};
  const podMetadata = restoreOnlyMetadata(source);
  if (serviceAccountName ?? podMetadata ?? volumes ?? sidecars) return templateHash + suffixes.pod;
  const { place } = source.place;
  const needsObjects =
    place.kind === 'pvc' || place.secretName || (source.identity && 'name' in source.identity);
  return needsObjects ? templateHash + suffixes.source : templateHash;
}

/** The labels and annotations that a founder's pod has for its restore only. */
export function restoreOnlyMetadata(source: RestoreSource | undefined) {
  const own = source?.pod?.podMetadata;
  const needed = source && 'place' in source.place ? destinationAccess(source.place).labels : {};
  return Object.keys(needed).length === 0 ? own : { ...own, labels: { ...needed, ...own?.labels } };
}

export function withoutRestoreSuffix(templateHash: string): string {
  return templateHash.replace(suffixes.pod, '').replace(suffixes.source, '');
}

export function hasRestoreSettings(templateHash: string): boolean {
  return withoutRestoreSuffix(templateHash) !== templateHash;
}

export function usesRestoreIdentity(templateHash: string): boolean {
  return templateHash.endsWith(suffixes.pod);
}

/**
 * The Secrets of a restore, as variables. Root gets the password of its Secret, because the
 * password in the backup may be lost. That Secret is optional in two cases: a Secret that the
 * operator generates may not exist yet during the trial restore, and a Secret that the spec no
 * longer asks for may be gone.
 */
export function restoreEnvironment(
  cluster: EtcdCluster,
  { identity }: RestoreSource,
): readonly V1EnvVar[] {
  const { name, key, isOurs } = rootSecret(cluster);
  const optional = isOurs || !cluster.spec.auth?.enabled;
  const variables = {
    ETCD_TS_AGE_IDENTITY: identity !== undefined && 'name' in identity && identity,
    ETCD_TS_RESTORE_ROOT_PASSWORD: needsRootLogin(cluster) && { name, key, optional },
  };
  return Object.entries(variables).flatMap(([variable, secretKeyRef]) =>
    secretKeyRef ? [{ name: variable, valueFrom: { secretKeyRef } }] : [],
  );
}

/**
 * The flags of `backup restore` or `replica seed` that give the member its identity.
 * Both are safe to repeat: they do nothing if data exists or the state is `existing`.
 */
export function restoreFlags(
  { name, bootstrap, peerUrl, restore }: MemberPlan,
  place: { readonly dataDir: string; readonly state: string; readonly resultFile: string },
): readonly string[] {
  const isSeed = seedOf(restore) !== undefined;
  const identity = [
    `--data-dir=${place.dataDir}`,
    `--name=${name}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...(isSeed ? [] : [`--initial-cluster=${initialClusterText(bootstrap)}`]),
    `--initial-cluster-state=${place.state}`,
    `--initial-cluster-token=${bootstrap.initialClusterToken}`,
  ];
  const bump = [
    // Raising the revision and marking it as compacted force watchers and caches to resync.
    `--bump-revision=${revisionBump}`,
    ...(restore?.bumpFrom === undefined ? [] : [`--bump-from=${restore.bumpFrom}`]),
    '--mark-compacted',
    ...(restore?.allowsEmpty ? ['--allow-empty'] : []),
  ];
  return [...identity, ...(isSeed ? [] : bump), `--result-file=${place.resultFile}`];
}

type Fetch = {
  /** The subcommand of `etcd-ts`, and its arguments for the origin of the data. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly place: DestinationAccess;
};

/**
 * How a pod fetches the data. Undefined for a folder of `etcd-ts up`, or an unresolved reference.
 */
export function fetchOf(from: RestoreSource | undefined): Fetch | undefined {
  const seed = seedOf(from);
  if (seed !== undefined)
    return {
      command: ['replica', 'seed'],
      args: seedFlags(seed),
      place: sourceAccess(seed.source),
    };
  if (from === undefined || !('place' in from.place)) return undefined;
  const place = destinationAccess(from.place);
  const args = [...sourceArguments(place.location, from), ...place.flags];
  return { command: ['backup', 'restore'], args, place };
}

/** The arguments of `etcd-ts backup restore` that select the backup and the restore point. */
export function sourceArguments(location: string, source: RestoreSource): readonly string[] {
  const { name, point, keyPrefix, identity } = source;
  const { toRevision, toTime, clusterID, history } = point ?? {};
  return [
    name === undefined ? location : `${location}${name}.snapshot`,
    ...(toRevision === undefined ? [] : [`--to-revision=${toRevision}`]),
    ...(toTime === undefined ? [] : [`--to-time=${toTime}`]),
    ...(takesLatest(source) ? ['--latest'] : []),
    ...(clusterID === undefined ? [] : [`--cluster-id=${clusterID}`]),
    ...(history === undefined ? [] : [`--history=${history}`]),
    ...(keyPrefix === undefined ? [] : [`--key-prefix=${keyPrefix}`]),
    ...(identity !== undefined && 'path' in identity ? [`--identity-file=${identity.path}`] : []),
  ];
}

/**
 * The founder's init container and its volumes. It rereads the cluster state at each start, because
 * a founder that later returns on an empty disk must not restore the old data.
 */
export function restorePart(
  cluster: EtcdCluster,
  plan: MemberPlan,
  member: V1Container,
  state: V1EnvVar,
  dataDir: string,
): { readonly initContainers: V1Container[]; readonly volumes: NonNullable<V1PodSpec['volumes']> } {
  const { restore } = plan;
  const fetch = fetchOf(restore);
  if (restore === undefined || fetch === undefined) return { initContainers: [], volumes: [] };
  const { place } = fetch;
  const resultFile = '/dev/termination-log';
  const flags = restoreFlags(plan, { dataDir, state: `$(${state.name})`, resultFile });
  const { imagePullPolicy, securityContext, volumeMounts = [] } = member;
  const resources = restore.pod?.resources ?? member.resources;
  return {
    initContainers: [
      {
        name: restoreContainerName,
        image: plan.restoreImage ?? plan.image,
        ...(imagePullPolicy !== undefined && { imagePullPolicy }),
        command: ['etcd-ts', ...fetch.command],
        args: [...fetch.args.map(literal), ...flags],
        env: [
          state,
          { name: 'TMPDIR', value: '/scratch' },
          { name: timedBumpVariable, value: 'true' },
          ...(plan.declaredNames === undefined
            ? []
            : [{ name: declaredNamesVariable, value: literal(plan.declaredNames) }]),
          siteEnv(cluster),
          ...place.env.map(literalVariable),
          ...restoreEnvironment(cluster, restore),
        ],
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
 * on the backup's Secret, volume or service account. `own` is what the member's template adds.
 */
export function withoutRestore(
  spec: V1PodSpec | undefined,
  own: PodAdditions = {},
): readonly object[] {
  const containers = spec?.initContainers ?? [];
  const at = containers.findIndex(({ name }) => name === restoreContainerName);
  const restore = containers[at];
  if (restore === undefined) return [];
  const needed = [...(spec?.containers ?? []), ...containers.toSpliced(at, 1)].flatMap(
    ({ volumeMounts = [] }) => volumeMounts,
  );
  const volumes = (spec?.volumes ?? []).flatMap(({ name }, index) => {
    const isOurs = restore.volumeMounts?.some((mount) => mount.name === name) === true;
    return isOurs && !needed.some((mount) => mount.name === name) ? [{ name, index }] : [];
  });
  const removal = (path: string, name: string): readonly object[] => [
    { op: 'test', path: `${path}/name`, value: name },
    { op: 'remove', path },
  ];
  return [
    ...removal(`/spec/template/spec/initContainers/${at}`, restoreContainerName),
    ...(['serviceAccountName', 'serviceAccount'] as const)
      .filter((field) => spec?.[field] !== undefined && own.serviceAccountName === undefined)
      .map((field) => ({ op: 'remove', path: `/spec/template/spec/${field}` })),
    // Remove from the end, so that the remaining indexes stay valid.
    ...volumes
      .toReversed()
      .flatMap(({ name, index }) => removal(`/spec/template/spec/volumes/${index}`, name)),
  ];
}
