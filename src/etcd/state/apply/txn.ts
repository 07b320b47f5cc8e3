import { assert } from '../../../base/assert.ts';
import { compareBytes, emptyBytes } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import { EtcdError, responseTooLarge } from '../../../proto/errors.ts';
import type {
  Compare,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { type OpResponse, OpTag, txnResponse } from '../../../proto/kv-response.ts';
import { limits } from '../../config/limits.ts';
import { compareHolds } from '../mvcc/compare.ts';
import type { LiveKey } from '../mvcc/index-record.ts';
import { parseKeyValue } from '../mvcc/key-value.ts';
import { keyRange } from '../mvcc/read-point.ts';
import type { MvccWriteTxn } from '../mvcc/write-txn.ts';
import type { ApplyContext, ResponseBody } from './context.ts';
import { applyDeleteRange, applyPut, applyRange, checkPut, deferRange } from './kv.ts';

/** The branch a transaction takes, and the paths of its nested transactions in order. */
type Path = {
  readonly succeeded: boolean;
  readonly ops: readonly RequestOp[];
  readonly nested: readonly Path[];
};

/**
 * Applies a transaction in three steps. All compares, including nested ones, are evaluated against
 * the prior state. The chosen operations are validated, so that an error changes nothing. Then they
 * run in order, each seeing the earlier ones. Throws FutureRev, Compacted, LeaseNotFound or
 * KeyNotFound.
 */
export function* applyTxn(context: ApplyContext, request: TxnRequest): Steps<ResponseBody> {
  const path = yield* choosePath(context, request);
  checkPath(context, path, undefined);
  return yield* runPath(context, path, false, false);
}

function holds(write: MvccWriteTxn, compare: Compare, live: LiveKey | undefined): boolean {
  return compareHolds(
    compare,
    live ? [live] : [],
    (key) => parseKeyValue(write.keyValue(key)).value,
  );
}

function* holdsInRange(write: MvccWriteTxn, compare: Compare): Steps<boolean> {
  const range = keyRange(compare.key, compare.rangeEnd);
  let hasKeys = false;
  const holdsFor = (live: LiveKey): boolean => {
    hasKeys = true;
    return holds(write, compare, live);
  };
  if (range !== undefined && !(yield* write.everyLive(range, holdsFor))) return false;
  return hasKeys || holds(write, compare, undefined);
}

const noPaths: readonly Path[] = [];

function* choosePath(context: ApplyContext, request: TxnRequest): Steps<Path> {
  const { write } = context;
  let succeeded = true;
  for (const compare of request.compare) {
    if (!succeeded) break;
    context.state.store.counts.ranges += 1;
    if (write.budget.spend(1)) yield;
    succeeded =
      compare.rangeEnd.length === 0
        ? holds(write, compare, write.live(compare.key))
        : yield* holdsInRange(write, compare);
  }
  const ops = succeeded ? request.success : request.failure;
  let nested: Path[] | undefined;
  for (const { requestTxn } of ops) {
    if (requestTxn === undefined) continue;
    nested ??= [];
    nested.push(yield* choosePath(context, requestTxn));
  }
  return { succeeded, ops, nested: nested ?? noPaths };
}

/**
 * Validates the chosen operations. It also rejects a put with `ignore_value` or `ignore_lease`
 * whose key an earlier operation deleted: Go etcd checks only the prior state, and crashes midway
 * and again on every restart. Only open-ended deletes matter, because other overlaps are rejected
 * before proposing. `goneFrom` is the lowest key that such deletes cover so far.
 */
function checkPath(
  context: ApplyContext,
  path: Path,
  goneFrom: Uint8Array | undefined,
): Uint8Array | undefined {
  let nested = 0;
  let gone = goneFrom;
  for (const { requestRange, requestPut, requestDeleteRange, requestTxn } of path.ops) {
    if (requestRange !== undefined) {
      checkRange(context, requestRange);
    } else if (requestPut !== undefined) {
      checkPut(context, requestPut);
      const { ignoreValue, ignoreLease, key } = requestPut;
      const isKept = ignoreValue || ignoreLease;
      if (isKept && gone !== undefined && compareBytes(key, gone) >= 0) {
        throw new EtcdError('KeyNotFound');
      }
    } else if (requestTxn !== undefined) {
      gone = checkPath(context, path.nested[nested++] as Path, gone);
    } else if (requestDeleteRange !== undefined) {
      const { key, rangeEnd } = requestDeleteRange;
      const isWithoutEnd = rangeEnd.length === 1 && rangeEnd[0] === 0;
      if (isWithoutEnd && (gone === undefined || compareBytes(key, gone) < 0)) gone = key;
    }
  }
  return gone;
}

/** Checks against the revision before the transaction, even if the range follows its writes. */
function checkRange({ state, write }: ApplyContext, { revision }: RangeRequest): void {
  if (revision > write.revision) throw new EtcdError('FutureRev');
  if (revision !== 0 && revision < state.store.compactRevision) throw new EtcdError('Compacted');
}

type OpBody = { readonly tag: number; readonly body: ResponseBody };

/**
 * Runs the operations of a path. `isFollowed` tells whether an operation after this path may change
 * something.
 */
function* runPath(
  context: ApplyContext,
  path: Path,
  isNested: boolean,
  isFollowed: boolean,
): Steps<ResponseBody> {
  const { write } = context;
  const responses: OpBody[] = [];
  const lastWrite = path.ops.findLastIndex(mayWrite);
  let nested = 0;
  for (let at = 0; at < path.ops.length; at += 1) {
    const { requestPut, requestRange, requestDeleteRange, requestTxn } = path.ops[at] as RequestOp;
    const isBeforeWrite = isFollowed || at < lastWrite;
    if (write.budget.spend(1)) yield;
    if (requestTxn !== undefined) {
      const body = yield* runPath(context, path.nested[nested++] as Path, true, isBeforeWrite);
      responses.push({ tag: OpTag.txn, body });
    } else if (requestRange !== undefined) {
      const isLater = context.mayReadLater && !(write.hasChanged && isBeforeWrite);
      const body = isLater
        ? deferRange(context, requestRange)
        : yield* applyRange(context, requestRange, 'in-txn');
      responses.push({ tag: OpTag.range, body });
    } else if (requestPut !== undefined) {
      responses.push({ tag: OpTag.put, body: applyPut(context, requestPut, 'in-txn') });
    } else {
      assert(requestDeleteRange !== undefined, 'a proposed transaction has no empty operation');
      const body = yield* applyDeleteRange(context, requestDeleteRange, 'in-txn');
      responses.push({ tag: OpTag.deleteRange, body });
    }
  }
  return context.wantsAnswer ? responseOf(path.succeeded, responses, isNested) : emptyBytes;
}

function mayWrite(op: RequestOp): boolean {
  return op.requestRange === undefined;
}

function isRead(response: OpBody): response is OpResponse {
  return typeof response.body !== 'function';
}

function responseOf(
  succeeded: boolean,
  responses: readonly OpBody[],
  isNested: boolean,
): ResponseBody {
  if (responses.every(isRead)) return txnResponse(succeeded, responses, isNested);
  return function* () {
    const read: OpResponse[] = [];
    let bytes = 0;
    for (const response of responses) {
      const body = typeof response.body === 'function' ? yield* response.body() : response.body;
      bytes += body.length;
      if (bytes > limits.answerBytesMax) throw responseTooLarge(bytes, limits.answerBytesMax);
      read.push({ tag: response.tag, body });
    }
    return txnResponse(succeeded, read, isNested);
  };
}
