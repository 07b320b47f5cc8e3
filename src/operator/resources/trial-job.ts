import type { V1Job } from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { RestoreSource } from '../api/restore-spec.ts';
import { backupPlace } from './backup-place.ts';
import {
  backupContainer,
  backupLabels,
  backupPod,
  backupTries,
  scratchPath,
} from './backup-pod.ts';
import { restoreHash, sourceArguments } from './founder-restore.ts';
import { annotationKeys } from './labels.ts';
import { ownerReference } from './owner.ts';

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
): V1Job | undefined {
  if (!('place' in source.place)) return undefined;
  const place = backupPlace(source.place);
  const from = sourceArguments(place.location, source);
  const pod = backupPod(cluster, place, {
    image,
    command: ['etcd-ts', 'backup', 'restore'],
    args: [...from, ...place.flags, `--data-dir=${scratchPath}/trial`],
    resources: trialResources(cluster),
  });
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      namespace: cluster.metadata.namespace,
      name: trialName(cluster),
      labels: backupLabels(cluster),
      annotations: { [annotationKeys.restoreHash]: restoreHash(source) },
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      ...backupTries(),
      template: {
        metadata: {
          labels: backupLabels(cluster),
          annotations: { 'kubectl.kubernetes.io/default-container': backupContainer },
        },
        spec: pod,
      },
    },
  };
}

const sharedResources: readonly string[] = ['cpu', 'memory', 'ephemeral-storage'];

/**
 * Copies the member's limits, which a quota may require. Requests are zero, because the running
 * members may fill the nodes.
 */
function trialResources({ spec }: EtcdCluster): object | undefined {
  const { limits = {} } = (spec.podTemplate.spec.resources ?? {}) as { readonly limits?: object };
  // Other resources require requests that equal their limits.
  const shared = Object.entries(limits).filter(([name]) => sharedResources.includes(name));
  if (shared.length === 0) return undefined;
  const requests = Object.fromEntries(shared.map(([name]) => [name, '0']));
  return { limits: Object.fromEntries(shared), requests };
}
