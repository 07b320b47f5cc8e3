import { optionValue } from '../api/cluster/etcd-options.ts';

const gib = 1_024 ** 3;
const mib = 1_024 ** 2;

/** The server's default quota. */
export const defaultQuotaBytes = 2 * gib;

/** The fraction of a volume that a member's database may take if it is to fit twice. */
const twoCopiesShare = 0.45;

/** The smallest volume on which a member can receive a store of this size, or defragment it. */
export function volumeBytesFor(storeBytes: number): number {
  return storeBytes / twoCopiesShare;
}

const quotaFlag = 'quota-backend-bytes';

/**
 * Computes the quota for a volume. Defragmentation and incoming snapshots write a second copy, so
 * the store must fit twice, with a tenth left for the log. Small volumes get as much of etcd's
 * default as fits once.
 */
export function quotaFor(volumeBytes: number): number {
  const once = Math.min(defaultQuotaBytes, volumeBytes * 0.8);
  return Math.floor(Math.max(once, volumeBytes * twoCopiesShare) / mib) * mib;
}

/** Whether the user has set a quota, which takes precedence. */
export function hasOwnQuota(etcdOptions: readonly string[]): boolean {
  return optionValue(etcdOptions, quotaFlag) !== undefined;
}

export function quotaFlags(quotaBytes: number | undefined): readonly string[] {
  return quotaBytes === undefined ? [] : [`--${quotaFlag}=${quotaBytes}`];
}
