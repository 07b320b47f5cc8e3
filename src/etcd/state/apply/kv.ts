import { assert } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  deletedFields,
  deleteResponse,
  type Encoded,
  putResponse,
  rangeResponse,
} from '../../../proto/kv-response.ts';
import type { Change } from '../mvcc/change.ts';
import { parseKeyValue } from '../mvcc/key-value.ts';
import { keyRange } from '../mvcc/read-point.ts';
import type { ApplyContext, ResponseBody } from './context.ts';

/** An operation inside a transaction has its own header, with the revision after it ran. */
export type Nesting = 'alone' | 'in-txn';

function headerRevision(context: ApplyContext, nesting: Nesting): number | undefined {
  return nesting === 'alone' ? undefined : context.write.revision;
}

export function* applyRange(
  context: ApplyContext,
  request: RangeRequest,
  nesting: Nesting = 'alone',
): Steps<Encoded> {
  if (!context.wantsAnswer) return emptyBytes;
  context.write.asked.ranges += 1;
  const result = yield* context.range(request);
  return result === undefined
    ? emptyBytes
    : rangeResponse(result, headerRevision(context, nesting));
}

/**
 * Puts off reading a range until the entry is applied. That is possible for a range before a
 * transaction's first change or after its last, because both see a complete revision.
 */
export function deferRange({ write }: ApplyContext, request: RangeRequest): ResponseBody {
  const { revision } = write;
  write.asked.ranges += 1;
  return function* () {
    return rangeResponse(yield request.revision > 0 ? request : { ...request, revision }, revision);
  };
}

/** Throws LeaseNotFound or KeyNotFound before anything is changed. */
export function checkPut(context: ApplyContext, request: PutRequest): void {
  const { lease, ignoreValue, ignoreLease, key } = request;
  if (lease !== 0n && !context.state.lessor.has(lease)) throw new EtcdError('LeaseNotFound');
  if ((ignoreValue || ignoreLease) && context.write.live(key) === undefined) {
    throw new EtcdError('KeyNotFound');
  }
}

/** The request has passed `checkPut`. */
export function applyPut(
  context: ApplyContext,
  request: PutRequest,
  nesting: Nesting = 'alone',
): Encoded {
  const { write, isAwaited } = context;
  const { key, ignoreValue, ignoreLease } = request;
  let { value, lease } = request;
  if (ignoreValue || ignoreLease) {
    const live = write.live(key);
    assert(live !== undefined, 'a checked put that keeps value or lease finds its key');
    if (ignoreValue) value = parseKeyValue(write.keyValue(live)).value;
    if (ignoreLease) lease = live.lease;
  }
  // etcd's metrics count the lookup of the previous value as a range.
  if (request.prevKv || ignoreValue || ignoreLease) write.asked.ranges += 1;
  const { previous } = write.put(key, value, lease);
  if (!isAwaited) return emptyBytes;
  const wantsPrevious = request.prevKv && previous !== undefined;
  return putResponse(
    wantsPrevious ? context.keyValue(previous) : undefined,
    headerRevision(context, nesting),
  );
}

export function* applyDeleteRange(
  context: ApplyContext,
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
  nesting: Nesting = 'alone',
): Steps<Encoded> {
  const { write } = context;
  if (prevKv) write.asked.ranges += 1;
  write.asked.deletes += 1;
  const previous: Uint8Array[] = [];
  let count = 0;
  for (let range = keyRange(key, rangeEnd); range !== undefined; ) {
    if (write.budget.isSpent) yield;
    const { deleted, rest } =
      rangeEnd.length === 0
        ? { deleted: write.deleteKey(key), rest: undefined }
        : write.deleteSome(range);
    count += deleted.length;
    range = rest;
    if (prevKv && context.wantsAnswer) yield* readPrevious(context, deleted, previous);
  }
  if (!context.wantsAnswer) return emptyBytes;
  return deleteResponse(count, previous, headerRevision(context, nesting));
}

/** Adds the deleted values to `fields`, or empties it if the response is refused. */
function* readPrevious(
  context: ApplyContext,
  deleted: readonly Change[],
  fields: Uint8Array[],
): Steps<void> {
  const { write } = context;
  const keyValues: Uint8Array[] = [];
  for (const { previous } of deleted) {
    if (previous === undefined) continue;
    if (write.budget.isSpent) {
      if (keyValues.length > 0) fields.push(deletedFields(keyValues.splice(0)));
      yield;
    }
    const keyValue = context.keyValue(previous);
    if (keyValue !== undefined) context.collect(keyValue.length);
    if (keyValue === undefined || !context.wantsAnswer) return void fields.splice(0);
    write.budget.spend(1);
    keyValues.push(keyValue);
  }
  if (keyValues.length > 0) fields.push(deletedFields(keyValues));
}
