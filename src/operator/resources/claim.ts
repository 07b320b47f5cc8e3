import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { omitUndefined } from '../api/schema.ts';
import { activeRestore } from '../core/active-restore.ts';
import type { VolumePlan } from '../core/member-plan.ts';
import { addedRecord } from './added-metadata.ts';
import { annotationKeys, memberLabels, ownerReference } from './labels.ts';
import { freeClaimName } from './names.ts';
import { pruneProtection } from './prune-protection.ts';

/** `taken` lists the claims that hold data replaced by a restore. */
export function memberVolumePlan(
  cluster: EtcdCluster,
  member: string,
  taken: readonly string[] = [],
): VolumePlan {
  const { accessModes, storageClassName, volumeSizeRequest, retentionPolicy } =
    cluster.spec.storageSpec;
  const isOwned = retentionPolicy.whenDeleted === 'Delete';
  return {
    memberName: member,
    name: freeClaimName(member, taken),
    replaces: activeRestore(cluster)?.replaces,
    accessModes,
    storageClassName,
    sizeRequest: volumeSizeRequest,
    isOwned,
    // This is recorded even if the manifest asks for peer TLS, because the manifest of a cluster
    // that later adopts the volume may not.
    ...(cluster.spec.tls?.peer && { hasPeerTls: true }),
  };
}

/**
 * The owner is the cluster, never the StatefulSet: a workload may be deleted and made again while
 * its data stays. Without an owner the claim outlives the cluster.
 */
export function memberVolumeClaim(cluster: EtcdCluster, plan: VolumePlan): V1PersistentVolumeClaim {
  const { labels, annotations, volumeAttributesClassName } = cluster.spec.storageSpec;
  const added = addedRecord(cluster.spec.storageSpec);
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: {
      name: plan.name,
      namespace: cluster.metadata.namespace,
      labels: { ...labels, ...memberLabels(cluster, plan.memberName) },
      annotations: {
        ...annotations,
        ...pruneProtection(annotations),
        ...(added !== '' && { [annotationKeys.added]: added }),
        ...(plan.replaces !== undefined && { [annotationKeys.replaces]: plan.replaces }),
        ...(plan.hasPeerTls && { [annotationKeys.peerTls]: 'true' }),
        ...(plan.storageClassName === undefined && { [annotationKeys.defaultClass]: 'true' }),
        ...omitUndefined({ [annotationKeys.attributesClass]: volumeAttributesClassName }),
      },
      ...(plan.isOwned && { ownerReferences: [ownerReference(cluster)] }),
    },
    spec: {
      accessModes: [plan.accessModes],
      ...(plan.storageClassName !== undefined && { storageClassName: plan.storageClassName }),
      ...omitUndefined({ volumeAttributesClassName }),
      resources: { requests: { storage: plan.sizeRequest } },
    },
  };
}
