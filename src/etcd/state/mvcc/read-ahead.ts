import { emptyBytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { limits } from '../../config/limits.ts';
import type { Backend, Entry } from '../../storage/backend/backend.ts';
import { attachedKeys, leaseIdBytes } from '../../storage/backend/lease-keys.ts';
import { keyValueOf, readHistoryHeader } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyOf } from './key-value.ts';
import { shortKeyBytesMax } from './long-keys.ts';
import type { ObsoleteRecord } from './obsolete-records.ts';
import { countedPerKey } from './range-count.ts';
import { type KeyRange, keyRange, type RangeQuery } from './read-point.ts';
import { formOf } from './read-view.ts';
import { historyKey, mainOf } from './revision.ts';

export type ReadAheadOptions = {
  readonly waitsForDisk?: () => boolean;
  readonly clock?: Clock;
};

/** A client's range request, or its unread remainder. */
type Asked = Pick<RangeQuery, 'key' | 'rangeEnd'> & Partial<RangeQuery>;

/** A pending prefetch of one key. */
type Waiter = { readonly key: Uint8Array; readonly loaded: () => void };

const scratchHead = new IndexHead();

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

  constructor(backend: Backend, index: KeyIndex, options: ReadAheadOptions) {
    this.#backend = backend;
    this.#index = index;
    this.#options = options;
  }

  /**
   * Whether the store's pages must be read from the disk. Otherwise prefetching only costs time.
   */
  get isWorthwhile(): boolean {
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
   * Prefetches a range's first keys and values. Returns how many can be read, and the time taken.
   */
  async query(
    query: Asked,
    keysMax: number = limits.slowReadKeysMax,
  ): Promise<{ readonly keys: number; readonly ms: number }> {
    const { key, rangeEnd, revision = 0, countOnly = false } = query;
    const startMs = this.#nowMs();
    const range = keyRange(key, rangeEnd);
    // An earlier version of a key is found through the history (the table of all versions), so the
    // history is needed even if values are not.
    const needsHistory = !countOnly && (formOf(query) === 'full' || revision > 0);
    const keys = range ? await this.#range(range, keysMax, needsHistory).catch(() => 0) : 0;
    return { keys: Math.max(keys, limits.slowReadKeysMax), ms: this.#nowMs() - startMs };
  }

  /** Prefetches the index for the next slice of a count. Returns that slice's budget of keys. */
  async count({ from, to }: KeyRange): Promise<number> {
    const load = async (): Promise<number> => {
      const step = limits.slowCountStep;
      const { entries, next } = await this.#backend.loadRange('index', { ...step, from, to });
      await this.#backend.loadRange('graves', { ...step, from, to: next ?? to });
      return entries;
    };
    return Math.floor((await load().catch(() => 0)) / countedPerKey) + 1;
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

  /**
   * Prefetches a step of a scan over the history, and returns how many records can then be read.
   * The disk works on the following step while the caller reads this one.
   */
  async history(from: Uint8Array, to: Uint8Array): Promise<number> {
    if (!this.isWorthwhile) return Number.POSITIVE_INFINITY;
    const step = { ...limits.slowHistoryStep, to };
    const loaded = await this.#backend.loadRange('history', { ...step, from }).catch(() => {});
    if (loaded?.next !== undefined)
      void hint(this.#backend.loadRange('history', { ...step, from: loaded.next }));
    return Math.max(loaded?.entries ?? 0, limits.slowReadKeysMax);
  }

  /** Like `history`, but also prefetches the index records of the keys. */
  async records(from: Uint8Array, to: Uint8Array): Promise<number> {
    const count = await this.history(from, to);
    const load = async (): Promise<void> => await this.#indexOf(this.#read(from, count));
    if (Number.isFinite(count)) await hint(load());
    return count;
  }

  /** Prefetches the index records for the keys of these history records. */
  async #indexOf(records: readonly Entry[]): Promise<void> {
    if (records.length === 0 || !this.isWorthwhile) return;
    await hint(this.#loadIndex(records.map(([, record]) => keyOf(keyValueOf(record)))));
  }

  /**
   * Prefetches what deleting these records touches: their pages, and a tombstone's index record.
   */
  async obsolete(records: readonly ObsoleteRecord[]): Promise<void> {
    if (!this.isWorthwhile) return;
    const keyFor = ({ main, sub }: ObsoleteRecord): Uint8Array => historyKey(main, sub);
    const load = async (): Promise<void> => {
      await this.#backend.load('history', records.map(keyFor));
      const keys = records.filter((record) => record.isTombstone).map(keyFor);
      const tombstones = this.#backend.read((txn) =>
        keys.map((key): Entry => [key, txn.get('history', key) ?? emptyBytes]),
      );
      await this.#indexOf(tombstones);
    };
    await hint(load());
  }

  /**
   * Prefetches history for watchers, including previous values once any watcher has used them.
   * Returns how many changes can then be read.
   */
  async changes(from: Uint8Array): Promise<number> {
    const load = async (): Promise<number> => {
      const range = { ...limits.slowHistoryStep, from, to: undefined };
      const { entries } = await this.#backend.loadRange('history', range);
      if (this.#wantsPrevious)
        await this.#backend.load('history', this.#read(from, entries).flatMap(previousOf));
      return entries;
    };
    return Math.max(await load().catch(() => 0), limits.slowReadKeysMax);
  }

  /** Enables prefetching of previous values. */
  previousIsWanted(): void {
    this.#wantsPrevious = true;
  }

  #nowMs(): number {
    return this.#options.clock?.monotonicMs() ?? 0;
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

  /** Returns the number of keys that it has covered, deleted ones included. */
  async #range({ from, to }: KeyRange, keysMax: number, needsHistory: boolean): Promise<number> {
    // The count of a list's remainder begins in the slice that ends the list.
    const range = { ...limits.slowCountStep, from, to, entriesMax: keysMax + countedPerKey + 1 };
    await this.#backend.loadRange('index', range);
    if (from.length > shortKeyBytesMax) await this.#loadIndex([from]);
    const versions: Uint8Array[] = [];
    let keys = 0;
    this.#backend.read((txn) => {
      for (const entry of this.#index.range(txn, from, to, { isBorrowed: true })) {
        if (needsHistory) versions.push(...versionOf(entry[1]));
        if (++keys >= keysMax) break;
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
      const some = this.#waiters.splice(0, limits.slowGetKeysMax);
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
async function hint(work: Promise<unknown>): Promise<void> {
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
