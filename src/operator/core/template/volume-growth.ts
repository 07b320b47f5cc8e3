import { quantityValue } from '../../../base/text/quantity.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { defaultQuotaBytes, quotaFor } from '../../resources/store-quota.ts';
import type { ObservedVolume } from '../observed/storage.ts';
import { type ClusterState, type MemberState, ownMembers } from '../state.ts';

const kib = 1_024;
const mib = 1_024 ** 2;
const gib = 1_024 ** 3;
/** The most that a file system takes from its disk for its tables and its journal. */
const overheadMax = { share: 0.1, bytes: 64 * mib };

export type VolumeGrowth = {
  /** The minimum size of every volume. */
  readonly size: string;
  /** Whether the data needs more than `autoGrow.max` allows. */
  readonly isAtLimit: boolean;
};

/**
 * Returns the wanted volume size: the manifest's, or with `autoGrow` the largest volume's, raised
 * if the data nears the quota or a volume is nearly full. Only the claims record past growth, so
 * after an interruption the smaller claims catch up with the largest.
 */
export function volumeGrowth({ spec }: EtcdCluster, state: ClusterState): VolumeGrowth {
  const { medium, volumeSizeRequest, autoGrow } = spec.storageSpec;
  if (medium === 'Memory' || autoGrow?.enabled !== true) {
    return { size: volumeSizeRequest, isAtLimit: false };
  }
  const own = ownMembers(state);
  const volumes = boundVolumes(state);
  const maxBytes = valueOf(autoGrow.max);
  // A request above `autoGrow.max` came from the manifest, and counts only while the manifest has
  // it.
  const pending = volumes
    .filter((volume) => isGrowing(volume) && volume.resizeFailure !== 'refused')
    .map(({ sizeRequest }) => sizeRequest)
    .filter((size) => valueOf(size) <= Math.max(maxBytes, valueOf(volumeSizeRequest)));
  const present = largest([volumeSizeRequest, ...volumes.map(providedSize), ...pending]);
  // Wait for a pending expansion, which the driver may still refuse, before requesting more.
  if (pending.length > 0) return { size: present, isAtLimit: false };
  const dataBytes = Math.max(0, ...own.map(({ report }) => report?.dbSizeInUse ?? 0));
  // Members of the first release keep the default quota until their volume grows.
  const isEarly = own.some(
    ({ workload, volume }) => workload?.volumeBytes === undefined && volume?.hasGrown !== true,
  );
  const first = quotaFor(valueOf(present));
  const isFull = (quota: number): boolean => dataBytes > (quota * autoGrow.whenUsedAbove) / 100;
  const tooSmallBytes = Math.max(0, ...own.map(fullDiskBytes));
  let bytes = valueOf(present);
  if (bytes > tooSmallBytes && !isFull(isEarly ? Math.min(first, defaultQuotaBytes) : first)) {
    return { size: present, isAtLimit: false };
  }
  if (bytes >= maxBytes) return { size: present, isAtLimit: true };
  do bytes = rounded(bytes * (1 + autoGrow.step / 100));
  while (bytes < maxBytes && (bytes <= tooSmallBytes || isFull(quotaFor(bytes))));
  return { size: bytes >= maxBytes ? autoGrow.max : textOf(bytes), isAtLimit: false };
}

/**
 * The volume size for a new member. It is the wanted size or, if the storage class has failed to
 * provide that, the size of the other members' volumes.
 */
export function newVolumeSize(cluster: EtcdCluster, state: ClusterState): string {
  const { size } = volumeGrowth(cluster, state);
  const { storageClassName } = cluster.spec.storageSpec;
  const alike = boundVolumes(state).filter(
    ({ className }) => className === (storageClassName ?? className),
  );
  const isRefused = alike.some(
    ({ resizeFailure, sizeRequest }) =>
      (resizeFailure === 'refused' || resizeFailure === 'unclear') &&
      valueOf(sizeRequest) <= valueOf(size),
  );
  return isRefused ? largest(alike.map(providedSize)) : size;
}

/** The claim's request or, while an expansion is unfinished, its size before the expansion. */
export function providedSize(volume: ObservedVolume): string {
  return isGrowing(volume) ? textOf(volume.bytes ?? 0) : volume.sizeRequest;
}

/**
 * Kubernetes lets a request be lowered only to more than the capacity. The smallest such step is
 * used, so that the quota stays the same.
 */
export function loweredRequest({ bytes = 0 }: ObservedVolume, wanted: string): string {
  return largest([wanted, textOf(bytes + kib)]);
}

/**
 * The size of the largest disk that the member's full file system may be on; 0 if it has room. It
 * is computed from the member's report alone, so a report from before an expansion causes no second
 * expansion.
 */
function fullDiskBytes({ fullVolumeBytes, volume }: MemberState): number {
  // A file system that is larger than the volume is shared, for example with the node, and no
  // expansion would add to it.
  if (fullVolumeBytes === undefined || fullVolumeBytes > (volume?.capacityBytes ?? 0)) return 0;
  return fullVolumeBytes * (1 + overheadMax.share) + overheadMax.bytes;
}

function boundVolumes(state: ClusterState): readonly ObservedVolume[] {
  return ownMembers(state).flatMap(({ volume }) => (volume?.state === 'bound' ? [volume] : []));
}

function largest(sizes: readonly string[]): string {
  return sizes.reduce((found, size) => (valueOf(size) > valueOf(found) ? size : found));
}

export function isGrowing({ bytes, sizeRequest }: ObservedVolume): boolean {
  return bytes !== undefined && bytes < valueOf(sizeRequest);
}

function valueOf(size: string): number {
  return quantityValue(size) ?? 0;
}

/** Rounds up to whole gibibytes, except for small volumes. */
function rounded(bytes: number): number {
  const unit = bytes < gib ? mib : gib;
  return Math.ceil(bytes / unit) * unit;
}

function textOf(bytes: number): string {
  const units = Object.entries({ Gi: gib, Mi: mib, Ki: kib });
  const [name, unit] = units.find(([, one]) => bytes % one === 0) ?? ['', 1];
  return `${bytes / unit}${name}`;
}
