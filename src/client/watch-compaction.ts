import type { WatchResponse } from '../proto/generated/etcdserverpb.ts';

/** A watch that has lost its permission names a revision too, but it also has a reason. */
export function tellsOfCompaction({ compactRevision, cancelReason }: WatchResponse): boolean {
  return compactRevision !== 0 && cancelReason === '';
}
