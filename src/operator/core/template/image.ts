import { isReplica, replicaStatusOf } from '../../api/cluster/replica.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';

/**
 * Chooses the members' image. Members keep an unsupported release that they already run, and a
 * failed upgrade returns to it, but such a release never replaces another image. A replica, which
 * is a live copy of another cluster, never gets an image from before replicas existed.
 */
export function memberImage(
  cluster: EtcdCluster,
  defaultImage: string,
  present: string | undefined,
): string {
  const asked = askedImage(cluster, defaultImage, present);
  if (!hasUnsupportedTag(asked, defaultImage)) return asked;
  // No member runs while a replica cluster copies its source again. The last image with which all
  // members were healthy then counts as the running image, because an image that is refused must
  // not cause an update.
  const good = cluster.status?.lastGoodTemplate?.image;
  const kept = present ?? good;
  const chosen = asked === good ? asked : (kept ?? asked);
  if (!mayBeReplica(cluster, defaultImage, present)) return chosen;
  const fitting = [chosen, kept].find((one) => one && !predatesReplicas(one, defaultImage));
  return fitting ?? defaultImage;
}

/**
 * Until a member has reported the role, a cluster with `spec.replica` counts as a replica, unless
 * it runs an image from before replicas.
 */
function mayBeReplica(cluster: EtcdCluster, defaultImage: string, present: string | undefined) {
  if (isReplica(cluster)) return true;
  if (cluster.spec.replica === undefined || replicaStatusOf(cluster) !== undefined) return false;
  if (present === undefined) return Boolean(cluster.status?.clusterID);
  return !predatesReplicas(present, defaultImage);
}

/** Whether the tag shows a release before 0.9. */
export function hasUnsupportedTag(image: string, defaultImage: string): boolean {
  return image !== defaultImage && /^v?0\.[0-8]\.\d/.test(splitReference(image)[1]);
}

/** Whether the tag shows a release before 0.8, which cannot open a replica's data. */
export function predatesReplicas(image: string, defaultImage: string): boolean {
  return image !== defaultImage && /^v?0\.[0-7]\.\d/.test(splitReference(image)[1]);
}

/**
 * The image that the manifest asks for. `defaultImage` is the operator's own image, which also has
 * the server. The running image, `present`, stays while it satisfies the manifest, so upgrading or
 * moving the operator restarts no cluster.
 */
export function askedImage(
  cluster: EtcdCluster,
  defaultImage: string,
  present: string | undefined,
): string {
  const { image, imageRegistry, version } = cluster.spec;
  if (image !== undefined) return image;
  if (present !== undefined) {
    const [repository, tag] = splitReference(present);
    const isAsked =
      (imageRegistry ?? repository) === repository && (version === undefined || version === tag);
    if (isAsked) return present;
  }
  if (imageRegistry === undefined && version === undefined) return defaultImage;
  const [repository, tag] = splitReference(defaultImage);
  return `${imageRegistry ?? repository}:${version ?? tag}`;
}

/**
 * Returns the image that most workloads (StatefulSets) run; the first member breaks a tie. A
 * cluster in mid-rollout thus converges on one image.
 */
export function currentImage(
  workloads: readonly { readonly ordinal: number; readonly image: string }[],
): string | undefined {
  const images = [...workloads]
    .sort((a, b) => a.ordinal - b.ordinal)
    .flatMap(({ image }) => (image === '' ? [] : [image]));
  const count = (image: string): number => images.filter((one) => one === image).length;
  return images.toSorted((a, b) => count(b) - count(a))[0];
}

/** Splits repository and tag. A colon before a slash belongs to the registry's port. */
export function splitReference(image: string): readonly [string, string] {
  const [undigested = image] = image.split('@');
  const colon = undigested.lastIndexOf(':');
  if (colon <= undigested.lastIndexOf('/')) return [undigested, 'latest'];
  return [undigested.slice(0, colon), undigested.slice(colon + 1)];
}
