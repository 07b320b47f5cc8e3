import { assert } from '../../../base/assert.ts';
import { emptyBytes, equalBytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Pace } from '../../../base/pace.ts';
import { DamageError } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { Backend, ReadTxn, WriteTxn } from '../../storage/backend/backend.ts';
import { KeyFilter } from '../../storage/backend/bulk-load/key-filter.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { findSpan, HashedSpans, type Span, spanRecordsMin } from './hashed-spans.ts';
import { isTombstone, keyValueOf, readHistoryHeader } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import { KeyIndex } from './key-index.ts';
import { keyOf } from './key-value.ts';
import { KvHasher } from './kv-hasher.ts';
import { type ObsoleteRecord, ObsoleteRecords } from './obsolete-records.ts';
import type { ReadAhead } from './read-ahead.ts';
import {
  etcdRevisionKey,
  historyKey,
  mainOf,
  parseEtcdRevisionKey,
  type Revision,
  subOf,
  writeHistoryKey,
} from './revision.ts';
import { versionAt } from './version-walk.ts';

export const finishedCompactKey = Buffer.from('finishedCompactRev');
export const scheduledCompactKey = Buffer.from('scheduledCompactRev');

/**
 * A key in the bucket `local`. It holds the revision of the last finished compaction, provided that
 * every compaction since the last sweep has checked all old records. Compactions of 0.2.0 and
 * earlier could miss versions, which then outlived their keys as orphans. A sweep is a compaction
 * that only looks for such leftovers, in all old records.
 */
const sweptKey = Buffer.from('sweptRev');

/**
 * Each revision that clients write earns the compaction this many records to read or delete without
 * resting, so that it outruns the clients of a saturated member. Unused credit is kept up to
 * `creditMax`.
 */
const creditPerWrite = 4;
const creditMax = 8 * limits.compactionStepRecords;
/**
 * The pages that one commit may change. The next checkpoint (a sync of the store) writes them, and
 * WAL writes wait behind it.
 */
const pagesPerCommit = 400;
const recordsPerPage = 8;
/**
 * The capacity of the filter of replaced records, about 1 MB. More records only cost extra lookups.
 */
const filteredRecordsMax = 500_000;

export type CompactionJob = {
  readonly to: number;
  /** Whether etcd would remember the hash of this compaction. */
  readonly wantsHash: boolean;
  /**
   * Set if the revision has jumped ahead (a bump), to the revision before the jump. The bump has
   * removed old records, so hashes from earlier compactions are no longer valid.
   */
  readonly bumpedFrom?: number;
};

/** The batch size and sleep of etcd's flags. */
export type CompactionBatch = {
  readonly recordsMax: number;
  /**
   * The pause after each batch. Rests that were taken for client writes count towards it, including
   * those during the scan.
   */
  readonly sleepMs: number;
  readonly sleep: (ms: number, signal: AbortSignal | undefined) => Promise<void>;
};

type CompactionContext = {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly stepRecords: number;
  /**
   * A span is a range of revisions with the hash of its remaining records (hashed-spans.ts). These
   * are the spans of the compaction that ended at this compaction's `from`. There may be none.
   */
  readonly spans: readonly Span[];
  readonly ahead: Pick<ReadAhead, 'history' | 'records' | 'obsolete'>;
  /** Resolves when the next step may run. False means stop; a restart resumes the job. */
  readonly nextStep: (rests: boolean) => Promise<boolean>;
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

export type CompactionEnd = {
  readonly hash: number | undefined;
  /** The deleted versions whose keys the index no longer had. */
  readonly orphans: number;
  readonly spans: readonly Span[];
};

/**
 * Deletes the versions that no read at or after `to` needs: versions that were superseded at or
 * before `to`, and tombstones before `to`. It reads the history (the table of all versions, by
 * revision) up to `to`, and returns undefined if it is stopped.
 *
 * A record up to `from` is compared with the index, so whatever an earlier compaction left behind
 * is deleted now. A record after `from` marks its predecessor as obsolete, which is cheaper. That
 * requires that no record after `from` has been deleted yet. A sweep has `from` equal to `to`.
 *
 * A span that the previous compaction has compared is skipped, unless a later record replaces one
 * of the span's records. The span is then read again for its hash, but only the replaced records
 * are looked up in the index.
 *
 * The compaction alternates between finding obsolete records and deleting them in revision order.
 * So a tombstone is deleted after the versions that it hides, and every intermediate state is
 * sound. The hash matches etcd's compaction hash, because a record is hashed when the scan passes
 * it, and deleted only afterwards.
 */
export async function runCompaction(
  context: CompactionContext,
  job: CompactionJob & { readonly from: number },
): Promise<CompactionEnd | undefined> {
  const { timed } = context;
  const startedMs = timed?.clock.monotonicMs() ?? 0;
  const compaction = new Compaction(context, job);
  try {
    return await compaction.run();
  } finally {
    timed?.meter.ended(timed.clock.monotonicMs() - startedMs, compaction.deletedCount);
  }
}

const scratchHead = new IndexHead();
const scratchKey = historyKey(0, 0);
const scratchPlace = new ValueRef({ isOfScan: true });

class Compaction {
  /** Versions, counted as etcd does. */
  deletedCount = 0;
  readonly #context: CompactionContext;
  readonly #from: number;
  readonly #to: number;
  readonly #wantsHash: boolean;
  readonly #feed = new KvHasher();
  readonly #kept = new HashedSpans(this.#feed);
  readonly #obsolete = new ObsoleteRecords();
  /** Before the revision `end`, only the records in this filter can have been replaced. */
  #replaced: { readonly end: number; readonly filter: KeyFilter } | undefined;
  #seenRevision: number;
  #credit = 0;
  /** The fraction of the current step that is still unused. Several short reads share one step. */
  #stepLeft = 0;
  #orphans = 0;
  /** Records deleted since the last sleep. */
  #batched = 0;
  /** An estimate of how many pages the uncommitted deletions change, and of which page was last. */
  #pages = 0;
  #lastPage = -1;

  constructor(context: CompactionContext, job: CompactionJob & { readonly from: number }) {
    this.#context = context;
    this.#from = job.from;
    this.#to = job.to;
    this.#wantsHash = job.wantsHash;
    this.#seenRevision = context.revision();
  }

  async run(): Promise<CompactionEnd | undefined> {
    const { backend } = this.#context;
    // Commit what is pending. New writes then lie after the records to visit, and deletions before
    // them, so the scans rarely have to merge pending changes.
    await backend.drain();
    const isDone =
      (await this.#scanOld()) &&
      (await this.#scan(this.#from + 1, this.#to + 1, this.#visitNew.bind(this))) &&
      (await this.#deleteObsolete());
    if (!isDone) return undefined;
    backend.write((txn) => {
      const mark = etcdRevisionKey(this.#to, 0, false);
      txn.put('meta', finishedCompactKey, mark);
      txn.put('local', sweptKey, mark);
    });
    // A sweep keeps the tombstones at `to`, which the next compaction must find.
    const spans = this.#from < this.#to ? this.#kept.spans : [];
    return { hash: this.#wantsHash ? this.#feed.sum() : undefined, orphans: this.#orphans, spans };
  }

  #nextStep(): Promise<boolean> {
    const written = this.#context.revision() - this.#seenRevision;
    this.#seenRevision += written;
    this.#stepLeft = 1;
    this.#credit = Math.min(Math.max(this.#credit, 0) + creditPerWrite * written, creditMax);
    return this.#context.nextStep(this.#credit < this.#context.stepRecords);
  }

  /** Visits the records up to `from`. Like the other passes, it returns false if it is stopped. */
  async #scanOld(): Promise<boolean> {
    const { spans, stepRecords } = this.#context;
    const changed = await this.#findChangedSpans();
    if (changed === undefined) return false;
    let [start, records] = [0, 0];
    const scanUpTo = async (end: number): Promise<boolean> => {
      const isDone = await this.#scan(start, end, this.#visitOld.bind(this));
      this.#kept.close(end);
      return isDone;
    };
    for (const [at, span] of spans.entries()) {
      if (changed[at] === 1) {
        records += span.records;
        continue;
      }
      if (records > 0 && !(await scanUpTo((spans[at - 1] as Span).end))) return false;
      if (this.#stepLeft <= 0 && !(await this.#nextStep())) return false;
      this.#stepLeft -= 1 / (spanRecordsMin * stepRecords);
      this.#kept.add(span);
      [start, records] = [span.end, 0];
    }
    return await scanUpTo(this.#from + 1);
  }

  /**
   * Returns a 1 for each span that loses a record. If reading all spans is less work than finding
   * those spans, it returns a 1 for all of them.
   */
  async #findChangedSpans(): Promise<Uint8Array | undefined> {
    const { spans } = this.#context;
    const changed = new Uint8Array(spans.length + 1);
    const records = spans.reduce((sum, span) => sum + span.records, 0);
    if (this.#to - this.#from >= records) return changed.fill(1);
    const filter = new KeyFilter(Math.min(records, filteredRecordsMax));
    const isDone = await this.#scan(this.#from + 1, this.#to + 1, (main, _, record) => {
      const { previous } = readHistoryHeader(record, main);
      if (previous === undefined || previous.main > this.#from) return;
      changed[findSpan(spans, previous.main)] = 1;
      filter.add(hashRevision(previous.main, previous.sub));
    });
    this.#replaced = { end: spans.at(-1)?.end ?? 0, filter };
    return isDone ? changed : undefined;
  }

  /** Reads the revisions from `start` until before `end`. */
  async #scan(start: number, end: number, visit: Visit): Promise<boolean> {
    const { backend, index, ahead, stepRecords } = this.#context;
    const endKey = historyKey(end, 0);
    let next: Uint8Array | undefined = start < end ? historyKey(start, 0) : undefined;
    while (next !== undefined) {
      if (this.#stepLeft <= 0 && !(await this.#nextStep())) return false;
      const from: Uint8Array = next;
      // Only old records are compared with the index.
      const loaded =
        start <= this.#from ? ahead.records(from, endKey) : ahead.history(from, endKey);
      const stepMax = Math.min(await loaded, stepRecords);
      const step: Step = backend.read((txn) =>
        index.gathering(txn, () => takeStep(txn, from, endKey, stepMax, visit)),
      );
      next = step.next;
      this.#credit -= step.records;
      this.#stepLeft -= next === undefined ? (spanRecordsMin + step.records) / stepRecords : 1;
      this.#stepLeft -= step.bytes / limits.compactionStepBytesMax;
      if (this.#obsolete.isFull && !(await this.#deleteObsolete())) return false;
    }
    return true;
  }

  #visitOld(main: number, sub: number, record: Uint8Array, txn: ReadTxn): void {
    const tombstone = isTombstone(record);
    const keyValue = keyValueOf(record);
    const replaced = this.#replaced;
    if (replaced && main < replaced.end && !replaced.filter.mayHave(hashRevision(main, sub))) {
      this.#kept.record(main, sub, keyValue);
      return;
    }
    const key = keyOf(keyValue);
    // A record with an empty key, which only a restore writes, is not indexed and stays.
    const newest = key.length === 0 ? { main, sub } : this.#newest(txn, key);
    if (newest?.main === main && newest.sub === sub && (!tombstone || main === this.#to)) {
      if (!tombstone) this.#kept.record(main, sub, keyValue);
      return;
    }
    // The index can be older than the history only if a write to it was lost. The store's check
    // will find that.
    if (newest !== undefined && (newest.main - main || newest.sub - sub) < 0) return;
    if (newest === undefined && !tombstone) {
      // Only a sweep expects orphans. Otherwise the index is damaged, and `db surgery` needs the
      // record to repair it.
      if (this.#from < this.#to) return;
      this.#orphans += 1;
    }
    this.#obsolete.add(main, sub, tombstone);
    this.deletedCount += 1;
  }

  #newest(txn: ReadTxn, key: Uint8Array): Revision | undefined {
    if (!this.#context.index.find(txn, key, scratchPlace)) return undefined;
    return versionAt(txn, scratchPlace.view(), this.#to);
  }

  #visitNew(main: number, sub: number, record: Uint8Array): void {
    const { previous, previousIsTombstone, tombstone } = readHistoryHeader(record, main);
    if (this.#wantsHash) this.#feed.record(main, sub, tombstone, keyValueOf(record));
    // An old predecessor, or a tombstone before `to`, was marked when it was visited.
    if (previous !== undefined && previous.main > this.#from) {
      const isObsolete = previousIsTombstone && previous.main < this.#to;
      if (!isObsolete) this.#obsolete.add(previous.main, previous.sub, false);
      if (!previousIsTombstone) this.deletedCount += 1;
    }
    if (!tombstone || main >= this.#to) return;
    this.#obsolete.add(main, sub, true);
    this.deletedCount += 1;
  }

  /** Returns false if the job was stopped. */
  async #deleteObsolete(): Promise<boolean> {
    const { backend, index, batch, timed, stepRecords } = this.#context;
    const batchMax = batch?.recordsMax ?? Number.POSITIVE_INFINITY;
    const obsolete = this.#obsolete.take();
    while (this.#obsolete.size > 0) {
      if (batch !== undefined && this.#batched >= batchMax) await this.#sleep(batch);
      await this.#letPagesGo();
      if (!(await this.#nextStep())) return false;
      const length = Math.min(stepRecords, batchMax - this.#batched, this.#obsolete.size);
      const records = Array.from({ length }, () => obsolete.next().value as ObsoleteRecord);
      await this.#context.ahead.obsolete(records);
      const beganMs = timed?.clock.monotonicMs() ?? 0;
      backend.write((txn) => {
        index.gathering(txn, () => {
          for (const record of records) this.#delete(txn, record);
        });
      });
      timed?.meter.paused(timed.clock.monotonicMs() - beganMs);
      this.#batched += length;
      this.#credit -= length;
      this.#stepLeft = 0;
    }
    return true;
  }

  async #sleep(batch: CompactionBatch): Promise<void> {
    const { pace, signal } = this.#context;
    this.#batched = 0;
    const sleep = (ms: number): Promise<void> => batch.sleep(ms, signal).catch(() => {});
    await (pace?.pause(batch.sleepMs, sleep) ?? sleep(batch.sleepMs));
  }

  /** Keeps commits small, and the file too: freed pages are reused only across checkpoints. */
  async #letPagesGo(): Promise<void> {
    const { backend } = this.#context;
    if (this.#pages < pagesPerCommit) return;
    this.#pages = 0;
    await backend.drain('history');
    if (backend.growthSinceCheckpointBytes() > limits.compactionGrowthBytesMax) {
      await backend.checkpoint();
    }
  }

  #delete(txn: WriteTxn, obsolete: ObsoleteRecord): void {
    const { main, sub } = obsolete;
    writeHistoryKey(scratchKey, main, sub);
    if (obsolete.isTombstone) this.#forgetKey(txn, obsolete);
    txn.delete('history', scratchKey);
    // Estimates the record's page: records with adjacent revisions share one. The factor 1,024
    // gives each page of a large transaction a number of its own.
    const page = 1_024 * Math.floor(main / recordsPerPage) + Math.floor(sub / recordsPerPage);
    if (page !== this.#lastPage) this.#pages += 1;
    this.#lastPage = page;
  }

  /** Removes the tombstone's key from the index, unless it has been written again. */
  #forgetKey(txn: WriteTxn, { main, sub }: ObsoleteRecord): void {
    const { index } = this.#context;
    const record = txn.get('history', scratchKey);
    assert(record !== undefined, 'a tombstone is deleted once');
    const key = keyOf(keyValueOf(record));
    const indexRecord = index.get(txn, key);
    if (indexRecord === undefined) return;
    scratchHead.read(indexRecord);
    if (scratchHead.main !== main || scratchHead.sub !== sub) return;
    index.delete(txn, key);
    this.#pages += 1;
  }
}

function hashRevision(main: number, sub: number): number {
  return Math.imul(main, 0x85eb_ca6b) + sub;
}

/** `record` is borrowed: a copy of every value would cost more than the rest of the visit. */
type Visit = (main: number, sub: number, record: Uint8Array, txn: ReadTxn) => void;
/** `next`: where the following step starts; undefined after the last one. */
type Step = { records: number; bytes: number; next: Uint8Array | undefined };

function takeStep(
  txn: ReadTxn,
  from: Uint8Array,
  to: Uint8Array,
  limit: number,
  visit: Visit,
): Step {
  let [records, bytes] = [0, 0];
  for (const [key, record] of txn.range('history', from, to, { isBorrowed: true })) {
    const isFull = records === limit || bytes > limits.compactionStepBytesMax;
    if (isFull) return { records, bytes, next: new Uint8Array(key) };
    records += 1;
    bytes += record.length;
    visit(mainOf(key), subOf(key), record, txn);
  }
  return { records, bytes, next: undefined };
}

/** Reads the latest revision and those of the last scheduled and finished compactions. */
export function readRevisionMarks(txn: ReadTxn): {
  last: number;
  scheduled: number;
  finished: number;
} {
  const mark = (name: Uint8Array): number => {
    const value = txn.get('meta', name);
    return value === undefined ? -1 : parseEtcdRevisionKey(value).main;
  };
  const last = lastRevisionOf(txn);
  return { last, scheduled: mark(scheduledCompactKey), finished: mark(finishedCompactKey) };
}

/**
 * The history ends with the last revision. If that end is damaged, the index gives the revision
 * too, because it has the newest version of each key, and keeps deleted keys until a compaction.
 */
function lastRevisionOf(txn: ReadTxn): number {
  try {
    const newestOnly = { reverse: true, limit: 1, keysOnly: true };
    const [newest] = txn.range('history', historyKey(0, 0), undefined, newestOnly);
    return newest === undefined ? 0 : mainOf(newest[0]);
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
  }
  const head = new IndexHead();
  let last = 0;
  for (const [, record] of new KeyIndex(txn).range(txn, emptyBytes, undefined)) {
    head.read(record);
    last = Math.max(last, head.main);
  }
  return last;
}

/** True if a compaction since the last full sweep may have left obsolete versions behind. */
export function mayHoldOrphans(txn: ReadTxn): boolean {
  const finished = txn.get('meta', finishedCompactKey);
  const scheduled = txn.get('meta', scheduledCompactKey) ?? finished;
  const swept = txn.get('local', sweptKey);
  return scheduled !== undefined && (swept === undefined || !equalBytes(swept, scheduled));
}

/** Disables the orphan sweep for a store whose index is incomplete: it would delete live keys. */
export function skipOrphanSweep(txn: WriteTxn): void {
  const scheduled = txn.get('meta', scheduledCompactKey) ?? txn.get('meta', finishedCompactKey);
  if (scheduled !== undefined) txn.put('local', sweptKey, scheduled);
}
