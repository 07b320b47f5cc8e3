import { ScratchBuffer } from '../../../base/buffers/scratch-buffer.ts';
import type { Steps } from '../../../base/steps.ts';
import { Budget } from '../../../base/steps.ts';
import type { ResponseMemoryGuard } from '../../scheduling/memory-account.ts';
import type { WriteTxn } from '../../storage/backend/backend.ts';
import { attachKey, detachKey } from '../../storage/backend/lease-keys.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { type Change, Deletion, growthOf, Put } from './change.ts';
import { historyHeaderBytesMax, writeHistoryHeader } from './history-record.ts';
import {
  decodeLiveKey,
  IndexHead,
  IndexUpdate,
  isTombstoneRecord,
  type LiveKey,
} from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyValueOverheadBytesMax, writeKeyOnly } from './key-value.ts';
import type { Write } from './key-visit-estimator.ts';
import { KeyVisitEstimator } from './key-visit-estimator.ts';
import { readKeyValue } from './live-version.ts';
import type { PrefixUsage } from './prefix-usage.ts';
import type { KeyRange, RangeQuery } from './read-point.ts';
import { type RangeResult, readRange } from './read-view.ts';
import { historyKeyBytes, type Revision, writeHistoryKey } from './revision.ts';
import { walk } from './walk.ts';

type Store = {
  /** `currentRevision` and `compactRevision` are read at the start of each request. */
  readonly currentRevision: number;
  readonly compactRevision: number;
  readonly usage?: PrefixUsage | undefined;
};

const noChanges: readonly Change[] = [];
const scratchRecord = new ScratchBuffer();
const scratchUpdate = new IndexUpdate();
const scratchHead = new IndexHead();
const scratchPlace = new ValueRef();
const scratchKey = Buffer.alloc(historyKeyBytes);

/**
 * Applies the changes of one request at a time. They share one main revision, the current one plus
 * one, and get sub revisions in execution order. Later operations see earlier ones. A request that
 * changes nothing uses no revision. Callers must validate requests first.
 */
export class MvccWriteTxn {
  /**
   * A long request is applied in slices, over several turns of the event loop. Each slice sets its
   * own transaction, and renews the budget.
   */
  txn: WriteTxn;
  readonly budget = new Budget();
  /** Operation counts for metrics. etcd counts a transaction when there is more than one. */
  readonly asked = { ranges: 0, puts: 0, deletes: 0, putBytes: 0 };
  readonly #index: KeyIndex;
  readonly #store: Store;
  #changes: Change[] | undefined;
  /** The number of changes that `spill` has removed, and their effect on the number of keys. */
  #spilled = 0;
  #spilledGrowth = 0;
  #before = 0;
  #compactRevision = 0;

  constructor(txn: WriteTxn, index: KeyIndex, store: Store) {
    this.txn = txn;
    this.#index = index;
    this.#store = store;
    this.next();
  }

  /** Starts the next request. */
  next(): void {
    this.#before = this.#store.currentRevision;
    this.#compactRevision = this.#store.compactRevision;
    this.#changes = undefined;
    this.#spilled = 0;
    this.#spilledGrowth = 0;
    const { asked } = this;
    asked.ranges = 0;
    asked.puts = 0;
    asked.deletes = 0;
    asked.putBytes = 0;
  }

  /** The current request's changes. The array is not reused, so callers may keep it. */
  get changes(): readonly Change[] {
    return this.#changes ?? noChanges;
  }

  /**
   * Removes and returns the changes so far, so that a long request need not keep them all in
   * memory.
   */
  spill(): readonly Change[] {
    const { changes } = this;
    this.#spilled += changes.length;
    this.#spilledGrowth += growthOf(changes);
    if (changes.length > 0) this.#changes = [];
    return changes;
  }

  get hasSpilled(): boolean {
    return this.#spilled > 0;
  }

  get hasChanged(): boolean {
    return this.#changes !== undefined;
  }

  /** Keys created minus keys deleted. */
  get growth(): number {
    return this.#spilledGrowth + growthOf(this.changes);
  }

  estimateKeyVisits(request: Write, keysMax: number, isAnswered: boolean): number {
    return new KeyVisitEstimator(this.txn, this.#index, keysMax, isAnswered).of(request);
  }

  /** The store's revision, including this request's changes. */
  get revision(): number {
    return this.#changes === undefined ? this.#before : this.#before + 1;
  }

  /** Throws StatusError if the response would exceed `bytesMax` or `memoryGuard`. */
  *range(
    query: RangeQuery,
    bytesMax: number,
    memoryGuard?: ResponseMemoryGuard,
  ): Steps<RangeResult> {
    const point = {
      txn: this.txn,
      budget: this.budget,
      index: this.#index,
      currentRevision: this.revision,
      compactRevision: this.#compactRevision,
      lists: undefined,
      memoryGuard,
    };
    const read = readRange(point, query, bytesMax);
    for (; ; yield) {
      point.txn = this.txn;
      const step = read.next();
      if (step.done === true) return step.value;
    }
  }

  /** Returns the index record of a live key. */
  live(key: Uint8Array): LiveKey | undefined {
    if (!this.#index.find(this.txn, key, scratchPlace)) return undefined;
    const { bytes, start } = scratchPlace;
    return isTombstoneRecord(bytes, start) ? undefined : decodeLiveKey(bytes, start);
  }

  /** Whether `holds` is true for each live key of the range. */
  everyLive({ from, to }: KeyRange, holds: (live: LiveKey) => boolean): Steps<boolean> {
    const records = (start: Uint8Array) =>
      this.#index.range(this.txn, start, to, { isBorrowed: true });
    return walk(
      this.budget,
      from,
      records,
      (_key, bytes) => isTombstoneRecord(bytes) || holds(decodeLiveKey(bytes)),
    );
  }

  keyValue(version: Revision): Uint8Array {
    const keyValue = readKeyValue(this.txn, version.main, version.sub);
    this.budget.spend(0, keyValue.length);
    return keyValue;
  }

  /** `lease` 0n detaches. Returns the change; its `previous` tells what was replaced. */
  put(key: Uint8Array, value: Uint8Array, lease: bigint): Change {
    this.asked.puts += 1;
    this.asked.putBytes += key.length + value.length;
    const main = this.#before + 1;
    const sub = this.#spilled + (this.#changes?.length ?? 0);
    const index = scratchUpdate;
    const isFound = this.#index.find(this.txn, key, scratchPlace);
    index.read(isFound ? scratchPlace.bytes : undefined, scratchPlace.start);
    const { tombstone: wasTombstone, lease: oldLease } = index;
    const isLive = index.exists && !wasTombstone;
    const previous = isLive ? { main: index.main, sub: index.sub } : undefined;
    const start = this.#beginVersion(main, sub, false, key.length + value.length);
    if (!isLive) index.createRevision = main;
    index.version += 1;
    index.lease = lease;
    const change = new Put(key, value, index, previous);
    const end = change.writeKeyValue(scratchRecord.bytes, start);
    this.#storeVersion(key, end, wasTombstone);
    if (oldLease !== lease) {
      if (oldLease !== 0n) detachKey(this.txn, oldLease, key);
      if (lease !== 0n) attachKey(this.txn, lease, key);
    }
    this.#add(change, end - start, lease);
    return change;
  }

  /** Returns the change, if the key was live. */
  deleteKey(key: Uint8Array): readonly Change[] {
    const record = this.#index.get(this.txn, key);
    this.budget.spend(1, key.length);
    if (record === undefined || isTombstoneRecord(record)) return noChanges;
    const deletion = this.#deletionOf(key, record, 0);
    this.#delete(deletion);
    return [deletion];
  }

  /** Deletes live keys in byte order while the budget lasts. `rest` is what remains to visit. */
  deleteSome({ from, to }: KeyRange): { deleted: readonly Change[]; rest: KeyRange | undefined } {
    // Collect first, because a write invalidates the iterator.
    const deleted: Deletion[] = [];
    let rest: KeyRange | undefined;
    for (const [key, record] of this.#index.range(this.txn, from, to, { isBorrowed: true })) {
      if (this.budget.isSpent) {
        rest = { from: new Uint8Array(key), to };
        break;
      }
      this.budget.spend(1, key.length);
      if (!isTombstoneRecord(record)) deleted.push(this.#deletionOf(key, record, deleted.length));
    }
    for (const deletion of deleted) this.#delete(deletion);
    return { deleted, rest };
  }

  /**
   * `ahead` is the number of deletions that are collected, but not yet applied, before this one.
   */
  #deletionOf(key: Uint8Array, record: Uint8Array, ahead: number): Deletion {
    scratchHead.read(record);
    const sub = this.#spilled + this.changes.length + ahead;
    return new Deletion(this.#before + 1, sub, key, scratchHead, record);
  }

  #delete(deletion: Deletion): void {
    const { main, sub, key } = deletion;
    const index = scratchUpdate;
    deletion.readRecord(index);
    const { lease } = index;
    const start = this.#beginVersion(main, sub, true, key.length);
    index.createRevision = 0;
    index.version = 0;
    index.lease = 0n;
    const end = writeKeyOnly(scratchRecord.bytes, start, key);
    this.#storeVersion(key, end, false);
    if (lease !== 0n) detachKey(this.txn, lease, key);
    this.#add(deletion, end - start, lease);
  }

  /** Adds a version to `scratchUpdate`, and returns where its KeyValue goes in `scratchRecord`. */
  #beginVersion(main: number, sub: number, tombstone: boolean, payloadBytes: number): number {
    const index = scratchUpdate;
    const { main: oldMain, sub: oldSub, tombstone: wasTombstone } = index;
    index.addVersion(main, sub, this.#compactRevision);
    index.tombstone = tombstone;
    scratchRecord.reserve(historyHeaderBytesMax + keyValueOverheadBytesMax + payloadBytes);
    return writeHistoryHeader(
      scratchRecord.bytes,
      0,
      main,
      tombstone,
      oldMain,
      oldSub,
      wasTombstone,
      index.jumpMain,
      index.jumpSub,
    );
  }

  /**
   * Writes `scratchRecord` up to `end` to the history (the table of all versions, by revision), and
   * `scratchUpdate` to the index.
   */
  #storeVersion(key: Uint8Array, end: number, wasTombstone: boolean): void {
    writeHistoryKey(scratchKey, scratchUpdate.main, scratchUpdate.sub);
    this.txn.append('history', scratchKey, scratchRecord.upTo(end));
    this.#index.put(this.txn, key, scratchUpdate.encode(), wasTombstone, scratchUpdate.checksum);
  }

  #add(change: Change, storedBytes: number, lease: bigint): void {
    this.#store.usage?.changed(this.txn, change, storedBytes, lease);
    if (this.#changes === undefined) this.#changes = [change];
    else this.#changes.push(change);
  }
}
