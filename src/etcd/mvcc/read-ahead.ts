import { emptyBytes, isBefore } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { StepSize } from '../../base/step-size.ts';
import type { Backend, Entry } from '../backend/backend.ts';
import { attachedKeys, leaseIdBytes } from '../backend/lease-keys.ts';
import { limits } from '../config/limits.ts';
import { keyValueOf, readHistoryHeader } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyOf } from './key-value.ts';
import { shortKeyBytesMax } from './long-keys.ts';
import type { RangeQuery } from './read-point.ts';
import { type KeyRange, keyRange } from './read-point.ts';
import { formOf } from './read-view.ts';
import { historyKey, mainOf, type Revision, subOf } from './revision.ts';

export type ReadAheadOptions = {
  readonly waitsForDisk?: () => boolean;
  readonly clock?: Clock;
  readonly yieldToLoop: () => Promise<void>;
};

/** A client's range request, or its unread remainder. */
type Asked = Pick<RangeQuery, 'key' | 'rangeEnd'> & Partial<RangeQuery>;

/** A pending prefetch of one key. */
type Waiter = { readonly key: Uint8Array; readonly loaded: () => void };

const scratchHead = new IndexHead();
/** A step faster than this was served from memory. */
const quickMs = 2;
/** At the smallest prefetch a compaction would fall behind the writes, however fast the disk. */
const scanSteps = { min: limits.slowReadKeysMax, max: 512, quickMs: 40 };

/**
 * Prefetches data from disk while the event loop does other work. It is only a hint: if the data
 * changes or is evicted first, the read simply blocks on the disk.
 */
export class ReadAhead {
  readonly #backend: Backend;
  readonly #index: KeyIndex;
  readonly #options: ReadAheadOptions;
  readonly #waiters: Waiter[] = [];
  #wantsPrevious = false;
  #isLoading = false;
  /** In the part of the history that was prefetched last. */
  #changesPerRevision = 1;
  readonly #scanRecords = new StepSize(scanSteps);

  constructor(backend: Backend, index: KeyIndex, options: ReadAheadOptions) {
    this.#backend = backend;
    this.#index = index;
    this.#options = options;
  }

  /** Whether the store is disk-bound. Otherwise prefetching only costs time. */
  get isWorth(): boolean {
    return this.#options.waitsForDisk?.() ?? false;
  }

  /** Prefetches one key and its value. Callers are served in order, in small batches. */
  key(key: Uint8Array): Promise<void> {
    return new Promise((loaded) => {
      this.#waiters.push({ key, loaded });
      if (!this.#isLoading) void this.#loadWaiters();
    });
  }

  /**
   * Prefetches a range's first keys and values, and the index pages needed to count the rest.
   * Returns how many keys can then be read, and how long it took.
   */
  async query(
    query: Asked,
    reader?: { readonly hasLeft: boolean },
    keysMax: number = limits.slowReadKeysMax,
  ): Promise<{ readonly keys: number; readonly ms: number }> {
    const { key, rangeEnd, limit = 0, revision = 0, countOnly = false } = query;
    const startMs = this.#nowMs();
    const range = keyRange(key, rangeEnd);
    let keys = 0;
    if (range !== undefined && !countOnly) {
      // An earlier version of a key is found through the history, even without its value.
      const needsHistory = formOf(query) === 'full' || revision > 0;
      keys = await this.#range(range, keysMax, needsHistory).catch(() => 0);
    }
    if (range !== undefined && rangeEnd.length > 0 && (countOnly || limit > 0))
      await hint(this.#walk(range, () => reader?.hasLeft !== true));
    return { keys: Math.max(keys, limits.slowReadKeysMax), ms: this.#nowMs() - startMs };
  }

  /** Prefetches keys, the keys of leases, the values of `valued`, and the start of each range. */
  all(
    keys: readonly Uint8Array[],
    valued: readonly Uint8Array[],
    ranges: readonly KeyRange[],
    leases: readonly bigint[],
  ): Promise<void> {
    return hint(this.#all(keys, valued, ranges, leases));
  }

  /** Prefetches history records starting at `from`. Returns how many can then be read. */
  async history(from: Uint8Array, countMax = Number.POSITIVE_INFINITY): Promise<number> {
    if (!this.isWorth) return Number.POSITIVE_INFINITY;
    const startMs = this.#nowMs();
    const limit = Math.min(this.#scanRecords.count, countMax);
    const count = await this.#loadHistory(from, limit).catch(() => 0);
    this.#scanRecords.took(count, this.#nowMs() - startMs);
    return count || limits.slowReadKeysMax;
  }

  /** `history`, with the index records of the keys. */
  async records(from: Uint8Array): Promise<number> {
    const count = await this.history(from);
    const load = async (): Promise<void> => await this.indexOf(this.#read(from, count));
    if (Number.isFinite(count)) await hint(load());
    return count;
  }

  /** Prefetches the index records for the keys of these history records. */
  async indexOf(records: readonly Entry[]): Promise<void> {
    if (records.length === 0 || !this.isWorth) return;
    await hint(this.#loadIndex(records.map(([, record]) => keyOf(keyValueOf(record)))));
  }

  /** Prefetches these history records, and the index records of their keys. */
  async keysOf(revisions: readonly Revision[]): Promise<void> {
    if (revisions.length === 0 || !this.isWorth) return;
    const load = async (): Promise<void> => {
      const keys = revisions.map(({ main, sub }) => historyKey(main, sub));
      await this.#backend.load('history', keys);
      const records = this.#backend.read((txn) =>
        keys.map((key): Entry => [key, txn.get('history', key) ?? emptyBytes]),
      );
      await this.indexOf(records);
    };
    await hint(load());
  }

  /** Prefetches history for watchers, including previous values once any watcher has used them. */
  async changes(from: Uint8Array): Promise<number> {
    const replaced = async (): Promise<void> => {
      const count = await this.#loadHistory(from, limits.slowReadKeysMax);
      if (!this.#wantsPrevious) return;
      await this.#backend.load('history', this.#read(from, count).flatMap(previousOf));
    };
    await hint(replaced());
    return limits.slowReadKeysMax;
  }

  /** Enables prefetching of previous values. */
  previousIsWanted(): void {
    this.#wantsPrevious = true;
  }

  #nowMs(): number {
    return this.#options.clock?.monotonicMs() ?? 0;
  }

  /**
   * Only known keys can be prefetched. Guessed ones bring in the leaves, which name the real keys;
   * a second round brings in the large values that the guess has missed. Returns their number.
   */
  async #loadHistory(from: Uint8Array, limit: number): Promise<number> {
    const first = mainOf(from);
    const mains = Math.ceil(limit / this.#changesPerRevision);
    const guessed = Array.from({ length: mains }, (_, i) => historyKey(first + i, 0));
    await this.#backend.load('history', [from, ...guessed]);
    const keys = this.#backend.read((txn) => {
      const found: Uint8Array[] = [];
      const startMs = this.#nowMs();
      const options = { limit, keysOnly: true };
      for (const [key] of txn.range('history', from, undefined, options)) {
        found.push(key);
        // A leaf that the guess has missed blocks the event loop.
        if (found.length >= limits.slowReadKeysMax && this.#nowMs() - startMs > quickMs) break;
      }
      return found;
    });
    const revisions = mainOf(keys.at(-1) ?? from) - first + 1;
    this.#changesPerRevision = Math.max(1, keys.length / revisions);
    const missed = keys.filter((key) => subOf(key) > 0 || mainOf(key) >= first + mains);
    await this.#backend.load('history', missed);
    return keys.length;
  }

  #read(from: Uint8Array, limit: number): readonly Entry[] {
    return this.#backend.read((txn) => {
      const records: Entry[] = [];
      let bytes = 0;
      for (const entry of txn.range('history', from, undefined, { limit })) {
        records.push(entry);
        bytes += entry[1].length;
        if (bytes >= limits.watchCatchUpBytesTarget) break;
      }
      return records;
    });
  }

  /**
   * Pages in a range of the index, so that its keys can be counted. This runs on the event loop, in
   * steps small enough to block on only a few pages.
   */
  async #walk({ from, to }: KeyRange, isWanted: () => boolean): Promise<void> {
    const { yieldToLoop } = this.#options;
    for (const bucket of ['index', 'graves'] as const) {
      let at: Uint8Array | undefined = from;
      let count: number = limits.slowReadKeysMax;
      while (at !== undefined && isBefore(at, to) && isWanted()) {
        const startMs = this.#nowMs();
        at = this.#backend.walk(bucket, at, count);
        const isQuick = this.#nowMs() - startMs < quickMs;
        count = isQuick ? Math.min(2 * count, limits.readSlice.keysMax) : limits.slowReadKeysMax;
        await yieldToLoop();
      }
    }
  }

  /** Returns the number of keys that it has covered, deleted ones included. */
  async #range({ from, to }: KeyRange, keysMax: number, needsHistory: boolean): Promise<number> {
    await this.#loadIndex([from]);
    const versions: Uint8Array[] = [];
    let keys = 0;
    this.#backend.read((txn) => {
      const startMs = this.#nowMs();
      for (const entry of this.#index.range(txn, from, to, { isBorrowed: true })) {
        if (needsHistory) versions.push(...versionOf(entry[1]));
        if (++keys >= keysMax) break;
        // Further leaves of the index block the event loop.
        if (keys % limits.slowReadKeysMax === 0 && this.#nowMs() - startMs > quickMs) break;
      }
    });
    await this.#backend.load('history', versions);
    return keys;
  }

  async #all(
    keys: readonly Uint8Array[],
    valued: readonly Uint8Array[],
    ranges: readonly KeyRange[],
    leases: readonly bigint[],
  ): Promise<void> {
    await this.#backend.load('lease_keys', leases.map(leaseIdBytes));
    const held = this.#backend.read((txn) =>
      leases.flatMap((lease) => attachedKeys(txn, lease, emptyBytes, limits.applySliceKeysMax)),
    );
    const changed = [...keys, ...held];
    if (this.#wantsPrevious) await this.#keys([], [...changed, ...valued]);
    else await this.#keys(changed, valued);
    for (const range of ranges) await this.#range(range, limits.slowReadKeysMax, true);
  }

  async #keys(keys: readonly Uint8Array[], valued: readonly Uint8Array[]): Promise<void> {
    await this.#loadIndex([...keys, ...valued]);
    const versions = this.#backend.read((txn) =>
      valued.flatMap((key) => versionOf(this.#index.get(txn, key))),
    );
    await this.#backend.load('history', versions);
  }

  async #loadWaiters(): Promise<void> {
    this.#isLoading = true;
    while (this.#waiters.length > 0) {
      const some = this.#waiters.splice(0, limits.slowReadKeysMax);
      const keys = some.map(({ key }) => key);
      await hint(this.#keys([], keys));
      for (const { loaded } of some) loaded();
    }
    this.#isLoading = false;
  }

  async #loadIndex(keys: readonly Uint8Array[]): Promise<void> {
    const isLong = (key: Uint8Array): boolean => key.length > shortKeyBytesMax;
    const shorts = keys.filter((key) => key.length > 0 && !isLong(key));
    await this.#backend.load('index', shorts);
    const longs = keys.filter(isLong).map((key) => key.subarray(0, shortKeyBytesMax));
    if (longs.length > 0) await this.#backend.load('index_long', longs);
  }
}

/** Ignores errors; if the store was closed, the actual read reports it. */
async function hint(work: Promise<void>): Promise<void> {
  await work.catch(() => {});
}

function previousOf([key, record]: Entry): readonly Uint8Array[] {
  const { previous } = readHistoryHeader(record, mainOf(key));
  return previous === undefined ? [] : [historyKey(previous.main, previous.sub)];
}

function versionOf(record: Uint8Array | undefined): readonly Uint8Array[] {
  if (record === undefined) return [];
  scratchHead.read(record);
  return scratchHead.tombstone ? [] : [historyKey(scratchHead.main, scratchHead.sub)];
}
