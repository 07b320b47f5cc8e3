import type { Steps } from '../../../base/steps.ts';
import { atOnce, Budget } from '../../../base/steps.ts';
import { RangeRequest_SortTarget } from '../../../proto/generated/etcdserverpb.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { entryAt, entryOf } from './entry-run.ts';
import { IndexHead } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import type { EntryForm } from './list-block.ts';
import { hasFilters, isKeyOrder, sortAndFilter } from './list-order.ts';
import { findKeyValue, liveKeyValue } from './live-version.ts';
import { countAt } from './range-count.ts';
import { RangeScan } from './range-scan.ts';
import type { RangeQuery } from './read-point.ts';
import { checkReadRevision, keyRange, type ReadPoint } from './read-point.ts';

export type RangeResult = {
  /** Encoded `kvs` fields of a RangeResponse, back to back. They are shared and must not change. */
  readonly chunks: readonly Uint8Array[];
  /** The number of KeyValues in `chunks`. */
  readonly length: number;
  readonly count: number;
  readonly more: boolean;
  /** The store's current revision, whatever revision was read. */
  readonly revision: number;
};

const UNBOUNDED = Number.POSITIVE_INFINITY;
/** What the heap holds for each entry while a list is sorted or filtered. */
const SORTED_ENTRY_BYTES = 168;

/**
 * Reads a range into at most `bytesMax`. `onScan` is called if a scan starts. Throws EtcdError
 * Compacted or FutureRev, or a StatusError if the response is too large.
 */
export function* readRange(
  point: ReadPoint,
  query: RangeQuery,
  bytesMax: number,
  onScan?: (scan: RangeScan) => void,
): Steps<RangeResult> {
  const revision = checkReadRevision(query.revision, point);
  const range = keyRange(query.key, query.rangeEnd);
  if (range === undefined) return answer(point, [], 0, 0);
  if (query.countOnly) {
    const count = yield* countAt(point, range, revision);
    point.lists?.cache.makeRoom();
    return answer(point, [], 0, count);
  }
  if (query.rangeEnd.length === 0) return readOne(point, query, revision);
  const form = formOf(query);
  const entriesMax = entriesWanted(query);
  // With filters or sorting, the response size is known only at the end.
  const isAnswer = limitsFirst(query) && isKeyOrder(query);
  const scanBytesMax = isAnswer ? bytesMax : UNBOUNDED;
  const { enough } = query;
  const asked = { range, revision, form, entriesMax, bytesMax: scanBytesMax, enough };
  const scan = new RangeScan(point, asked);
  onScan?.(scan);
  while (!scan.read()) yield;
  if (scan.next !== undefined && scan.length < entriesMax) {
    return { ...answer(point, scan.chunks, scan.length, scan.length), more: true };
  }
  const beyond = scan.next ? yield* countAt(point, { from: scan.next, to: range.to }, revision) : 0;
  point.lists?.cache.makeRoom();
  return yield* listResult(point, query, scan, scan.length + beyond);
}

/** Sorting by value needs the values, even if the response leaves them out. */
export function formOf({ keysOnly, sortTarget }: Partial<RangeQuery>): EntryForm {
  return keysOnly === true && sortTarget !== RangeRequest_SortTarget.VALUE ? 'keys' : 'full';
}

function answer(
  point: ReadPoint,
  chunks: readonly Uint8Array[],
  length: number,
  count: number,
): RangeResult {
  const revision = point.currentRevision;
  return { chunks, length, count, more: false, revision };
}

function readOne(point: ReadPoint, query: RangeQuery, revision: number): RangeResult {
  const { txn, index } = point;
  const record = index.get(txn, query.key);
  const form = formOf(query);
  const found = record && liveKeyValue(txn, query.key, record, revision, form);
  if (found === undefined) return answer(point, [], 0, 0);
  const entry = entryOf(found);
  point.budget.spend(0, entry.length);
  if (!hasFilters(query) && !(form === 'full' && query.keysOnly))
    return answer(point, [entry], 1, 1);
  const { chunks, length } = atOnce(sortAndFilter([entry], query, new Budget()));
  return answer(point, chunks, length, 1);
}

/** Filters and an order need every entry; otherwise reading stops at the limit. */
function limitsFirst(query: RangeQuery): boolean {
  return (query.sortOrder === 0 || isKeyOrder(query)) && !hasFilters(query);
}

/** An etcd quirk: given a sort target but no order, it sorts only the first `limit` + 1 keys. */
function entriesWanted(query: RangeQuery): number {
  if (query.limit <= 0 || !limitsFirst(query)) return Number.MAX_SAFE_INTEGER;
  return query.limit + (query.sortTarget === RangeRequest_SortTarget.KEY ? 0 : 1);
}

function* listResult(
  point: ReadPoint,
  query: RangeQuery,
  scan: RangeScan,
  count: number,
): Steps<RangeResult> {
  const { currentRevision: revision } = point;
  if (limitsFirst(query) && isKeyOrder(query)) {
    const { chunks, length } = scan;
    return { chunks, length, count, more: count > length, revision };
  }
  const allocating = (bytes: number): void => point.memoryGuard?.(scan.sizeBytes, 0, bytes);
  allocating(
    Math.min(scan.length, query.limit > 0 ? 3 * query.limit : UNBOUNDED) * SORTED_ENTRY_BYTES,
  );
  const { chunks, length, isCut } = yield* sortAndFilter(
    scan.chunks,
    query,
    point.budget,
    allocating,
  );
  const more = limitsFirst(query) ? count > length : isCut;
  return { chunks, length, count, more, revision };
}

const scratchHead = new IndexHead();
const scratchPlace = new ValueRef();
const scratchValue = new ValueRef({ isRequired: true });

/** Whether the query is the most common kind: the current value of one key. */
export function isPointRead(query: RangeQuery): boolean {
  return (
    query.rangeEnd.length === 0 &&
    query.revision === 0 &&
    !query.keysOnly &&
    !query.countOnly &&
    !hasFilters(query)
  );
}

/** Answers a point read; `revision` is the store's current one. */
export function readKey(
  txn: ReadTxn,
  index: KeyIndex,
  key: Uint8Array,
  revision: number,
): RangeResult {
  const isFound = index.find(txn, key, scratchPlace);
  if (isFound) scratchHead.read(scratchPlace.bytes, scratchPlace.start);
  if (!isFound || scratchHead.tombstone)
    return { chunks: [], length: 0, count: 0, more: false, revision };
  findKeyValue(txn, scratchHead.main, scratchHead.sub, scratchValue, key);
  const entry = entryAt(scratchValue.bytes, scratchValue.start, scratchValue.end);
  return { chunks: [entry], length: 1, count: 1, more: false, revision };
}
