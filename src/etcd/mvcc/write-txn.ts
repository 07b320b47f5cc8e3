import { ScratchBuffer } from '../../base/scratch-buffer.ts';
import type { WriteTxn } from '../backend/backend.ts';
import { attachKey, detachKey } from '../backend/lease-keys.ts';
import { ValuePlace } from '../backend/value-place.ts';
import { type Change, Deletion, Put } from './change.ts';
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
import { readKeyValue } from './live-version.ts';
import type { AnswerRoom, RangeQuery } from './read-point.ts';
import { keyRange } from './read-point.ts';
import { type RangeResult, readRange } from './read-view.ts';
import { historyKeyBytes, type Revision, writeHistoryKey } from './revision.ts';

/** The store's revisions, read at the start of each request. */
type Revisions = { readonly currentRevision: number; readonly compactRevision: number };

const noChanges: readonly Change[] = [];
const scratchRecord = new ScratchBuffer();
const scratchUpdate = new IndexUpdate();
const scratchHead = new IndexHead();
const scratchPlace = new ValuePlace();
const scratchKey = Buffer.alloc(historyKeyBytes);

/**
 * Applies the changes of one request at a time. They share one main revision, the current one plus
 * one, and get sub revisions in execution order. Later operations see earlier ones. A request that
 * changes nothing uses no revision. Callers must validate requests first.
 */
export class MvccWriteTxn {
  readonly txn: WriteTxn;
  /** Operation counts for metrics. etcd counts a transaction when there is more than one. */
  readonly asked = { ranges: 0, puts: 0, deletes: 0, putBytes: 0 };
  readonly #index: KeyIndex;
  readonly #revisions: Revisions;
  #changes: Change[] | undefined;
  #before = 0;
  #compactRevision = 0;

  constructor(txn: WriteTxn, index: KeyIndex, revisions: Revisions) {
    this.txn = txn;
    this.#index = index;
    this.#revisions = revisions;
    this.next();
  }

  /** Starts the next request. */
  next(): void {
    this.#before = this.#revisions.currentRevision;
    this.#compactRevision = this.#revisions.compactRevision;
    this.#changes = undefined;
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

  /** The store's revision, including this request's changes. */
  get revision(): number {
    return this.#changes === undefined ? this.#before : this.#before + 1;
  }

  /** Throws StatusError if the response would exceed `bytesMax` or `room`. */
  range(query: RangeQuery, bytesMax: number, room?: AnswerRoom): RangeResult {
    this.asked.ranges += 1;
    return readRange(
      {
        txn: this.txn,
        index: this.#index,
        currentRevision: this.revision,
        compactRevision: this.#compactRevision,
        room,
      },
      query,
      bytesMax,
    );
  }

  /** Returns the index record of a live key. */
  live(key: Uint8Array): LiveKey | undefined {
    if (!this.#index.find(this.txn, key, scratchPlace)) return undefined;
    const { bytes, start } = scratchPlace;
    return isTombstoneRecord(bytes, start) ? undefined : decodeLiveKey(bytes, start);
  }

  /** The live keys of a range, in byte order. Iterate before the next change. */
  liveRange(key: Uint8Array, rangeEnd: Uint8Array): Iterable<LiveKey> {
    if (rangeEnd.length > 0) return this.#scanLive(key, rangeEnd);
    const live = this.live(key);
    return live === undefined ? [] : [live];
  }

  *#scanLive(key: Uint8Array, rangeEnd: Uint8Array): Iterable<LiveKey> {
    const range = keyRange(key, rangeEnd);
    if (range === undefined) return;
    for (const [, bytes] of this.#index.range(this.txn, range.from, range.to)) {
      if (!isTombstoneRecord(bytes)) yield decodeLiveKey(bytes);
    }
  }

  keyValue(version: Revision): Uint8Array {
    return readKeyValue(this.txn, version.main, version.sub);
  }

  /** `lease` 0n detaches. Returns the change; its `previous` tells what was replaced. */
  put(key: Uint8Array, value: Uint8Array, lease: bigint): Change {
    this.asked.puts += 1;
    this.asked.putBytes += key.length + value.length;
    const main = this.#before + 1;
    const sub = this.#changes?.length ?? 0;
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
    this.#storeVersion(key, change.writeKeyValue(scratchRecord.bytes, start), wasTombstone);
    if (oldLease !== lease) {
      if (oldLease !== 0n) detachKey(this.txn, oldLease, key);
      if (lease !== 0n) attachKey(this.txn, lease, key);
    }
    this.#add(change);
    return change;
  }

  /** Deletes the live keys of a range in byte order; returns their changes. */
  deleteRange(key: Uint8Array, rangeEnd: Uint8Array): readonly Change[] {
    this.asked.deletes += 1;
    const range = keyRange(key, rangeEnd);
    if (range === undefined) return [];
    const main = this.#before + 1;
    const firstSub = this.changes.length;
    // Collect first, because a write invalidates the iterator.
    const deletions: Deletion[] = [];
    const entries =
      rangeEnd.length === 0
        ? [[key, this.#index.get(this.txn, key)] as const]
        : this.#index.range(this.txn, range.from, range.to, { isBorrowed: true });
    for (const [found, bytes] of entries) {
      if (bytes === undefined || isTombstoneRecord(bytes)) continue;
      scratchHead.read(bytes);
      deletions.push(new Deletion(main, firstSub + deletions.length, found, scratchHead, bytes));
    }
    for (const deletion of deletions) this.#delete(deletion);
    return deletions;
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
    this.#storeVersion(key, writeKeyOnly(scratchRecord.bytes, start, key), false);
    if (lease !== 0n) detachKey(this.txn, lease, key);
    this.#add(deletion);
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

  /** Writes `scratchRecord` up to `end` to the history, and `scratchUpdate` to the index. */
  #storeVersion(key: Uint8Array, end: number, wasTombstone: boolean): void {
    writeHistoryKey(scratchKey, scratchUpdate.main, scratchUpdate.sub);
    this.txn.append('history', scratchKey, scratchRecord.upTo(end));
    this.#index.put(this.txn, key, scratchUpdate.encode(), wasTombstone);
  }

  #add(change: Change): void {
    if (this.#changes === undefined) this.#changes = [change];
    else this.#changes.push(change);
  }
}
