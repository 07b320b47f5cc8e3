import type { KubernetesObject, V1StatefulSet } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import {
  annotationKeys,
  belongsTo,
  type LabelledObjects,
  labelKeys,
  ownerReference,
} from '../../resources/labels.ts';
import { dataVolumeName } from '../../resources/names.ts';

/**
 * A tool like Velero restores a cluster's objects with new UIDs and without owners, in any order.
 * Their labels then name an EtcdCluster that no longer exists.
 */

/** A merge patch that makes an object this cluster's. */
export type Adoption = {
  readonly kind: string;
  readonly name: string;
  readonly patch: { readonly metadata: object; readonly spec?: object };
};

/**
 * Plans the adoption of restored members, without a restart, and of the objects around them.
 * Undefined while there is a leftover StatefulSet that was not restored, as after
 * `--cascade=orphan`.
 */
export function planAdoption(
  cluster: EtcdCluster,
  found: LabelledObjects,
): readonly Adoption[] | undefined {
  const members = found.statefulSets
    .filter((one) => isLeft(cluster, one))
    .map((one) => memberAdoption(cluster, found, one));
  if (members.includes(undefined)) return undefined;
  const others = found.others.flatMap((one) => childAdoption(cluster, one.kind ?? '', one));
  return [...members.flatMap((one) => one ?? []), ...others];
}

/** Plans the adoption of a Service, a Secret or another object that holds no member's identity. */
export function childAdoption(
  cluster: EtcdCluster,
  kind: string,
  object: KubernetesObject,
): readonly Adoption[] {
  // A copy from before the cluster was recreated may also have been written over our own object.
  const { ownerReferences: owners = [], ...metadata } = object.metadata ?? {};
  const ownerReferences = owners.filter(({ uid }) => uid !== cluster.metadata.uid);
  if (!isLeft(cluster, { metadata: { ...metadata, ownerReferences } })) return [];
  return [adoption(cluster, kind, object, { ownerReferences: [ownerReference(cluster)] })];
}

/**
 * A StatefulSet counts as restored if it mounts a claim of its cluster whose UID differs from the
 * recorded UID. The StatefulSet is patched last, so that an interrupted adoption is found again. A
 * claim that was restored empty is noticed later, when its member refuses to start on it.
 */
function memberAdoption(
  cluster: EtcdCluster,
  found: LabelledObjects,
  workload: V1StatefulSet,
): readonly Adoption[] | undefined {
  const { labels = {}, annotations = {} } = workload.metadata ?? {};
  const origin = labels[labelKeys.clusterUid];
  const volume = workload.spec?.template.spec?.volumes?.find(({ name }) => name === dataVolumeName);
  const claim = found.volumeClaims.find(
    ({ metadata }) => metadata?.name === volume?.persistentVolumeClaim?.claimName,
  );
  const volumeId = claim?.metadata?.uid;
  if (claim === undefined || volumeId === annotations[annotationKeys.volumeId]) return undefined;
  const isAdopted = belongsTo(cluster, claim);
  const claimOrigin = isAdopted
    ? claim.metadata?.annotations?.[annotationKeys.origin]
    : claim.metadata?.labels?.[labelKeys.clusterUid];
  if (claimOrigin !== origin) return undefined;
  const pods = found.pods.filter(
    ({ metadata }) =>
      metadata?.labels?.[labelKeys.clusterUid] === origin &&
      metadata?.labels?.[labelKeys.member] === labels[labelKeys.member],
  );
  const metadata = {
    annotations: { [annotationKeys.volumeId]: volumeId },
    ownerReferences: [ownerReference(cluster)],
  };
  const spec = {
    updateStrategy: { type: 'OnDelete', rollingUpdate: null },
    template: { metadata: { labels: uidLabel(cluster) } },
  };
  const marked = { annotations: { [annotationKeys.origin]: origin } };
  return [
    ...(isAdopted ? [] : [adoption(cluster, 'PersistentVolumeClaim', claim, marked)]),
    ...pods.map((pod) => adoption(cluster, 'Pod', pod, {})),
    adoption(cluster, 'StatefulSet', workload, metadata, spec),
  ];
}

/** Whether an earlier cluster of this name made the object, and nothing owns or deletes it. */
function isLeft(cluster: EtcdCluster, object: KubernetesObject): boolean {
  const { labels = {}, ownerReferences = [], deletionTimestamp } = object.metadata ?? {};
  if (labels[labelKeys.cluster] !== cluster.metadata.name || !labels[labelKeys.clusterUid])
    return false;
  return !belongsTo(cluster, object) && ownerReferences.length === 0 && !deletionTimestamp;
}

function adoption(
  cluster: EtcdCluster,
  kind: string,
  object: KubernetesObject,
  more: object,
  spec?: object,
): Adoption {
  const { name = '', uid } = object.metadata ?? {};
  const metadata = { uid, labels: uidLabel(cluster), ...more };
  return { kind, name, patch: { metadata, ...(spec && { spec }) } };
}

function uidLabel({ metadata }: EtcdCluster): Readonly<Record<string, string>> {
  return { [labelKeys.clusterUid]: metadata.uid };
}
