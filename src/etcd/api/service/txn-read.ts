import { emptyBytes } from '../../../base/bytes.ts';
import { EtcdError, responseTooLarge } from '../../../proto/errors.ts';
import type { Compare } from '../../../proto/generated/etcdserverpb.ts';
import {
  decodeRangeRequest,
  type RequestOp,
  type TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { decodeKeyValue, type KeyValue } from '../../../proto/generated/mvccpb.ts';
import type { ResponseParts } from '../../../proto/kv-response.ts';
import {
  type OpResponse,
  OpTag,
  opResponseBytes,
  rangeResponse,
  responseParts,
  txnResponse,
} from '../../../proto/kv-response.ts';
import { limits } from '../../config/limits.ts';
import type { Answer } from '../../consensus/consensus.ts';
import { compareHolds } from '../../state/mvcc/compare.ts';
import { keyValuesIn } from '../../state/mvcc/entry-run.ts';
import type { ReadSteps } from '../../state/mvcc/store.ts';

/**
 * A read-only transaction is served from the local store and needs no log entry. Both branches must
 * be read-only, whichever is taken.
 */

/** Every operation of both branches is a plain range. A nested transaction makes it a write. */
export function isReadOnly(request: TxnRequest): boolean {
  return everyOp(request, (op) => op.requestRange !== undefined);
}

/** Whether all operations are serializable, so that no read barrier is needed. */
export function isSerializable(request: TxnRequest): boolean {
  return everyOp(request, (op) => op.requestRange?.serializable === true);
}

export type StoreState = {
  readonly currentRevision: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
};

export type TxnAnswer = Answer & ResponseParts;

/**
 * Runs a read-only transaction against one state. Throws Compacted or FutureRev if a range in the
 * chosen branch asks for such a revision, and a StatusError if the response is too large.
 */
export function* txnSteps(
  request: TxnRequest,
  { currentRevision: revision, compactRevision }: StoreState,
  bytesMax: number = limits.answerBytesMax,
): ReadSteps<TxnAnswer> {
  let succeeded = true;
  for (const compare of request.compare) {
    const { key, rangeEnd } = compare;
    const { chunks } = yield { ...defaultRange, key, rangeEnd };
    succeeded = yield* holds(compare, chunks);
    if (!succeeded) break;
  }
  const responses: OpResponse[] = [];
  let size = 0;
  for (const op of succeeded ? request.success : request.failure) {
    if (op.requestRange === undefined) continue;
    // A negative revision normally means the latest, but etcd takes it literally in a transaction.
    const { revision: asked } = op.requestRange;
    if (asked < 0 && asked < compactRevision) throw new EtcdError('Compacted');
    const body = rangeResponse(yield op.requestRange, revision);
    size += opResponseBytes(body);
    if (size > bytesMax) throw responseTooLarge(size, bytesMax);
    responses.push({ tag: OpTag.range, body });
  }
  return { ...responseParts(txnResponse(succeeded, responses, false)), revision };
}

function* holds(compare: Compare, chunks: readonly Uint8Array[]): ReadSteps<boolean> {
  const holdsIn = (keyValues: readonly Uint8Array[]): boolean =>
    compareHolds(compare, keysIn(keyValues), ({ value }) => value);
  if (chunks.length <= 1) return holdsIn(keyValuesIn(chunks));
  for (const chunk of chunks) {
    const keyValues = keyValuesIn([chunk]);
    if (!holdsIn(keyValues)) return false;
    yield keyValues.length;
  }
  return true;
}

function everyOp(request: TxnRequest, test: (op: RequestOp) => boolean): boolean {
  return request.success.every(test) && request.failure.every(test);
}

const defaultRange = decodeRangeRequest(emptyBytes);

function* keysIn(keyValues: readonly Uint8Array[]): Iterable<KeyValue & { readonly main: number }> {
  for (const encoded of keyValues) {
    const keyValue = decodeKeyValue(encoded);
    yield { main: keyValue.modRevision, ...keyValue };
  }
}
