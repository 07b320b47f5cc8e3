import type { InternalRaftRequestInit } from '../../proto/generated/etcdserverpb.ts';
import { encodeInternalRaftRequest } from '../../proto/generated/etcdserverpb.ts';
import type { DecodedRequest } from '../state/apply/applier.ts';

type ScratchRequest = { -readonly [K in 'put' | 'txn' | 'header']: InternalRaftRequestInit[K] };

/** Scratch objects, refilled for every request that carries no user. */
const scratchHeader = { ID: 0n };
const scratchRequest: ScratchRequest = { put: undefined, txn: undefined, header: scratchHeader };

/** Encodes a log entry, adding the request id to a header that may name a user. */
export function encodeEntry(request: InternalRaftRequestInit, requestId: bigint): Uint8Array {
  const by = request.header;
  const header = by === undefined ? { ID: requestId } : { ...by, ID: requestId };
  return encodeInternalRaftRequest({ ...request, header });
}

/** Like `encodeEntry` for a request without a user, with no intermediate objects. */
export function encodeAnonymous(request: DecodedRequest, requestId: bigint): Uint8Array {
  scratchHeader.ID = requestId;
  scratchRequest.put = request.put;
  scratchRequest.txn = request.txn;
  return encodeInternalRaftRequest(scratchRequest as InternalRaftRequestInit);
}
