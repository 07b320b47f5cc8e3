import { emptyBytes } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import { EtcdError } from '../../../proto/errors.ts';
import {
  encodeLeaseGrantResponse,
  type LeaseCheckpointRequest,
  type LeaseGrantRequest,
  type LeaseRevokeRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { attachedKeys } from '../../storage/backend/lease-keys.ts';
import type { ApplyContext } from './context.ts';

export function applyLeaseGrant(context: ApplyContext, request: LeaseGrantRequest): Uint8Array {
  const { state, write, nowMs, isAwaited } = context;
  const TTL = state.lessor.grant(write.txn, request.ID, request.TTL, nowMs);
  return isAwaited ? encodeLeaseGrantResponse({ ID: request.ID, TTL }) : emptyBytes;
}

/** Deletes the lease and its keys in one revision. A lease without keys uses no revision. */
export function* applyLeaseRevoke(
  { state, write }: ApplyContext,
  { ID }: LeaseRevokeRequest,
): Steps<Uint8Array> {
  if (!state.lessor.has(ID)) throw new EtcdError('LeaseNotFound');
  for (let from: Uint8Array | undefined = emptyBytes; from !== undefined; ) {
    if (write.budget.isSpent) yield;
    const count = Math.ceil(write.budget.keys);
    const keys = attachedKeys(write.txn, ID, from, count + 1);
    from = keys.length > count ? keys.pop() : undefined;
    write.asked.deletes += keys.length;
    for (const key of keys) write.deleteKey(key);
  }
  // A large revocation takes several turns of the event loop. The lease is removed in the last one,
  // so that no client finds it gone while its keys can still be read.
  state.lessor.revoke(write.txn, ID);
  return emptyBytes;
}

export function applyLeaseCheckpoint(
  context: ApplyContext,
  request: LeaseCheckpointRequest,
): Uint8Array {
  const { write, nowMs } = context;
  const { lessor, membership } = context.state;
  const isStored = lessor.storesCheckpoints || supportsCheckpoints(membership.clusterVersion);
  for (const told of request.checkpoints) lessor.checkpoint(write.txn, told, isStored, nowMs);
  return emptyBytes;
}

/**
 * All members store checkpoints from cluster version 3.6; earlier, a mixed cluster would diverge.
 */
function supportsCheckpoints(clusterVersion: string | undefined): boolean {
  const [major = 0, minor = 0] = (clusterVersion ?? '').split('.').map(Number);
  return major > 3 || (major === 3 && minor >= 6);
}
