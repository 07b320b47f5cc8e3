import { concatBytes, sizeOf } from '../../../base/bytes.ts';
import type { Budget, Steps } from '../../../base/steps.ts';
import { EtcdError } from '../../../proto/errors.ts';
import {
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from '../../../proto/generated/etcdserverpb.ts';
import { type EntryFields, entriesIn } from './entry-fields.ts';
import { entryOf } from './entry-run.ts';
import { withoutValue } from './key-value.ts';
import type { RangeQuery } from './read-point.ts';
import { SlicedSort } from './sliced-sort.ts';

/** Sorts, filters and limits a list that was read in full. */

export type SortedList = {
  readonly chunks: readonly Uint8Array[];
  readonly length: number;
  /** Whether the limit dropped any entries. */
  readonly isCut: boolean;
};

/** This many entries are parsed or copied in the time that reading one key takes. */
const entriesPerKey = 8;
const entriesPerCopy = 256;

/** `allocating` is told the size of the copy before it is made, and may throw. */
export function* sortAndFilter(
  chunks: readonly Uint8Array[],
  query: RangeQuery,
  budget: Budget,
  allocating?: (bytes: number) => void,
): Steps<SortedList> {
  const limit = query.limit > 0 ? query.limit : Number.POSITIVE_INFINITY;
  const sort = new SlicedSort(isKeyOrder(query) ? () => 0 : comparatorFor(query), limit, budget);
  let passed = 0;
  for (const chunk of chunks) {
    if (budget.isSpent) yield;
    const all = entriesIn([chunk]);
    const some = hasFilters(query) ? all.filter((entry) => passesFilters(query, entry)) : all;
    passed += some.length;
    budget.spend(all.length / entriesPerKey);
    yield* sort.add(some);
  }
  const entries = yield* sort.result();
  const { length } = entries;
  const isCut = passed > length;
  // Values were read for sorting and must now be removed from a `keys_only` response.
  const dropsValues = query.keysOnly && query.sortTarget === RangeRequest_SortTarget.VALUE;
  if (!dropsValues) {
    const bytes = shortBytes(entries);
    allocating?.(bytes);
    if (suitsViews(length, bytes, sizeOf(chunks)))
      return { chunks: viewsOf(entries), length, isCut };
  }
  const copies: Uint8Array[] = [];
  for (let at = 0; at < length; at += entriesPerCopy) {
    if (budget.isSpent) yield;
    const some = entries.slice(at, at + entriesPerCopy);
    copies.push(...(dropsValues ? [concatBytes(some.map(keyOnly))] : together(some)));
    budget.spend(some.length / (dropsValues ? 1 : entriesPerKey), shortBytes(some));
  }
  return { chunks: copies, length, isCut };
}

/**
 * When a sorted response uses views instead of a copy. Views are collected while they are young,
 * but a copy of each response leaves tens of megabytes for a full garbage collection. On the other
 * hand, a view takes heap and keeps its whole chunk alive, so it must cover enough bytes.
 */
const viewed = { entriesMax: 10_000, entryBytesMin: 128, shareMin: 0.5 };

function suitsViews(count: number, bytes: number, listBytes: number): boolean {
  const bytesMin = Math.max(viewed.entryBytesMin * count, viewed.shareMin * listBytes);
  return count <= viewed.entriesMax && bytes >= bytesMin;
}

function viewsOf(entries: readonly EntryFields[]): Uint8Array[] {
  return entries.map(
    ({ memory, start, end }) => new Uint8Array(memory.buffer, memory.offset + start, end - start),
  );
}

export function hasFilters(query: RangeQuery): boolean {
  return (
    query.minModRevision !== 0 ||
    query.maxModRevision !== 0 ||
    query.minCreateRevision !== 0 ||
    query.maxCreateRevision !== 0
  );
}

export function isKeyOrder({ sortTarget, sortOrder }: RangeQuery): boolean {
  return sortTarget === RangeRequest_SortTarget.KEY && sortOrder !== RangeRequest_SortOrder.DESCEND;
}

function passesFilters(query: RangeQuery, entry: EntryFields): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = query;
  if (maxModRevision !== 0 && entry.modRevision > maxModRevision) return false;
  if (minModRevision !== 0 && entry.modRevision < minModRevision) return false;
  if (maxCreateRevision !== 0 && entry.createRevision > maxCreateRevision) return false;
  return minCreateRevision === 0 || entry.createRevision >= minCreateRevision;
}

type Comparator = (a: EntryFields, b: EntryFields) => number;

function comparatorFor(query: RangeQuery): Comparator {
  const ascending = ascendingComparator(query.sortTarget);
  if (query.sortOrder !== RangeRequest_SortOrder.DESCEND) return ascending;
  return (a, b) => ascending(b, a);
}

function ascendingComparator(sortTarget: number): Comparator {
  switch (sortTarget) {
    case RangeRequest_SortTarget.KEY:
      return (a, b) => a.bytes.compare(b.bytes, b.keyStart, b.keyEnd, a.keyStart, a.keyEnd);
    case RangeRequest_SortTarget.VERSION:
      return (a, b) => a.version - b.version;
    case RangeRequest_SortTarget.CREATE:
      return (a, b) => a.createRevision - b.createRevision;
    case RangeRequest_SortTarget.MOD:
      return (a, b) => a.modRevision - b.modRevision;
    case RangeRequest_SortTarget.VALUE:
      return (a, b) => a.bytes.compare(b.bytes, b.valueStart, b.valueEnd, a.valueStart, a.valueEnd);
    default:
      throw new EtcdError('InvalidSortOption');
  }
}

/** Shorter entries are cheaper to copy than to send as separate chunks. */
const LONG_ENTRY_BYTES = 16 * 1024;

/** Returns long entries as views and concatenates the short ones between them. */
function together(entries: readonly EntryFields[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  let short: EntryFields[] = [];
  for (const entry of entries) {
    const { bytes, start, end } = entry;
    if (end - start < LONG_ENTRY_BYTES) {
      short.push(entry);
      continue;
    }
    if (short.length > 0) chunks.push(copied(short));
    short = [];
    chunks.push(bytes.subarray(start, end));
  }
  if (short.length > 0) chunks.push(copied(short));
  return chunks;
}

function shortBytes(entries: readonly EntryFields[]): number {
  let size = 0;
  for (const { start, end } of entries) if (end - start < LONG_ENTRY_BYTES) size += end - start;
  return size;
}

function copied(entries: readonly EntryFields[]): Uint8Array {
  const chunk = Buffer.allocUnsafe(shortBytes(entries));
  let at = 0;
  for (const { bytes, start, end } of entries) at += bytes.copy(chunk, at, start, end);
  return chunk;
}

function keyOnly({ bytes, message, end }: EntryFields): Uint8Array {
  return entryOf(withoutValue(bytes.subarray(message, end)));
}
