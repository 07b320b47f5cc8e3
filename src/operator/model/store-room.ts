import { defaultQuotaBytes } from '../resources/store-quota.ts';
import type { Picture } from './picture.ts';
import { roomyShare } from './volume-quota.ts';

/** Whether every answering member has enough headroom that the alarm will not return at once. */
export function hasRoom({ members }: Picture): boolean {
  return members.every(({ report, listed }) => {
    if (report === undefined || listed === undefined) return true;
    const { dbSizeQuota = 0, dbSizeInUse } = report;
    // A negative quota means no limit.
    if (dbSizeQuota < 0) return true;
    return dbSizeInUse <= (dbSizeQuota === 0 ? defaultQuotaBytes : dbSizeQuota) * roomyShare;
  });
}

/**
 * The revision that all members have applied. The alarm prevents new keys, so watchers have
 * received everything up to it.
 */
export function commonRevision({ members }: Picture): number {
  const revisions = members.flatMap(({ report, listed }) =>
    report === undefined || listed === undefined ? [] : [report.revision],
  );
  return Math.min(...revisions);
}
