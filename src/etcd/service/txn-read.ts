import { emptyBytes } from '../../base/bytes.ts';
import { limits } from '../config/limits.ts';
import type { Answer } from '../consensus/consensus.ts';
import { answerTooLarge, EtcdError } from '../errors.ts';
import { compareHolds } from '../mvcc/compare.ts';
import { keyValuesIn } from '../mvcc/entry-run.ts';
import type { ReadSteps } from '../mvcc/store.ts';
import {
  decodeRangeRequest,
  type RequestOp,
  type TxnRequest,
} from '../proto/generated/etcdserverpb.ts';
import { decodeKeyValue, type KeyValue } from '../proto/generated/mvccpb.ts';
import {
  bytesOf,
  type OpResponse,
  OpTag,
  opResponseBytes,
  rangeResponse,
  txnResponse,
} from '../proto/kv-response.ts';

/*
 * Transactions that only read are answered from the store of this member: they need no entry in
 * the log. Both branches decide that, whichever will be taken.
 */

/** Every operation of both branches is a plain range. A nested transaction makes it a write. */
export function isReadOnly(request: TxnRequest): boolean {
  return everyOp(request, (op) => op.requestRange !== undefined);
}

/** No operation asks for a linearizable answer; then not even a read barrier is needed. */
export function isSerializable(request: TxnRequest): boolean {
  return everyOp(request, (op) => op.requestRange?.serializable === true);
}

export type StoreState = {
  readonly currentRevision: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
};

/** `rest` follows the body, from where it is: nobody may change it. */
export type TxnAnswer = Answer & { readonly rest?: readonly Uint8Array[] };

/** Shorter answers are put together: sending a part of its own costs more than a copy. */
const COPIED_ANSWER_BYTES = 16 * 1024;

/**
 * Reads all ranges of one state, that of the call. Throws Compacted or FutureRev when one range of
 * the chosen branch asks for such a revision, and what is larger than any answer.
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
    if (!compareHolds(compare, keysIn(chunks), ({ value }) => value)) {
      succeeded = false;
      break;
    }
  }
  const responses: OpResponse[] = [];
  let size = 0;
  for (const op of succeeded ? request.success : request.failure) {
    if (op.requestRange === undefined) continue;
    // Alone a negative revision means the newest; within a transaction etcd takes it as it is.
    const { revision: asked } = op.requestRange;
    if (asked < 0 && asked < compactRevision) throw new EtcdError('Compacted');
    const body = rangeResponse(yield op.requestRange, revision);
    size += opResponseBytes(body);
    if (size > bytesMax) throw answerTooLarge(size, bytesMax);
    responses.push({ tag: OpTag.range, body });
  }
  const message = txnResponse(succeeded, responses, false);
  if (message.length <= COPIED_ANSWER_BYTES) return { body: bytesOf(message), revision };
  return { body: emptyBytes, rest: message.chunks(), revision };
}

function everyOp(request: TxnRequest, test: (op: RequestOp) => boolean): boolean {
  return request.success.every(test) && request.failure.every(test);
}

const defaultRange = decodeRangeRequest(emptyBytes);

function* keysIn(chunks: readonly Uint8Array[]): Iterable<KeyValue & { readonly main: number }> {
  for (const encoded of keyValuesIn(chunks)) {
    const keyValue = decodeKeyValue(encoded);
    yield { main: keyValue.modRevision, ...keyValue };
  }
}
