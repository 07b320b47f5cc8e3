import { formatGoDuration } from '../etcd/config/go-values.ts';

/** The time since `startedAt`, a `performance.now()` reading, as etcdctl prints it. */
export function tookSince(startedAt: number): string {
  return formatGoDuration(performance.now() - startedAt);
}
