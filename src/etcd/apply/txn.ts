import { assert } from '../../base/assert.ts';
import { compareBytes, emptyBytes } from '../../base/bytes.ts';
import { EtcdError } from '../errors.ts';
import { compareHolds } from '../mvcc/compare.ts';
import { parseKeyValue } from '../mvcc/key-value.ts';
import type { MvccWriteTxn } from '../mvcc/write-txn.ts';
import type {
  Compare,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../proto/generated/etcdserverpb.ts';
import {
  bytesOf,
  type Encoded,
  type OpResponse,
  OpTag,
  txnResponse,
} from '../proto/kv-response.ts';
import type { ApplyContext } from './context.ts';
import { applyDeleteRange, applyPut, applyRange, checkPut } from './kv.ts';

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
export function applyTxn(context: ApplyContext, request: TxnRequest): Uint8Array {
  const path = choosePath(context, request);
  checkPath(context, path, undefined);
  const answer = runPath(context, path, false);
  return context.wantsAnswer ? bytesOf(answer) : emptyBytes;
}

function holds(write: MvccWriteTxn, compare: Compare): boolean {
  const keys = write.liveRange(compare.key, compare.rangeEnd);
  return compareHolds(compare, keys, (live) => parseKeyValue(write.keyValue(live)).value);
}

const noPaths: readonly Path[] = [];

function choosePath(context: ApplyContext, request: TxnRequest): Path {
  let succeeded = true;
  for (const compare of request.compare) {
    if (!succeeded) break;
    context.state.store.counts.ranges += 1;
    succeeded = holds(context.write, compare);
  }
  const ops = succeeded ? request.success : request.failure;
  let nested: Path[] | undefined;
  for (const { requestTxn } of ops) {
    if (requestTxn === undefined) continue;
    nested ??= [];
    nested.push(choosePath(context, requestTxn));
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

function runPath(context: ApplyContext, path: Path, isNested: boolean): Encoded {
  const responses: OpResponse[] = [];
  let nested = 0;
  for (const op of path.ops) {
    if (op.requestTxn !== undefined) {
      const body = runPath(context, path.nested[nested++] as Path, true);
      responses.push({ tag: OpTag.txn, body });
    } else {
      responses.push(runOp(context, op));
    }
  }
  if (!context.wantsAnswer) return emptyBytes;
  return txnResponse(path.succeeded, responses, isNested);
}

function runOp(context: ApplyContext, op: RequestOp): OpResponse {
  if (op.requestRange !== undefined) {
    return { tag: OpTag.range, body: applyRange(context, op.requestRange, 'in-txn') };
  }
  if (op.requestPut !== undefined) {
    return { tag: OpTag.put, body: applyPut(context, op.requestPut, 'in-txn') };
  }
  assert(op.requestDeleteRange !== undefined, 'a proposed transaction has no empty operation');
  const body = applyDeleteRange(context, op.requestDeleteRange, 'in-txn');
  return { tag: OpTag.deleteRange, body };
}
