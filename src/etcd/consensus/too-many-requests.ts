import { EtcdError } from '../../proto/errors.ts';
import type { InternalRaftRequestInit } from '../../proto/generated/etcdserverpb.ts';
import { limits } from '../config/limits.ts';

type RequestLoad = {
  readonly raft: { readonly commitIndex: number };
  readonly machine: { readonly appliedIndex: number };
  /** etcd's PriorityRequest feature gate. */
  readonly prefersRevokes: boolean;
};

/**
 * True if apply lags so far behind commit that the request must be rejected. With `prefersRevokes`,
 * lease revocations get twice the limit, because they free space.
 */
export function exceedsApplyBacklog(load: RequestLoad, request?: InternalRaftRequestInit): boolean {
  const waiting = load.raft.commitIndex - load.machine.appliedIndex;
  const isPreferred = load.prefersRevokes && request?.leaseRevoke !== undefined;
  return waiting > (isPreferred ? 2 : 1) * limits.commitApplyGapMax;
}

/** Limits on the number and total size of waiting requests. */
export type PendingLimits = { readonly pendingMax: number; readonly pendingBytesMax: number };

/**
 * Throws RequestTooManyRequests if one more request would exceed the limits. A single request may
 * always wait, since its size is limited elsewhere.
 */
export function checkPendingLimits(
  { pendingMax, pendingBytesMax }: PendingLimits,
  waiting: number,
  waitingBytes: number,
  bytes: number,
): void {
  const isFull = waitingBytes > 0 && waitingBytes + bytes > pendingBytesMax;
  if (waiting >= pendingMax || isFull) throw new EtcdError('RequestTooManyRequests');
}
