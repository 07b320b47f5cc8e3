import { emptyBytes } from '../../../base/bytes.ts';
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import type { AuthInfo } from './auth-info.ts';
import type { AuthStore } from './auth-store.ts';

/** A lease's keys in byte order; none when there is no such lease. */
export type AttachedKeys = (
  lease: bigint,
  from?: Uint8Array,
  limit?: number,
) => readonly Uint8Array[];

/**
 * The caller and the rules to check. Checks throw UserEmpty, AuthOldRevision or PermissionDenied.
 */
export type AuthContext = {
  readonly auth: AuthStore;
  readonly info: AuthInfo;
  readonly attachedKeys: AttachedKeys;
};

export function checkRangeAllowed({ auth, info }: AuthContext, request: RangeRequest): void {
  auth.checkPermitted(info, 'read', request.key, request.rangeEnd);
}

/**
 * Attaching a key to a lease requires write permission for all of the lease's keys, because they
 * are deleted together when it ends.
 */
export function checkPutAllowed(asking: AuthContext, request: PutRequest): void {
  const { auth, info } = asking;
  auth.checkPermitted(info, 'write', request.key, emptyBytes);
  checkLeaseWriteAllowed(asking, request.lease);
  if (request.prevKv) auth.checkPermitted(info, 'read', request.key, emptyBytes);
}

export function checkDeleteAllowed({ auth, info }: AuthContext, request: DeleteRangeRequest): void {
  auth.checkPermitted(info, 'write', request.key, request.rangeEnd);
  if (request.prevKv) auth.checkPermitted(info, 'read', request.key, request.rangeEnd);
}

/** Checks both branches and all nested transactions, regardless of which will run. */
export function checkTxnAllowed(asking: AuthContext, request: TxnRequest): void {
  for (const { key, rangeEnd } of request.compare) {
    asking.auth.checkPermitted(asking.info, 'read', key, rangeEnd);
  }
  for (const op of request.success) checkOpAllowed(asking, op);
  for (const op of request.failure) checkOpAllowed(asking, op);
}

export function checkOpAllowed(asking: AuthContext, op: Partial<RequestOp>): void {
  if (op.requestRange !== undefined) checkRangeAllowed(asking, op.requestRange);
  else if (op.requestPut !== undefined) checkPutAllowed(asking, op.requestPut);
  else if (op.requestDeleteRange !== undefined) checkDeleteAllowed(asking, op.requestDeleteRange);
  else if (op.requestTxn !== undefined) checkTxnAllowed(asking, op.requestTxn);
}

/** Checks permission to revoke or renew a lease. */
export function checkLeaseWriteAllowed(asking: AuthContext, lease: bigint): void {
  checkAttachedKeys(asking, lease, 'write');
}

/** Checks permission to list a lease's keys. */
export function checkLeaseReadAllowed(asking: AuthContext, lease: bigint): void {
  checkAttachedKeys(asking, lease, 'read');
}

/**
 * Checks only one key in each range that the user may access, so the cost does not grow with the
 * number of the lease's keys.
 */
function checkAttachedKeys(asking: AuthContext, lease: bigint, type: 'read' | 'write'): void {
  const { auth, info, attachedKeys } = asking;
  if (lease === 0n || auth.isRoot(info)) return;
  for (let from: Uint8Array | undefined = emptyBytes; from !== undefined; ) {
    const [key, next] = attachedKeys(lease, from, 2);
    if (key === undefined) return;
    auth.checkPermitted(info, type, key, emptyBytes);
    from = next && auth.nextForbiddenKey(info, type, next);
  }
}
