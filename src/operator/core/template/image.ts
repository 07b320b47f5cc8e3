import { isReplica, replicaStatusOf } from '../../api/cluster/replica.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';

/**
 * Chooses the members' image. An unsupported release stays where it runs, and a failed upgrade
 * returns to it. It replaces no other image. A replica never gets one that would ignore its role.
 */
export function memberImage(
  cluster: EtcdCluster,
  defaultImage: string,
  present: string | undefined,
): string {
  const asked = askedImage(cluster, defaultImage, present);
  if (!hasUnsupportedTag(asked, defaultImage)) return asked;
  // No member runs during a new seed, and a refused image is no reason for an update.
  const good = cluster.status?.lastGoodTemplate?.image;
  const kept = present ?? good;
  const chosen = asked === good ? asked : (kept ?? asked);
  if (!mayBeReplica(cluster, defaultImage, present)) return chosen;
  const fitting = [chosen, kept].find((one) => one && !predatesReplicas(one, defaultImage));
  return fitting ?? defaultImage;
}

/** Until a member has told the role, this counts as a replica unless an older image is running. */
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
 * The image that the manifest asks for. `defaultImage` is the operator's own, which holds both
 * programs. The running image, `present`, stays while it satisfies the manifest, so upgrading or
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
 * Returns the image that most workloads run; the first member breaks a tie. A cluster in
 * mid-rollout thus converges on one image.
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
