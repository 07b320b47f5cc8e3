import type { WatchResponse } from '../proto/generated/etcdserverpb.ts';

/**
 * Whether the response says that the watch's revision was compacted. `compactRevision` alone does
 * not show that: a watch that has lost its permission gets one too, but with a `cancelReason`.
 */
export function tellsOfCompaction({ compactRevision, cancelReason }: WatchResponse): boolean {
  return compactRevision !== 0 && cancelReason === '';
}
