import type { WatchResponse } from '../proto/generated/etcdserverpb.ts';

/**
 * A watch that has lost its permission also gets a `compactRevision`, but with a `cancelReason`.
 */
export function tellsOfCompaction({ compactRevision, cancelReason }: WatchResponse): boolean {
  return compactRevision !== 0 && cancelReason === '';
}
