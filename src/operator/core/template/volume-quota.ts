import { quantityValue } from '../../../base/text/quantity.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { defaultQuotaBytes, hasOwnQuota, quotaFor } from '../../resources/store-quota.ts';
import type { MemberPlan } from '../member-plan.ts';
import type { ObservedVolume } from '../observed/storage.ts';
import type { ObservedWorkload } from '../observed.ts';

/** A member that uses more than this fraction of its backend quota has too little headroom. */
export const usedShareMax = 0.8;

/**
 * Whether the volume has grown since the member got its quota. Members that predate quotas keep the
 * default until their volume grows, so upgrading the operator restarts nothing.
 */
export function hasOutgrownQuota(
  { spec }: EtcdCluster,
  workload: ObservedWorkload,
  volume: ObservedVolume | undefined,
): boolean {
  if (spec.storageSpec.medium === 'Memory' || hasOwnQuota(spec.etcdOptions)) return false;
  if (volume?.state !== 'bound' || volume.bytes === undefined) return false;
  const { volumeBytes } = workload;
  if (volumeBytes === undefined && volume.hasGrown !== true) return false;
  const present = volumeBytes === undefined ? defaultQuotaBytes : quotaFor(volumeBytes);
  return quotaFor(volume.bytes) > present;
}

/**
 * The quota that a member starts with. A member that has always had the default keeps it if its
 * data exceeds the computed quota, because a restart must not block writes.
 */
export function volumeQuota(
  { spec }: EtcdCluster,
  member: {
    readonly volume: ObservedVolume | undefined;
    readonly workload: ObservedWorkload | undefined;
    readonly dataBytes: number;
  },
): Pick<MemberPlan, 'volumeBytes' | 'quotaBytes'> {
  const { medium, volumeSizeRequest } = spec.storageSpec;
  const volumeBytes = medium === 'Memory' ? quantityValue(volumeSizeRequest) : member.volume?.bytes;
  // A tmpfs of size 0 has no limit.
  if (volumeBytes === undefined || volumeBytes === 0) return {};
  const quotaBytes = quotaFor(volumeBytes);
  const isNew = member.workload?.volumeBytes === undefined;
  const isTooSmall = isNew && member.dataBytes > quotaBytes * usedShareMax;
  if (hasOwnQuota(spec.etcdOptions) || (isTooSmall && quotaBytes < defaultQuotaBytes)) {
    return { volumeBytes };
  }
  return { volumeBytes, quotaBytes };
}
