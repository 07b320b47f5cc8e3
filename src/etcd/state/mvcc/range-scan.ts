import { compareBytes, isBefore } from '../../../base/bytes.ts';
import type { Budget } from '../../../base/steps.ts';
import { responseTooLarge } from '../../../proto/errors.ts';
import type { Entry, ReadTxn } from '../../storage/backend/backend.ts';
import { type EntryWriter, RunBuilder } from './entry-run.ts';
import { copyKey, type EntryForm, ListBlock, span } from './list-block.ts';
import { refresh, runOf } from './list-refresh.ts';
import { addLiveEntry, newestRevision } from './live-version.ts';
import { type BufferSource, PooledEntryWriter } from './pooled-entry-writer.ts';
import type { KeyRange, ReadPoint, StopThreshold } from './read-point.ts';

/**
 * A run is one buffer with the encoded entries of adjacent keys. This is its size for uncached
 * reads, where the size matters little.
 */
const runBytesDefault = 32 * 1024;
/**
 * The size of a typical key with its index record. Counting it makes a range of deleted keys worth
 * caching too.
 */
const indexEntryBytes = 64;
/**
 * Only the event loop can fill the cache. So bytes that a thread reads count as cache misses only
 * with this fraction, and cause evictions more slowly.
 */
const partMissedShare = 1 / 8;

export type ScanQuery = {
  readonly range: KeyRange;
  /** Must lie between the compacted and the current revision. */
  readonly revision: number;
  readonly form: EntryForm;
  /** The most entries to return. */
  readonly entriesMax: number;
  /** The scan fails once it has collected more than this. */
  readonly bytesMax: number;
  readonly enough?: StopThreshold | undefined;
};

/** One slice of a gap between cached blocks, which another scan has read, usually on a thread. */
export type ScanPart = Pick<RangeScan, 'chunks' | 'length' | 'sizeBytes' | 'next'> & {
  readonly missedBytes: number;
};

/**
 * Reads the keys of a Range request in key order, one slice (a few milliseconds of work) at a time.
 * Cached blocks go into the response as views; the gaps between them are read from the store, and
 * cached while the cache has room.
 */
export class RangeScan {
  /** Encoded entries (entry-run.ts), back to back. */
  readonly chunks: Uint8Array[] = [];
  /** The number of entries in `chunks`. */
  length = 0;
  sizeBytes = 0;
  readonly #point: ReadPoint;
  readonly #query: ScanQuery;
  /** The key to resume at; undefined at the end. */
  #at: Uint8Array | undefined;
  #keysRead = 0;
  #hasUsedCache = false;
  readonly #uncached: PooledEntryWriter;
  /**
   * The rest of the gap in which the last slice ended, if that gap was read without being cached.
   */
  #gap: KeyRange | undefined;

  constructor(point: ReadPoint, query: ScanQuery, pool?: BufferSource) {
    this.#uncached = new PooledEntryWriter(this.chunks, pool);
    this.#point = point;
    const { from, to } = query.range;
    this.#query = { ...query, range: { from, to: to && copyKey(to) } };
    this.#at = copyKey(query.range.from);
  }

  /** The key to resume at; undefined at the end. */
  get next(): Uint8Array | undefined {
    return this.#at;
  }

  /**
   * True at the end of the range, once `entriesMax` entries are read, or once the query's `enough`
   * is reached.
   */
  get isComplete(): boolean {
    const { entriesMax, enough } = this.#query;
    if (this.#at === undefined || this.length === entriesMax) return true;
    return enough !== undefined && this.length >= enough.entries && this.sizeBytes >= enough.bytes;
  }

  /**
   * The next part of the list, if it can be read without the cache. Any thread can read a slice of
   * it with `readPart`.
   */
  get gap(): ScanQuery | undefined {
    const range = this.#gap;
    if (range === undefined || this.isComplete) return undefined;
    if ((this.#point.lists?.cache.roomBytes ?? 0) > 0) return undefined;
    const entriesMax = this.#query.entriesMax - this.length;
    return { ...this.#query, range, entriesMax, bytesMax: Number.POSITIVE_INFINITY };
  }

  /** Reads one slice without the cache. A scan that is used this way reads no second slice. */
  readPart(): ScanPart {
    const missedBytes = this.#passGap(this.#point, this.#query.range, this.#point.budget);
    this.#uncached.finish();
    const { chunks, length, sizeBytes, next } = this;
    return { chunks, length, sizeBytes, next, missedBytes };
  }

  /**
   * Adds a part of `gap` that was read elsewhere, instead of reading a slice. Throws if the
   * response is too large.
   */
  addPart({ chunks, length, sizeBytes, next, missedBytes }: ScanPart): void {
    const { to } = this.#gap as KeyRange;
    this.#collected(sizeBytes);
    this.chunks.push(...chunks);
    this.length += length;
    this.#gap = next && { from: next, to };
    this.#goTo(next ?? to);
    this.#point.lists?.cache.missed(missedBytes * partMissedShare);
    this.#point.lists?.cache.makeRoom();
  }

  /** Reads one slice and returns true if it was the last. Throws if the response is too large. */
  read(): boolean {
    const point = this.#point;
    const { budget } = point;
    const { range, revision, form } = this.#query;
    const cache = point.lists?.cache;
    const gaps: ListBlock[][] = [];
    this.#gap = undefined;
    while (this.#at !== undefined && !this.isComplete && !budget.isSpent) {
      const block = cache?.next(this.#at, revision, form);
      if (block !== undefined && compareBytes(block.from, this.#at) <= 0) {
        this.#use(point, block, budget);
      } else {
        const to = block !== undefined && isBefore(block.from, range.to) ? block.from : range.to;
        const gap = { from: this.#at, to };
        if (cache !== undefined && (cache.roomBytes <= 0 || this.#isColdPage))
          cache.missed(this.#passGap(point, gap, budget));
        else gaps.push(this.#readGap(point, gap, budget));
      }
    }
    for (const blocks of gaps) this.#keep(point, blocks);
    cache?.makeRoom();
    if (this.isComplete) this.#uncached.finish();
    return this.isComplete;
  }

  /**
   * A page of a paginated list is not cached while the store must be read from the disk. Its blocks
   * could evict the cached count of the list's remainder, and the next page would then read that
   * part of the index again.
   */
  get #isColdPage(): boolean {
    return (
      this.#point.cold?.isPrefetched === true && this.#query.entriesMax < Number.MAX_SAFE_INTEGER
    );
  }

  #use(point: ReadPoint, block: ListBlock, budget: Budget): void {
    const { range, revision, form, entriesMax } = this.#query;
    const at = this.#at as Uint8Array;
    block.usedBy = point.lists?.reader ?? 0;
    const changes = block.changed.length;
    if (changes > 0) refresh(point, block, revision);
    if (block[form] === undefined) budget.keys -= block.count / 4;
    const run = runOf(point, block, form);
    if (changes > 0) {
      budget.keys -= changes;
      budget.bytes -= run.bytes.length;
    }
    const [first, last] = span(run, block, at, range.to);
    const end = Math.min(last, first + entriesMax - this.length);
    if (end > first) {
      const chunk = run.slice(first, end);
      this.#collected(chunk.length);
      this.chunks.push(chunk);
      this.length += end - first;
    }
    if (end < last) this.#at = run.keyAt(end);
    else this.#goTo(block.to);
    this.#hasUsedCache = true;
  }

  /** Reads keys for this response alone, and returns how many bytes that took from the store. */
  #passGap({ txn, index }: ReadPoint, gap: KeyRange, budget: Budget): number {
    const [keys, bytes] = [this.#keysRead, this.sizeBytes];
    this.#goTo(gap.to);
    for (const entry of index.range(txn, gap.from, gap.to, { isBorrowed: true })) {
      if (budget.isSpent || this.length === this.#query.entriesMax) {
        this.#at = copyKey(entry[0]);
        this.#gap = { from: this.#at, to: gap.to };
        break;
      }
      this.#add(this.#uncached, txn, entry, budget);
    }
    this.#uncached.cut();
    return this.sizeBytes - bytes + (this.#keysRead - keys) * indexEntryBytes;
  }

  #readGap(point: ReadPoint, gap: KeyRange, budget: Budget): ListBlock[] {
    const { entriesMax } = this.#query;
    const { txn, index } = point;
    const runBytes = point.lists?.cache.bounds.blockBytes ?? runBytesDefault;
    const blocks: ListBlock[] = [];
    // Compacted tombstones are invisible, so a block is exact only from the compacted revision on.
    const goneBy = Math.max(0, point.compactRevision);
    let from = gap.from;
    let newest = goneBy;
    scratchBuilder.reset();
    for (const entry of index.range(txn, gap.from, gap.to, { isBorrowed: true })) {
      const key = entry[0];
      if (budget.isSpent || this.length === entriesMax) {
        this.#at = copyKey(key);
        blocks.push(this.#takeBlock(from, this.#at, newest));
        return blocks;
      }
      if (scratchBuilder.sizeBytes >= runBytes) {
        const to = copyKey(key);
        blocks.push(this.#takeBlock(from, to, newest));
        from = to;
        newest = goneBy;
      }
      newest = Math.max(newest, newestRevision(entry[1]));
      this.#add(scratchBuilder, txn, entry, budget);
    }
    blocks.push(this.#takeBlock(from, gap.to, newest));
    this.#goTo(gap.to);
    return blocks;
  }

  #takeBlock(from: Uint8Array, to: Uint8Array | undefined, unchangedSince: number): ListBlock {
    const run = scratchBuilder.take();
    const block = new ListBlock(from, to, run.length, unchangedSince);
    block[this.#query.form] = run;
    if (run.length > 0) this.chunks.push(run.bytes);
    return block;
  }

  #add(out: EntryWriter, txn: ReadTxn, indexed: Entry, budget: Budget): void {
    const { revision, form } = this.#query;
    budget.keys--;
    this.#keysRead++;
    if (!addLiveEntry(out, txn, indexed[0], indexed[1], revision, form)) return;
    budget.bytes -= out.addedBytes;
    this.#collected(out.addedBytes);
    this.length++;
  }

  #collected(bytes: number): void {
    this.sizeBytes += bytes;
    const { bytesMax } = this.#query;
    if (this.sizeBytes > bytesMax) throw responseTooLarge(this.sizeBytes, bytesMax);
    this.#point.memoryGuard?.(this.sizeBytes, bytes);
  }

  #goTo(key: Uint8Array | undefined): void {
    this.#at = key !== undefined && isBefore(key, this.#query.range.to) ? key : undefined;
  }

  /** Caches the blocks until the cache is full, unless the list is short. */
  #keep({ lists }: ReadPoint, blocks: readonly ListBlock[]): void {
    if (lists === undefined) return;
    const { cache, fill, reader } = lists;
    const isWorthwhile = this.#keysRead >= cache.bounds.keysMin || this.#hasUsedCache;
    if (!isWorthwhile) return;
    const { revision } = this.#query;
    let group: ListBlock[] = [];
    let isGroupCurrent = true;
    const put = (): void => {
      if (isGroupCurrent) cache.putCurrent(group, fill);
      else cache.putPast(group, revision);
      group = [];
    };
    let { roomBytes } = cache;
    for (const block of blocks) {
      if (roomBytes <= 0) break;
      roomBytes -= block.sizeBytes;
      // A block that is unchanged since the requested revision is also current.
      const isCurrent = block.unchangedSince <= revision;
      if (isCurrent !== isGroupCurrent) put();
      isGroupCurrent = isCurrent;
      if (!isCurrent) block.unchangedSince = block.sameKeysSince = revision;
      block.usedBy = reader;
      group.push(block);
    }
    put();
  }
}

const scratchBuilder = new RunBuilder();
