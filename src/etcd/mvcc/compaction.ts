import type { Clock } from '../../base/clock.ts';
import type { Pace } from '../../base/pace.ts';
import type { Backend, Entry, ReadTxn, WriteTxn } from '../backend/backend.ts';
import { limits } from '../config/limits.ts';
import { HashFeed } from './hash-feed.ts';
import { isNewestAt } from './hash-kv.ts';
import { isTombstone, keyValueOf, readHistoryHeader } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyOf } from './key-value.ts';
import type { ReadAhead } from './read-ahead.ts';
import {
  etcdRevisionKey,
  historyKey,
  mainOf,
  parseEtcdRevisionKey,
  subOf,
  writeHistoryKey,
} from './revision.ts';

export const finishedCompactKey = Buffer.from('finishedCompactRev');
export const scheduledCompactKey = Buffer.from('scheduledCompactRev');

/** Records per event-loop turn. Reading is cheaper than deleting. */
const recordsPerReadStep = 500;
const recordsPerWriteStep = 200;
/**
 * A step takes at least this many records for each revision written since the previous one, up to a
 * limit, so that compaction outruns the clients of a saturated member.
 */
const recordsPerWrite = 3;
const recordsPerStepMax = 1_000;
/** Pages that one commit may change: a checkpoint writes them, and the log waits behind it. */
const pagesPerCommit = 800;
const recordsPerPage = 8;

export type CompactionJob = {
  /** The previous compaction's revision, or -1. */
  readonly from: number;
  readonly to: number;
  /** Whether etcd would remember the hash of this compaction. */
  readonly wantsHash: boolean;
};

/** The batch size and sleep of etcd's flags. */
export type CompactionBatch = {
  readonly recordsMax: number;
  /** `restedMs`, the batch's rests for client writes, counts towards the sleep. */
  readonly rest: (signal: AbortSignal | undefined, restedMs: number) => Promise<void>;
};

type CompactionContext = {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly ahead: Pick<ReadAhead, 'records'>;
  /** Resolves when the next step may run. False means stop; a restart resumes the job. */
  readonly nextStep: () => Promise<boolean>;
  /** The store's current revision. */
  readonly revision: () => number;
  readonly batch?: CompactionBatch | undefined;
  readonly pace?: Pace | undefined;
  /** Ends a rest early. */
  readonly signal?: AbortSignal;
  readonly timed?: { readonly clock: Clock; readonly meter: CompactionMeter } | undefined;
};

/** For metrics. */
export type CompactionMeter = {
  /** Reports the duration of one step, which blocked the store. */
  readonly paused: (ms: number) => void;
  /** Reports the total duration and the versions deleted, even if the job was interrupted. */
  readonly ended: (ms: number, deletedCount: number) => void;
};

export type CompactionEnd = { readonly finished: boolean; readonly hash: number | undefined };

const stopped: CompactionEnd = { finished: false, hash: undefined };

/**
 * Deletes the versions that no read at or after `to` needs: those superseded at or before `to`, and
 * tombstones before `to`. Scanning [from, to] is enough, because each such version is the
 * predecessor of a record in that range; earlier compactions removed the rest.
 *
 * The hash matches etcd's compaction hash, which covers all records up to `to` before deletion. One
 * pass does both, since records are hashed in revision order and deleted only afterwards. Records
 * below `from` are only read.
 *
 * After a crash the job is rerun from the start. That finds the remaining work, because a record is
 * deleted only after its predecessor.
 */
export async function runCompaction(
  context: CompactionContext,
  job: CompactionJob,
): Promise<CompactionEnd> {
  const { timed } = context;
  const startedMs = timed?.clock.monotonicMs() ?? 0;
  const deleted = new Deletions();
  try {
    return await compact(context, job, deleted);
  } finally {
    timed?.meter.ended(timed.clock.monotonicMs() - startedMs, deleted.count);
  }
}

/** Counts deleted versions, and estimates the pages that the uncommitted deletions change. */
class Deletions {
  count = 0;
  readonly #historyPages = new Set<number>();
  #indexPages = 0;

  ofRecord(txn: WriteTxn, main: number, sub: number): void {
    writeHistoryKey(scratchKey, main, sub);
    txn.delete('history', scratchKey);
    // Neighbours share a page; the factor keeps the pages of large transactions apart.
    this.#historyPages.add(Math.floor((sub === 0 ? main : 1_024 * main + sub) / recordsPerPage));
  }

  ofKey(txn: WriteTxn, index: KeyIndex, key: Uint8Array): void {
    index.delete(txn, key);
    this.#indexPages += 1;
  }

  async commitIfMany(backend: Backend): Promise<void> {
    if (this.#historyPages.size + this.#indexPages < pagesPerCommit) return;
    this.#historyPages.clear();
    this.#indexPages = 0;
    await backend.drain();
  }
}

/** Returns a function that gives the number of records for each next step. */
function stepSizes({ revision }: CompactionContext, recordsMin: number): () => number {
  let seen = revision();
  return () => {
    const written = revision() - seen;
    seen += written;
    return Math.min(Math.max(recordsMin, recordsPerWrite * written), recordsPerStepMax);
  };
}

async function compact(
  context: CompactionContext,
  job: CompactionJob,
  deleted: Deletions,
): Promise<CompactionEnd> {
  // From here on, writes go after the records to visit and deletions before them.
  await context.backend.drain();
  const feed = job.wantsHash ? new HashFeed() : undefined;
  const boundary = historyKey(Math.max(job.from, 0), 0);
  if (feed !== undefined && !(await hashBelow(context, job, feed, boundary))) return stopped;
  const end = historyKey(job.to + 1, 0);
  let from: Uint8Array | undefined = boundary;
  const batchMax = context.batch?.recordsMax ?? Number.POSITIVE_INFINITY;
  let batched = 0;
  const nextSize = stepSizes(context, recordsPerWriteStep);
  while (from !== undefined) {
    await deleted.commitIfMany(context.backend);
    if (!(await context.nextStep())) return stopped;
    const start: Uint8Array = from;
    const loaded = await context.ahead.records(start);
    const beganMs = context.timed?.clock.monotonicMs() ?? 0;
    from = context.backend.write((txn) => {
      const stepMax = Math.min(nextSize(), batchMax - batched, loaded);
      const { batch, next } = takeStep(txn, start, end, stepMax);
      batched += batch.length;
      for (const [key, record] of batch) {
        if (feed !== undefined) feedRecord(txn, context.index, job, feed, key, record);
        deleted.count += deleteSuperseded(txn, context.index, job, key, record, deleted);
      }
      if (next === undefined) {
        txn.put('meta', finishedCompactKey, etcdRevisionKey(job.to, 0, false));
      }
      return next;
    });
    context.timed?.meter.paused(context.timed.clock.monotonicMs() - beganMs);
    if (batched < batchMax || from === undefined) continue;
    batched = 0;
    const sleep = async (restedMs: number): Promise<void> =>
      await context.batch?.rest(context.signal, restedMs).catch(() => {});
    await (context.pace?.pause(sleep) ?? sleep(0));
  }
  return { finished: true, hash: feed?.sum() };
}

async function hashBelow(
  context: CompactionContext,
  job: CompactionJob,
  feed: HashFeed,
  end: Uint8Array,
): Promise<boolean> {
  let from: Uint8Array | undefined = historyKey(0, 0);
  while (from !== undefined) {
    if (!(await context.nextStep())) return false;
    const start: Uint8Array = from;
    const stepMax = Math.min(recordsPerReadStep, await context.ahead.records(start));
    from = context.backend.read((txn) => {
      const { batch, next } = takeStep(txn, start, end, stepMax);
      for (const [key, record] of batch) feedRecord(txn, context.index, job, feed, key, record);
      return next;
    });
  }
  return true;
}

/** `next`: where the following step starts; undefined after the last one. */
function takeStep(
  txn: ReadTxn,
  from: Uint8Array,
  to: Uint8Array,
  limit: number,
): { batch: readonly Entry[]; next: Uint8Array | undefined } {
  const batch: Entry[] = [];
  let bytes = 0;
  for (const entry of txn.range('history', from, to, { limit: limit + 1, isDrained: true })) {
    const isFull = batch.length === limit || bytes > limits.compactionStepBytesMax;
    if (isFull) return { batch, next: entry[0] };
    batch.push(entry);
    bytes += entry[1].length;
  }
  return { batch, next: undefined };
}

function feedRecord(
  txn: ReadTxn,
  index: KeyIndex,
  { from, to }: CompactionJob,
  feed: HashFeed,
  key: Uint8Array,
  record: Uint8Array,
): void {
  const main = mainOf(key);
  const sub = subOf(key);
  const tombstone = isTombstone(record);
  const keyValue = keyValueOf(record);
  if (main <= from) {
    if (tombstone || !isNewestAt(txn, index, keyOf(keyValue), main, sub, to)) return;
  }
  feed.record(main, sub, tombstone, keyValue);
}

const scratchHead = new IndexHead();
const scratchKey = historyKey(0, 0);

/** Returns how many versions it deleted. */
function deleteSuperseded(
  txn: WriteTxn,
  index: KeyIndex,
  { from, to }: CompactionJob,
  historyKeyBytes: Uint8Array,
  record: Uint8Array,
  deletions: Deletions,
): number {
  const main = mainOf(historyKeyBytes);
  const { previous, previousIsTombstone, tombstone } = readHistoryHeader(record, main);
  // Tombstones are counted when they are visited, and the previous compaction already removed the
  // predecessors of records at `from`.
  const isOld = previousIsTombstone || main <= from;
  const deleted = previous === undefined || isOld ? 0 : 1;
  if (previous !== undefined) deletions.ofRecord(txn, previous.main, previous.sub);
  if (!tombstone || main >= to) return deleted;
  deletions.ofRecord(txn, main, subOf(historyKeyBytes));
  const key = keyOf(keyValueOf(record));
  const indexRecord = index.get(txn, key);
  if (indexRecord === undefined) return deleted + 1;
  scratchHead.read(indexRecord);
  if (scratchHead.main === main && scratchHead.sub === subOf(historyKeyBytes))
    deletions.ofKey(txn, index, key);
  return deleted + 1;
}

/** Reads the latest revision and those of the last scheduled and finished compactions. */
export function readMarks(txn: ReadTxn): { last: number; scheduled: number; finished: number } {
  const mark = (name: Uint8Array): number => {
    const value = txn.get('meta', name);
    return value === undefined ? -1 : parseEtcdRevisionKey(value).main;
  };
  let last = 0;
  for (const [key] of txn.range('history', historyKey(0, 0), undefined, {
    reverse: true,
    limit: 1,
  })) {
    last = mainOf(key);
  }
  return { last, scheduled: mark(scheduledCompactKey), finished: mark(finishedCompactKey) };
}
