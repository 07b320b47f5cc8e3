import type {
  KubernetesObject,
  V1OwnerReference,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { apiVersion, clusterKind, type EtcdCluster } from '../api/etcd-cluster.ts';

export const labelKeys = Object.freeze({
  cluster: 'etcd-ts.dev/cluster',
  /**
   * The EtcdCluster's UID. It distinguishes our volumes from those of an earlier cluster of the
   * same name.
   */
  clusterUid: 'etcd-ts.dev/cluster-uid',
  member: 'etcd-ts.dev/member',
  /** `true` on a claim that outlived its member on purpose. */
  retained: 'etcd-ts.dev/retained',
  /** On a claim whose data a restore has replaced: the id of its cluster. */
  replaced: 'etcd-ts.dev/replaced',
});

export const annotationKeys = Object.freeze({
  hash: 'etcd-ts.dev/hash',
  templateHash: 'etcd-ts.dev/template-hash',
  /** On a StatefulSet: its MemberTemplate as JSON, and its member's URLs. */
  template: 'etcd-ts.dev/template',
  peerUrl: 'etcd-ts.dev/peer-url',
  clientUrl: 'etcd-ts.dev/client-url',
  /** On an EtcdCluster, and from there on its pods: a new value restarts the members. */
  restartedAt: 'etcd-ts.dev/restarted-at',
  /** On a pod: the UID of the pod that it replaces. Setting this makes the earlier pod outdated. */
  replacedPod: 'etcd-ts.dev/replaced-pod',
  /** On an EtcdCluster, with its UID as the value: start although volumes may hold earlier data. */
  ignoreVolumes: 'etcd-ts.dev/ignore-volumes',
  /** On an EtcdCluster, as UID:CLAIM,CLAIM: the earlier volumes that it starts on. */
  adoptVolumes: 'etcd-ts.dev/adopt-volumes',
  /** `true` on the peer Service of a cluster to which the default NetworkPolicy applies. */
  startedEmpty: 'etcd-ts.dev/started-empty',
  /** On a claim that no member uses: what its volume holds. */
  contents: 'etcd-ts.dev/contents',
  /**
   * On a claim that no member uses: what its volume holds, as read for one decision of a restore.
   * `successor` says whether the backups show a later cluster that has continued that data.
   */
  reading: 'etcd-ts.dev/reading',
  successor: 'etcd-ts.dev/successor',
  ordinal: 'etcd-ts.dev/ordinal',
  initialCluster: 'etcd-ts.dev/initial-cluster',
  initialClusterState: 'etcd-ts.dev/initial-cluster-state',
  initialClusterToken: 'etcd-ts.dev/initial-cluster-token',
  volumeId: 'etcd-ts.dev/volume-id',
  /** On a claim taken over from an earlier cluster of the same name: that cluster's UID. */
  origin: 'etcd-ts.dev/origin',
  /** On an object that the API server stores in modified form: the hash of what was applied. */
  overruled: 'etcd-ts.dev/overruled',
  /** On a claim created by a restore: the id of the replaced cluster. */
  replaces: 'etcd-ts.dev/replaces',
  /** On a StatefulSet that starts from a backup: the hash of the restore source. */
  restoreHash: 'etcd-ts.dev/restore-hash',
  /** `true` on the Job of a trial restore whose pod requests no resources. */
  withoutRequests: 'etcd-ts.dev/without-requests',
  /** On a StatefulSet: the image, and a hash of the command line, that the operator wrote. */
  image: 'etcd-ts.dev/image',
  commandHash: 'etcd-ts.dev/command-hash',
  /** On a StatefulSet and its pod: how the ports are secured (tls-flags.ts). */
  tls: 'etcd-ts.dev/tls',
  /** On a pod: when its kubelet was last prompted to refresh the certificates. */
  refreshed: 'etcd-ts.dev/certificates-refreshed',
  /** On a StatefulSet: the token with which its member forced a new cluster. */
  recovery: 'etcd-ts.dev/recovery',
  /** On a StatefulSet: the volume size from which the member's quota was computed. */
  volumeBytes: 'etcd-ts.dev/volume-bytes',
  /** `true` on a claim for which the manifest named no storage class. */
  defaultClass: 'etcd-ts.dev/default-class',
  /** On a claim: the VolumeAttributesClass that the manifest named when it was created. */
  attributesClass: 'etcd-ts.dev/initial-attributes-class',
  /** On a claim or a connection Secret: which labels and annotations it has from the manifest. */
  added: 'etcd-ts.dev/added',
  /** `true` on a claim whose member has peer TLS. */
  peerTls: 'etcd-ts.dev/peer-tls',
  /** On a claim: the protective defaults that its cluster started with. */
  protections: 'etcd-ts.dev/protections',
  /** `true` on a claim that the operator has made larger. */
  grown: 'etcd-ts.dev/grown',
  /** On the retained claim of a damaged member: the damage that the member has found. */
  damage: 'etcd-ts.dev/damage',
  /** On the retained claim of a failed member: when the operator deletes it. */
  keptUntil: 'etcd-ts.dev/kept-until',
  /**
   * On a StatefulSet or claim: when the operator last changed the object only to make its own
   * delayed writes fail (runner/late-writes.ts).
   */
  writesRevokedAt: 'etcd-ts.dev/writes-revoked-at',
  /** On a claim: the rejected size, a space, and the API server's reason. */
  refusedSize: 'etcd-ts.dev/refused-size',
});

/**
 * A scheduling gate for in-memory members. The pod waits until the operator has recorded it as the
 * one pod that holds its member's data.
 */
export const freshVolumeGate = 'etcd-ts.dev/fresh-volume';

type Labels = Readonly<Record<string, string>>;

export function selects(selector: Labels = {}, labels: Labels = {}): boolean {
  return Object.entries(selector).every(([key, value]) => labels[key] === value);
}

export function clusterSelector(cluster: EtcdCluster): Labels {
  return { [labelKeys.cluster]: cluster.metadata.name };
}

export function memberSelector(cluster: EtcdCluster, member: string): Labels {
  return { ...clusterSelector(cluster), [labelKeys.member]: member };
}

/** The selector in its text form, for list calls and the scale subresource. */
export function clusterSelectorText(cluster: EtcdCluster): string {
  return `${labelKeys.cluster}=${cluster.metadata.name}`;
}

export function clusterLabels(cluster: EtcdCluster): Record<string, string> {
  return {
    'app.kubernetes.io/name': 'etcd',
    'app.kubernetes.io/instance': cluster.metadata.name,
    'app.kubernetes.io/managed-by': 'etcd-ts-operator',
    ...clusterSelector(cluster),
    [labelKeys.clusterUid]: cluster.metadata.uid,
  };
}

export function memberLabels(cluster: EtcdCluster, member: string): Record<string, string> {
  return { ...clusterLabels(cluster), [labelKeys.member]: member };
}

/**
 * Deletion is Kubernetes' own garbage collection over these references: it needs no finalizer, so
 * a cluster can be deleted while no operator runs.
 */
export function ownerReference(cluster: EtcdCluster): V1OwnerReference {
  return {
    apiVersion,
    kind: clusterKind,
    name: cluster.metadata.name,
    uid: cluster.metadata.uid,
    controller: true,
    blockOwnerDeletion: true,
  };
}

/**
 * The owners of the objects that members need to run. An unfinished takeover of an existing etcd
 * StatefulSet adds a second owner, so that the objects survive a foreground deletion until the etcd
 * is given back to that StatefulSet (features/takeover/safeguards.ts). While the cluster is given
 * back, that is the only owner, because Kubernetes keeps removing a deleted owner.
 */
export function ownersOf(cluster: EtcdCluster): V1OwnerReference[] {
  const { anchorUID: uid, phase } = cluster.status?.takeover ?? {};
  if (uid === undefined) return [ownerReference(cluster)];
  const anchor = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    name: `${cluster.metadata.name}-takeover`,
    uid,
  };
  return phase === 'GivingBack' || phase === 'Leaving'
    ? [{ ...anchor, controller: true }]
    : [ownerReference(cluster), anchor];
}

/** The metadata of an object that is deleted with its cluster. */
export function childMetadata(cluster: EtcdCluster, name: string) {
  const { namespace } = cluster.metadata;
  return {
    name,
    namespace,
    labels: clusterLabels(cluster),
    ownerReferences: ownersOf(cluster),
  };
}

/** Whether the object belongs to this cluster, and not to an earlier cluster of the same name. */
export function belongsTo(cluster: EtcdCluster, object: KubernetesObject): boolean {
  return object.metadata?.labels?.[labelKeys.clusterUid] === cluster.metadata.uid;
}

export function isOwnedBy(object: KubernetesObject | undefined, uid: string | undefined): boolean {
  return object?.metadata?.ownerReferences?.some((owner) => owner.uid === uid) === true;
}

export function createdMs({ metadata }: KubernetesObject): number {
  return new Date(metadata?.creationTimestamp ?? 0).getTime();
}

/** The chart gives the operator's pods this label, whatever the release is named. */
export const operatorLabels = { 'etcd-ts.dev/operator': 'true' };

/**
 * Labels backup workloads and their pods with the cluster's name. It differs from the members'
 * label, so that the cluster's services do not select these pods.
 */
export const backupLabel = 'etcd-ts.dev/backup-of';

/**
 * The objects of one namespace that carry the cluster's label, even if they are an earlier
 * cluster's.
 */
export type LabelledObjects = {
  readonly statefulSets: readonly V1StatefulSet[];
  readonly pods: readonly V1Pod[];
  readonly volumeClaims: readonly V1PersistentVolumeClaim[];
  /** Services, disruption budgets and network policies. */
  readonly others: readonly KubernetesObject[];
};
