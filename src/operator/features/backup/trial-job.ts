import type { V1Affinity, V1Job, V1ObjectMeta, V1PodTemplateSpec } from '@kubernetes/client-node';
import { type RestoreSource, restoreTimeoutSeconds } from '../../api/cluster/restore.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { TrialAction } from '../../core/action.ts';
import { isRemote } from '../../core/active-restore.ts';
import type { DestinationAccess } from '../../resources/destination-access.ts';
import {
  fetchOf,
  restoreEnvironment,
  restoreHash,
  restoreOnlyMetadata,
} from '../../resources/founder-restore.ts';
import {
  annotationKeys,
  clusterLabels,
  labelKeys,
  ownerReference,
} from '../../resources/labels.ts';
import { literal } from '../../resources/literal-text.ts';
import {
  type BackupWork,
  backupLabels,
  backupPod,
  backupRetryPolicy,
  scratchPath,
} from './backup-pod.ts';

export function trialName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-restore-trial`;
}

type TrialOptions = Pick<
  Extract<TrialAction, { kind: 'try-restore' }>,
  'isFullSize' | 'podTemplate' | 'nodeName'
>;

/**
 * Nothing sets this condition, so the pod is never ready. No Service sends it traffic, and no
 * disruption budget counts on it.
 */
const readinessGates = [{ conditionType: 'etcd-ts.dev/never-ready' }];

/**
 * Builds the Job of a trial restore, which restores a backup into a temporary folder. The Job has
 * the source, image, identity and network access of the founder: the member that will later restore
 * the backup for real. Returns undefined if the source is not a backup destination that a pod can
 * reach.
 */
export function trialJob(
  cluster: EtcdCluster,
  source: RestoreSource,
  image: string,
  options: TrialOptions = {},
): V1Job | undefined {
  const fetch = fetchOf(source);
  if (fetch === undefined) return undefined;
  const { isFullSize = false, podTemplate = cluster.spec.podTemplate } = options;
  const isSmall =
    source.pod?.resources === undefined &&
    !isFullSize &&
    trialResources(podTemplate, isFullSize) !== undefined;
  const work = {
    image,
    command: fetch.command,
    args: [...fetch.args, `--data-dir=${scratchPath}/trial`].map(literal),
    env: [...restoreEnvironment(cluster, source), { name: 'ETCD_TS_RESTORE_TRIAL', value: 'true' }],
  };
  const template = sourcePod(cluster, source, fetch.place, work, options);
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      namespace: cluster.metadata.namespace,
      name: trialName(cluster),
      labels: backupLabels(cluster),
      annotations: {
        [annotationKeys.restoreHash]: restoreHash(source),
        ...(isSmall && { [annotationKeys.withoutRequests]: 'true' }),
      },
      ownerReferences: [ownerReference(cluster)],
    },
    spec: { ...backupRetryPolicy(restoreTimeoutSeconds(source)), template },
  };
}

/** A pod that reaches a restore's source as the founder would. */
export function sourcePod(
  given: EtcdCluster,
  source: RestoreSource,
  place: DestinationAccess,
  work: Omit<BackupWork, 'settings'>,
  { isFullSize = false, podTemplate = given.spec.podTemplate, nodeName }: TrialOptions,
): V1PodTemplateSpec {
  const cluster = { ...given, spec: { ...given.spec, podTemplate } };
  const serviceAccountName = source.pod?.serviceAccountName || podTemplate.spec.serviceAccountName;
  const { nodeAffinity }: V1Affinity = podTemplate.spec.affinity ?? {};
  const resources = source.pod?.resources ?? trialResources(podTemplate, isFullSize);
  const { metadata, spec } = backupPod(cluster, place, {
    ...work,
    settings: {
      ...source.pod,
      ...(resources && { resources }),
      ...(serviceAccountName && { serviceAccountName }),
      // The founder reads the backup as the members' user.
      securityContext: {},
    },
  });
  return {
    metadata: isRemote(source) ? founderMetadata(cluster, source, metadata) : metadata,
    spec: {
      ...spec,
      readinessGates,
      ...(nodeAffinity && { affinity: { nodeAffinity } }),
      ...(nodeName && { nodeName }),
    },
  };
}

/**
 * Network policies and identity webhooks select by labels and annotations, so the pod gets the
 * founder's instead of a backup's. It lacks the labels with the member's name and the cluster's
 * UID. That is how the operator and its selectors tell it from a member.
 */
function founderMetadata(
  cluster: EtcdCluster,
  source: RestoreSource,
  own: V1ObjectMeta,
): V1ObjectMeta {
  const { labels, annotations } = cluster.spec.podTemplate.metadata;
  const { [labelKeys.clusterUid]: _, ...shared } = clusterLabels(cluster);
  return {
    labels: { ...labels, ...restoreOnlyMetadata(source)?.labels, ...shared },
    annotations: { ...annotations, ...own.annotations },
  };
}

const sharedResources: readonly string[] = ['cpu', 'memory', 'ephemeral-storage'];

/**
 * The trial names the same resources as a member, because a quota may require them. The requests
 * are zero at first, because the running members may fill the nodes. A LimitRange may refuse that
 * (try-restore.ts).
 */
function trialResources(
  { spec }: EtcdCluster['spec']['podTemplate'],
  isFullSize: boolean,
): object | undefined {
  const given = (spec.resources ?? {}) as Record<string, object | undefined>;
  // Other resources require requests that equal their limits.
  const shared = (amounts = {}) =>
    Object.fromEntries(Object.entries(amounts).filter(([name]) => sharedResources.includes(name)));
  const [limits, requests] = [shared(given['limits']), shared(given['requests'])];
  const names = Object.keys({ ...limits, ...requests });
  if (names.length === 0) return undefined;
  const none = Object.fromEntries(names.map((name) => [name, '0']));
  return { limits, requests: isFullSize ? requests : none };
}
