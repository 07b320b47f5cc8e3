import type { V1Job } from '@kubernetes/client-node';
import { type RestoreSource, restoreTimeoutSeconds } from '../../api/cluster/restore.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { destinationAccess } from '../../resources/destination-access.ts';
import {
  restoreEnvironment,
  restoreHash,
  sourceArguments,
} from '../../resources/founder-restore.ts';
import { annotationKeys, ownerReference } from '../../resources/labels.ts';
import { literal } from '../../resources/literal-text.ts';
import { backupLabels, backupPod, backupRetryPolicy, scratchPath } from './backup-pod.ts';

export function trialName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-restore-trial`;
}

/**
 * Restores a backup with the founder's source and image, but into a temporary folder. Returns
 * undefined if the source is not a destination that a pod can reach.
 */
export function trialJob(
  cluster: EtcdCluster,
  source: RestoreSource,
  image: string,
  isFullSize = false,
): V1Job | undefined {
  if (!('place' in source.place)) return undefined;
  const place = destinationAccess(source.place);
  const from = sourceArguments(place.location, source);
  const own = source.pod?.resources;
  const resources = own ?? trialResources(cluster, isFullSize);
  const isSmall = own === undefined && resources !== undefined && !isFullSize;
  const template = backupPod(cluster, place, {
    image,
    command: ['backup', 'restore'],
    args: [...from, ...place.flags, `--data-dir=${scratchPath}/trial`].map(literal),
    // A variable, because an older image would refuse a flag.
    env: [...restoreEnvironment(cluster, source), { name: 'ETCD_TS_RESTORE_TRIAL', value: 'true' }],
    settings: { ...source.pod, ...(resources && { resources }) },
  });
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

const sharedResources: readonly string[] = ['cpu', 'memory', 'ephemeral-storage'];

/**
 * Names the resources that a member names, which a quota may require. Requests are zero at first,
 * because the running members may fill the nodes; a LimitRange may refuse that (try-restore.ts).
 */
function trialResources({ spec }: EtcdCluster, isFullSize: boolean): object | undefined {
  const given = (spec.podTemplate.spec.resources ?? {}) as Record<string, object | undefined>;
  // Other resources require requests that equal their limits.
  const shared = (amounts = {}) =>
    Object.fromEntries(Object.entries(amounts).filter(([name]) => sharedResources.includes(name)));
  const [limits, requests] = [shared(given['limits']), shared(given['requests'])];
  const names = Object.keys({ ...limits, ...requests });
  if (names.length === 0) return undefined;
  const none = Object.fromEntries(names.map((name) => [name, '0']));
  return { limits, requests: isFullSize ? requests : none };
}
