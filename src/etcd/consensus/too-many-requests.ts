import { limits } from '../config/limits.ts';
import { EtcdError } from '../errors.ts';
import type { InternalRaftRequestInit } from '../proto/generated/etcdserverpb.ts';

type RequestLoad = {
  readonly raft: { readonly commitIndex: number };
  readonly machine: { readonly appliedIndex: number };
  /** etcd's gate PriorityRequest. */
  readonly prefersRevokes: boolean;
};

/**
 * Whether so many committed entries wait to be applied that a request is refused. Revocations of
 * leases are refused later where they are preferred: they make room.
 */
export function areTooMany(load: RequestLoad, request?: InternalRaftRequestInit): boolean {
  const waiting = load.raft.commitIndex - load.machine.appliedIndex;
  const isPreferred = load.prefersRevokes && request?.leaseRevoke !== undefined;
  return waiting > (isPreferred ? 2 : 1) * limits.commitApplyGapMax;
}

/** How many requests may wait for the same thing at once; large ones are bounded by their sum too. */
export type PendingBound = { readonly pendingMax: number; readonly pendingBytesMax: number };

/**
 * Throws RequestTooManyRequests when one more request may not wait beside those that wait already.
 * One alone always may: its own size is bounded elsewhere.
 */
export function assertMayWait(
  { pendingMax, pendingBytesMax }: PendingBound,
  waiting: number,
  waitingBytes: number,
  bytes: number,
): void {
  const isFull = waitingBytes > 0 && waitingBytes + bytes > pendingBytesMax;
  if (waiting >= pendingMax || isFull) throw new EtcdError('RequestTooManyRequests');
}
