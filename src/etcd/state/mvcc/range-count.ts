import { compareBytes, isBefore } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import { keyValueOf, readHistoryHeader } from './history-record.ts';
import { keyOf } from './key-value.ts';
import { copyKey, ListBlock, span } from './list-block.ts';
import { refresh } from './list-refresh.ts';
import type { KeyRange, ReadPoint } from './read-point.ts';
import { historyKey, mainOf } from './revision.ts';
import { versionAt } from './version-walk.ts';
import { walk } from './walk.ts';

/**
 * Counts the live keys of a range at a revision. Counts are cached and kept up to date, so a
 * paginated list counts its remainder only once. A long count runs in slices, between which it
 * yields to the event loop.
 */
export function* countAt(point: ReadPoint, range: KeyRange, revision: number): Steps<number> {
  if (point.lists === undefined) return yield* countStored(point, range, revision);
  let count = 0;
  let at: Uint8Array | undefined = range.from;
  while (at !== undefined && isBefore(at, range.to)) {
    const block = point.lists.cache.next(at, revision, undefined);
    if (block !== undefined && compareBytes(block.from, at) <= 0) {
      count += yield* countInBlock(point, block, at, range.to, revision);
      at = block.to;
    } else {
      const end: Uint8Array | undefined =
        block !== undefined && isBefore(block.from, range.to) ? block.from : range.to;
      count += yield* countGap(point, { from: at, to: end }, revision);
      at = end;
    }
  }
  return count;
}

function* countGap(point: ReadPoint, gap: KeyRange, revision: number): Steps<number> {
  const count = yield* countStored(point, gap, revision);
  const { lists } = point;
  // A small range is not cached, because counting it again is as fast as looking it up.
  if (lists === undefined || count < lists.cache.bounds.keysMin) return count;
  const to = gap.to && copyKey(gap.to);
  const block = new ListBlock(copyKey(gap.from), to, count, revision);
  block.usedBy = lists.reader;
  if (revision === point.currentRevision) lists.cache.putCurrent([block], lists.fill);
  else lists.cache.putPast([block], revision);
  return count;
}

function* countInBlock(
  point: ReadPoint,
  block: ListBlock,
  from: Uint8Array,
  to: Uint8Array | undefined,
  revision: number,
): Steps<number> {
  const { lists } = point;
  if (lists !== undefined) block.usedBy = lists.reader;
  const startsBefore = compareBytes(block.from, from) < 0;
  const endsBehind = to !== undefined && isBefore(to, block.to);
  if (!startsBefore && !endsBehind) return block.count;
  // The block has changed since this revision, so refreshing it now would put outdated values in
  // it.
  if (block.changed.length > 0 && block.unchangedSince > revision) {
    return yield* countStored(point, { from, to: endsBehind ? to : block.to }, revision);
  }
  if (block.changed.length > 0) refresh(point, block, revision);
  const run = block.full ?? block.keys;
  if (run !== undefined) {
    const [first, end] = span(run, block, from, to);
    return Math.max(0, end - first);
  }
  return yield* splitAndCount(point, block, from, endsBehind ? to : block.to, revision);
}

/**
 * A block is a cached key range with its count (list-block.ts). This counts a part of a block that
 * holds no entries, and splits the block so that each part has its own count.
 */
function* splitAndCount(
  point: ReadPoint,
  block: ListBlock,
  from: Uint8Array,
  to: Uint8Array | undefined,
  revision: number,
): Steps<number> {
  const { sameKeysSince } = block;
  const part = (start: Uint8Array, end: Uint8Array | undefined, count: number): ListBlock => {
    const made = new ListBlock(copyKey(start), end && copyKey(end), count, sameKeysSince);
    made.usedBy = block.usedBy;
    return made;
  };
  const parts: ListBlock[] = [];
  let rest = block.count;
  if (compareBytes(block.from, from) < 0) {
    const before = yield* countStored(point, { from: block.from, to: from }, revision);
    parts.push(part(block.from, from, before));
    rest -= before;
  }
  let count = rest;
  if (to !== undefined && isBefore(to, block.to)) {
    count = yield* countStored(point, { from, to }, revision);
    parts.push(part(from, to, count), part(to, block.to, rest - count));
  } else {
    parts.push(part(from, block.to, count));
  }
  // A long count runs in slices, and keys may have been created or deleted between two of them.
  if (block.sameKeysSince === sameKeysSince) point.lists?.cache.split(block, parts);
  return count;
}

/**
 * Counts from the store. For a past revision it either checks each key's versions or subtracts the
 * later changes from the current count, whichever reads less.
 */
function* countStored(point: ReadPoint, range: KeyRange, revision: number): Steps<number> {
  const { index, currentRevision, budget } = point;
  const live = yield* countLive(point, range);
  if (revision === currentRevision) return live;
  const isRecent = currentRevision - revision < live;
  const growth = isRecent ? yield* countGrowth(point, range, revision, 2 * live) : undefined;
  if (growth !== undefined) return live - growth;
  let count = 0;
  const records = (from: Uint8Array) =>
    index.range(point.txn, from, range.to, { isBorrowed: true });
  yield* walk(budget, range.from, records, (_key, record) => {
    const version = versionAt(point.txn, record, revision);
    if (version !== undefined && !version.tombstone) count++;
    return true;
  });
  return count;
}

/** lmdb counts this many keys in the time that reading one takes. */
export const countedPerKey = 64;
/**
 * lmdb counts by skipping a number of keys, a stride. One stride takes its full time even if the
 * range ends sooner. So the first stride is short, and each next stride is twice as long.
 */
const firstStride = 1_024;

function* countLive(point: ReadPoint, { from, to }: KeyRange): Steps<number> {
  const { index, budget, cold } = point;
  // The rest of this slice's budget is for pages that were prefetched for the list, and not for the
  // pages that the count reads.
  if (cold?.isPrefetched === true) budget.keys = Math.min(budget.keys, 1);
  for (let [at, live, wanted] = [from, 0, firstStride]; ; wanted *= 2) {
    const allowed = Math.ceil(Math.max(budget.keys, 1)) * countedPerKey;
    const stride = Number.isFinite(allowed) ? Math.min(wanted, allowed) : allowed;
    const { count, next } = index.countLive(point.txn, at, to, stride);
    live += count;
    const isSpent = budget.spend((next === undefined ? count : stride) / countedPerKey);
    if (next === undefined) return live;
    at = next;
    if (!isSpent) continue;
    if (cold !== undefined) cold.uncounted = { from: at, to };
    yield;
  }
}

/**
 * Keys created minus keys deleted after `revision`, which must not be compacted. Undefined if there
 * are more than `changesMax` changes.
 */
function* countGrowth(
  point: ReadPoint,
  { from, to }: KeyRange,
  revision: number,
  changesMax: number,
): Steps<number | undefined> {
  let [growth, changes] = [0, 0];
  const records = (start: Uint8Array) => point.txn.range('history', start, undefined);
  const isWhole = yield* walk(point.budget, historyKey(revision + 1, 0), records, (at, record) => {
    const { previous, previousIsTombstone, tombstone } = readHistoryHeader(record, mainOf(at));
    const wasLive = previous !== undefined && !previousIsTombstone;
    const key = wasLive === tombstone ? keyOf(keyValueOf(record)) : undefined;
    if (key && compareBytes(key, from) >= 0 && isBefore(key, to)) growth += tombstone ? -1 : 1;
    return ++changes <= changesMax;
  });
  return isWhole ? growth : undefined;
}
