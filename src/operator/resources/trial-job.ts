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
 * Restores a backup as the first member of the new cluster will, from the same place and with the
 * same image, but into a folder that goes with the pod. undefined: there is no such place here.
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
 * The member's own limits, which a quota may ask for. It requests nothing: the nodes may be full of
 * the members that still run.
 */
function trialResources({ spec }: EtcdCluster): object | undefined {
  const { limits = {} } = (spec.podTemplate.spec.resources ?? {}) as { readonly limits?: object };
  // Of anything else as much must be requested as is allowed.
  const shared = Object.entries(limits).filter(([name]) => sharedResources.includes(name));
  if (shared.length === 0) return undefined;
  const requests = Object.fromEntries(shared.map(([name]) => [name, '0']));
  return { limits: Object.fromEntries(shared), requests };
}
