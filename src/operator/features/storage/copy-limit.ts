import { bytesOf } from '../../../base/text/quantity.ts';
import { isInMemory, ownMembers } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { volumeGrowth } from '../../core/template/volume-growth.ts';
import { usedShareMax } from '../../core/template/volume-quota.ts';
import { defaultQuotaBytes, volumeBytesFor } from '../../resources/store-quota.ts';

/**
 * Returns a sufficient size, if a new member on a volume of `volumeBytes` would lack room for the
 * database.
 */
export function neededSize({ state }: PlanInput, volumeBytes: number): string | undefined {
  const dataBytes = Math.max(0, ...state.members.map(({ report }) => report?.dbSizeInUse ?? 0));
  const fits = volumeBytesFor(dataBytes / usedShareMax) <= volumeBytes;
  return fits ? undefined : volumeSizeFor(dataBytes);
}

/**
 * Whatever the store's size, a member needs room for its log, its reserve and a snapshot's margin.
 */
const suggestedMibMin = 256;

/** A size on which a store fits twice, with room to grow. */
export function volumeSizeFor(dataBytes: number): string {
  const neededBytes = volumeBytesFor(dataBytes / usedShareMax);
  // Rounded to a power of two, so that the message does not change with every write.
  return `${2 ** Math.ceil(Math.log2(Math.max(suggestedMibMin, neededBytes / 1_024 ** 2)))}Mi`;
}

/**
 * On a small volume, or with a quota from the options, the store can grow beyond what a new member
 * can receive. A lower quota would stop writes that work today, so the cluster is warned instead.
 */
export function copyLimitWarning(input: PlanInput): string | undefined {
  const { cluster, state } = input;
  const members = ownMembers(state);
  // The folders of `etcd-ts up` have no size.
  if (members.every(({ volume }) => volume?.bytes === undefined) && !isInMemory(cluster)) {
    return undefined;
  }
  const { size } = volumeGrowth(cluster, state);
  // A provisioner that has given more than was asked for will do so again.
  const given = members.flatMap(({ volume }) =>
    volume?.sizeRequest === size ? (volume.bytes ?? []) : [],
  );
  const volumeBytes = Math.max(bytesOf(size), given.length > 0 ? Math.min(...given) : 0);
  const mayOutgrow = members.some(({ report }) => {
    const quota = report && (report.dbSizeQuota || defaultQuotaBytes);
    return quota !== undefined && (quota < 0 || volumeBytesFor(quota) > volumeBytes);
  });
  // A tmpfs of size 0 has no limit.
  const enough = volumeBytes > 0 && mayOutgrow ? neededSize(input, volumeBytes) : undefined;
  return (
    enough &&
    `the store is near or above the size that a new member can receive on a volume of ${size}, ` +
      `which must hold it twice; beyond that no member can be replaced: ` +
      `raise spec.storageSpec.volumeSizeRequest (${enough} is enough)`
  );
}
