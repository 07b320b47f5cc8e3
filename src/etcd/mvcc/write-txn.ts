import { assert } from '../../base/assert.ts';
import { Slab } from '../../base/slab.ts';
import type { WriteTxn } from '../backend/backend.ts';
import { attachKey, detachKey } from '../backend/lease-keys.ts';
import { ValuePlace } from '../backend/value-place.ts';
import { type Change, Deletion } from './change.ts';
import { historyHeaderBytesMax, writeHistoryHeader } from './history-record.ts';
import {
  decodeLiveKey,
  IndexHead,
  IndexUpdate,
  isTombstoneRecord,
  type LiveKey,
} from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyValueOverheadBytesMax, writeKeyOnly, writeKeyValue } from './key-value.ts';
import { readKeyValue } from './live-version.ts';
import type { AnswerRoom, RangeQuery } from './read-point.ts';
import { keyRange } from './read-point.ts';
import { type RangeResult, readRange } from './read-view.ts';
import { historyKeyBytes, type Revision, writeHistoryKey } from './revision.ts';

/** The store's revisions, read at the start of each request. */
type Revisions = { readonly currentRevision: number; readonly compactRevision: number };

const noChanges: readonly Change[] = [];
const records = new Slab();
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
    const { tombstone: wasTombstone, main: oldMain, sub: oldSub, lease: oldLease } = index;
    const isLive = index.exists && !wasTombstone;
    const createRevision = isLive ? index.createRevision : main;
    const version = index.version + 1;
    index.addVersion(main, sub, this.#compactRevision);
    index.tombstone = false;
    index.createRevision = createRevision;
    index.version = version;
    index.lease = lease;
    const begin = records.reserve(
      historyHeaderBytesMax + keyValueOverheadBytesMax + key.length + value.length,
    );
    const { jumpMain, jumpSub } = index;
    const record = records.bytes;
    const start = writeHistoryHeader(
      record,
      begin,
      main,
      false,
      oldMain,
      oldSub,
      wasTombstone,
      jumpMain,
      jumpSub,
    );
    const end = writeKeyValue(record, start, key, createRevision, main, version, value, lease);
    writeHistoryKey(scratchKey, main, sub);
    this.txn.append('history', scratchKey, records.take(begin, end));
    this.#index.put(this.txn, key, index.encode(), wasTombstone);
    if (oldLease !== lease) {
      if (oldLease !== 0n) detachKey(this.txn, oldLease, key);
      if (lease !== 0n) attachKey(this.txn, lease, key);
    }
    const change: Change = {
      type: 0,
      main,
      sub,
      key,
      keyValue: records.take(start, end),
      isCreate: !isLive,
      previous: isLive ? { main: oldMain, sub: oldSub } : undefined,
    };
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
        : this.#index.range(this.txn, range.from, range.to);
    for (const [found, bytes] of entries) {
      if (bytes === undefined || isTombstoneRecord(bytes)) continue;
      scratchHead.read(bytes);
      deletions.push(new Deletion(main, firstSub + deletions.length, found, scratchHead));
    }
    for (const deletion of deletions) this.#delete(deletion);
    return deletions;
  }

  #delete(deletion: Deletion): void {
    const { main, sub, key } = deletion;
    const index = scratchUpdate;
    assert(this.#index.find(this.txn, key, scratchPlace), 'a key to delete is in the index');
    index.read(scratchPlace.bytes, scratchPlace.start);
    const { main: oldMain, sub: oldSub, lease } = index;
    index.addVersion(main, sub, this.#compactRevision);
    index.tombstone = true;
    index.createRevision = 0;
    index.version = 0;
    index.lease = 0n;
    const begin = records.reserve(historyHeaderBytesMax + keyValueOverheadBytesMax + key.length);
    const { jumpMain, jumpSub } = index;
    const record = records.bytes;
    const start = writeHistoryHeader(
      record,
      begin,
      main,
      true,
      oldMain,
      oldSub,
      false,
      jumpMain,
      jumpSub,
    );
    const end = writeKeyOnly(record, start, key);
    writeHistoryKey(scratchKey, main, sub);
    this.txn.append('history', scratchKey, records.take(begin, end));
    this.#index.put(this.txn, key, index.encode(), false);
    if (lease !== 0n) detachKey(this.txn, lease, key);
    this.#add(deletion);
  }

  #add(change: Change): void {
    if (this.#changes === undefined) this.#changes = [change];
    else this.#changes.push(change);
  }
}
