import { isBefore } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import type { Backend, Entry } from '../backend/backend.ts';
import { attachedKeys, leaseIdBytes } from '../backend/lease-keys.ts';
import { limits } from '../config/limits.ts';
import { keyValueOf, readHistoryHeader } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import { type KeyIndex, shortKeyBytesMax } from './key-index.ts';
import { keyOf } from './key-value.ts';
import type { RangeQuery } from './read-point.ts';
import { type KeyRange, keyRange } from './read-point.ts';
import { historyKey, mainOf } from './revision.ts';

export type ReadAheadOptions = {
  readonly waitsForDisk?: () => boolean;
  readonly clock?: Clock;
  readonly yieldToLoop: () => Promise<void>;
};

/** Of a range as clients ask for it, or of the rest of one. */
type Asked = Pick<RangeQuery, 'key' | 'rangeEnd'> & Partial<RangeQuery>;

/** A caller who waits for one key. */
type Waiter = { readonly key: Uint8Array; readonly loaded: () => void };

const scratchHead = new IndexHead();
/** No disk answers in less, and memory does not need more. */
const quickMs = 2;

/**
 * Brings what is about to be read from the disk into memory, while the event loop does other work.
 * All of it is a hint: who reads what has changed or left memory again waits for the disk, and that
 * is all.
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

  /** Pages come from the disk rather than from memory, where all of this would only cost time. */
  get isWorth(): boolean {
    return this.#options.waitsForDisk?.() ?? false;
  }

  /** One key with its value. Callers are served a few together, in the order in which they came. */
  key(key: Uint8Array): Promise<void> {
    return new Promise((loaded) => {
      this.#waiters.push({ key, loaded });
      if (!this.#isLoading) void this.#loadWaiters();
    });
  }

  /** The first keys of a range with their values, and what it takes to count the others. */
  async query(
    { key, rangeEnd, limit = 0, countOnly = false }: Asked,
    reader?: { readonly hasLeft: boolean },
  ): Promise<void> {
    const range = keyRange(key, rangeEnd);
    if (range === undefined) return;
    if (!countOnly) await hint(this.#range(range));
    if (rangeEnd.length > 0 && (countOnly || limit > 0))
      await hint(this.#walk(range, () => reader?.hasLeft !== true));
  }

  /** Keys, also those that leases hold, with the values of `valued`; beginnings of ranges. */
  all(
    keys: readonly Uint8Array[],
    valued: readonly Uint8Array[],
    ranges: readonly KeyRange[],
    leases: readonly bigint[],
  ): Promise<void> {
    return hint(this.#all(keys, valued, ranges, leases));
  }

  /**
   * Records of the history from this one on, and what the index knows of their keys. Returns how
   * many may then be read.
   */
  async records(from: Uint8Array): Promise<number> {
    if (!this.isWorth) return Number.POSITIVE_INFINITY;
    await hint(
      this.#records(from).then((records) =>
        this.#loadIndex(records.map(([, record]) => keyOf(keyValueOf(record)))),
      ),
    );
    return limits.slowReadKeysMax;
  }

  /** The same for watchers, with what these changes replaced if anybody ever asked for it. */
  async changes(from: Uint8Array): Promise<number> {
    const replaced = async (): Promise<void> => {
      const records = await this.#records(from);
      if (this.#wantsPrevious) await this.#backend.load('history', records.flatMap(previousOf));
    };
    await hint(replaced());
    return limits.slowReadKeysMax;
  }

  /** Watchers ask for what changes replace: from now on that is brought with them. */
  previousIsWanted(): void {
    this.#wantsPrevious = true;
  }

  async #records(from: Uint8Array): Promise<readonly Entry[]> {
    const limit = limits.slowReadKeysMax;
    // Most revisions have one change, and further ones lie beside it.
    const likely = Array.from({ length: limit }, (_, i) => historyKey(mainOf(from) + i, 0));
    await this.#backend.load('history', [from, ...likely]);
    return this.#backend.read((txn) => [...txn.range('history', from, undefined, { limit })]);
  }

  /**
   * All that the index has of a range, as far as it takes to count its keys. That is read on the
   * event loop, but so little in each turn that it waits for few pages.
   */
  async #walk({ from, to }: KeyRange, isWanted: () => boolean): Promise<void> {
    const { clock, yieldToLoop } = this.#options;
    const nowMs = (): number => clock?.monotonicMs() ?? 0;
    for (const bucket of ['index', 'graves'] as const) {
      let at: Uint8Array | undefined = from;
      let count: number = limits.slowReadKeysMax;
      while (at !== undefined && isBefore(at, to) && isWanted()) {
        const startMs = nowMs();
        at = this.#backend.walk(bucket, at, count);
        const isQuick = nowMs() - startMs < quickMs;
        count = isQuick ? Math.min(2 * count, limits.readSlice.keysMax) : limits.slowReadKeysMax;
        await yieldToLoop();
      }
    }
  }

  async #range({ from, to }: KeyRange): Promise<void> {
    await this.#loadIndex([from]);
    const versions = this.#backend.read((txn) => {
      const found: Uint8Array[] = [];
      for (const [, record] of this.#index.range(txn, from, to)) {
        found.push(...versionOf(record));
        if (found.length >= limits.slowReadKeysMax) break;
      }
      return found;
    });
    await this.#backend.load('history', versions);
  }

  async #all(
    keys: readonly Uint8Array[],
    valued: readonly Uint8Array[],
    ranges: readonly KeyRange[],
    leases: readonly bigint[],
  ): Promise<void> {
    await this.#backend.load('lease_keys', leases.map(leaseIdBytes));
    const held = this.#backend.read((txn) => leases.flatMap((lease) => attachedKeys(txn, lease)));
    const changed = [...keys, ...held];
    if (this.#wantsPrevious) await this.#keys([], [...changed, ...valued]);
    else await this.#keys(changed, valued);
    for (const range of ranges) await this.#range(range);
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

/** A store that was closed meanwhile tells its readers so itself. */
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
