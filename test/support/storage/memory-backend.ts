import { assert } from '../../../src/base/assert.ts';
import { compareBytes } from '../../../src/base/bytes.ts';
import {
  type Bucket,
  backendKeyBytesMax,
  buckets,
  type Changes,
  type CommittingBackend,
  type Entry,
  type LoadedRange,
  type PartialCount,
  type PinnedRead,
  type RangeOptions,
  type RangeToLoad,
  type ReadTxn,
  type WriteTxn,
} from '../../../src/etcd/storage/backend/backend.ts';
import type { IndexPlaces } from '../../../src/etcd/storage/backend/checksums/damage.ts';
import type { WalkOptions } from '../../../src/etcd/storage/backend/replaceable-backend.ts';
import type { ValueRef } from '../../../src/etcd/storage/backend/value-ref.ts';
import { damageAround, findingsIn } from './memory-walk.ts';

/** Sorted by key. Never changed in place once it is shared with a pin or a checkpoint. */
type Table = Entry[];
export type Tables = Record<Bucket, Table>;

/**
 * A simple reference backend made of sorted arrays. After a simulated crash,
 * `afterPowerLoss` has the last checkpoint, and `afterKill` the newest state that could be one.
 */
export class MemoryBackend implements CommittingBackend {
  #tables: Tables;
  #atCheckpoint: Tables;
  #writing = false;
  /** The state of the last whole commit, while a partial one has followed it. */
  #lastWhole: Tables | undefined;
  #closed = false;

  constructor(tables?: Tables) {
    this.#tables = tables ?? emptyTables();
    this.#atCheckpoint = this.tables();
  }

  read<T>(fn: (txn: ReadTxn) => T): T {
    assert(!this.#closed, 'read of a closed backend');
    return fn(new MemoryTxn(() => this.#tables, undefined));
  }

  room(): undefined {}

  async drain(): Promise<void> {}

  async load(): Promise<void> {}

  async loadRange(bucket: Bucket, { from, to, entriesMax }: RangeToLoad): Promise<LoadedRange> {
    const table = this.#tables[bucket];
    const first = position(table, from);
    const left = Math.max(0, (to === undefined ? table.length : position(table, to)) - first);
    const next = left > entriesMax ? table[first + entriesMax]?.[0] : undefined;
    return { entries: Math.min(left, entriesMax), bytes: 0, next };
  }

  get latest(): ReadTxn {
    return new MemoryTxn(() => this.#tables, undefined);
  }

  readonly awaitsCheckpoint = false;

  async commit(parts: Iterable<Changes>, isWhole = true): Promise<void> {
    await Promise.resolve();
    const lastWhole = this.#lastWhole ?? this.tables();
    for (const part of parts) {
      this.write((txn) => {
        part.forEach(({ bucket, keyStart, valueStart, isAppend, ...at }) => {
          const key = at.key.subarray(keyStart, keyStart + at.keyLength);
          const value = at.value?.subarray(valueStart, valueStart + at.valueLength);
          if (value === undefined) txn.delete(bucket, key);
          else if (isAppend) txn.append(bucket, key, value);
          else txn.put(bucket, key, value);
        });
      });
    }
    this.#lastWhole = isWhole ? undefined : lastWhole;
  }

  pin(): PinnedRead {
    assert(!this.#writing, 'pin inside a write');
    const tables = this.tables();
    return new MemoryTxn(() => tables, undefined);
  }

  write<T>(fn: (txn: WriteTxn) => T): T {
    assert(!this.#closed && !this.#writing, 'write to a closed backend, or nested');
    const before = { ...this.#tables };
    const fresh = new Set<Table>();
    const writable = (bucket: Bucket): Table => {
      const table = this.#tables[bucket];
      if (fresh.has(table)) return table;
      const copy = table.slice();
      this.#tables[bucket] = copy;
      fresh.add(copy);
      return copy;
    };
    this.#writing = true;
    try {
      return fn(new MemoryTxn(() => this.#tables, writable));
    } catch (error) {
      this.#tables = before;
      throw error;
    } finally {
      this.#writing = false;
    }
  }

  async checkpoint(): Promise<void> {
    assert(this.#lastWhole === undefined, 'checkpoint of a partial state');
    const reached = this.tables();
    await Promise.resolve();
    this.#atCheckpoint = reached;
  }

  async walk({ only, pause, found }: WalkOptions): Promise<void> {
    const tables = this.tables();
    await pause();
    for (const finding of findingsIn(tables, only)) found(finding);
  }

  indexPlaces(): IndexPlaces {
    const { index } = this.#tables;
    return { damageAt: (key) => damageAround(index, position(index, key), key) };
  }

  copyTo(_dir?: string): Promise<void> {
    return Promise.reject(new Error('there is no file to copy'));
  }

  sizeBytes(): number {
    let size = 0;
    for (const bucket of buckets) {
      for (const [key, value] of this.#tables[bucket]) size += key.length + value.length;
    }
    return size;
  }

  sizeInUseBytes(): number {
    return this.sizeBytes();
  }

  growthSinceCheckpointBytes(): number {
    return 0;
  }

  async close(): Promise<void> {
    await this.checkpoint();
    this.#closed = true;
  }

  afterKill(): MemoryBackend {
    return new MemoryBackend({ ...(this.#lastWhole ?? this.#tables) });
  }

  afterPowerLoss(): MemoryBackend {
    return new MemoryBackend({ ...this.#atCheckpoint });
  }

  /** The contents now; later writes do not change them. */
  tables(): Tables {
    return { ...this.#tables };
  }
}

/** The last borrowed entry. The next one spoils it, so that a reader that keeps it fails. */
let borrowed: readonly Uint8Array[] = [];

class MemoryTxn implements WriteTxn, PinnedRead {
  readonly #tables: () => Tables;
  readonly #writable: ((bucket: Bucket) => Table) | undefined;

  constructor(tables: () => Tables, writable: ((bucket: Bucket) => Table) | undefined) {
    this.#tables = tables;
    this.#writable = writable;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    assertBound(key);
    const table = this.#tables()[bucket];
    const at = position(table, key);
    const found = table[at];
    return found !== undefined && compareBytes(found[0], key) === 0
      ? Uint8Array.from(found[1])
      : undefined;
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean {
    return place.owned(this.get(bucket, key));
  }

  *range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry> {
    assertBound(from);
    assertBound(to);
    const table = this.#tables()[bucket];
    const found = table.slice(position(table, from), to && position(table, to));
    if (options?.reverse === true) found.reverse();
    for (const [key, value] of found.slice(options?.offset).slice(0, options?.limit)) {
      const entry = [Uint8Array.from(key), Uint8Array.from(value)] as const;
      if (options?.isBorrowed === true) {
        for (const bytes of borrowed) bytes.fill(0xee);
        borrowed = entry;
      }
      yield entry;
    }
  }

  /** It comes up short, so that counts are split also among the few keys of a test. */
  countSome(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
  ): PartialCount {
    const skipped = Math.ceil(about / 16);
    const next = [...this.range(bucket, from, to, { limit: skipped + 1 })][skipped]?.[0];
    return { count: this.count(bucket, from, next ?? to), next };
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    assertBound(from);
    assertBound(to);
    const table = this.#tables()[bucket];
    const end = to === undefined ? table.length : position(table, to);
    return Math.max(0, end - position(table, from));
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    assertKey(key);
    const table = this.#writableTable(bucket);
    const at = position(table, key);
    const found = table[at];
    const replaces = found !== undefined && compareBytes(found[0], key) === 0;
    table.splice(at, replaces ? 1 : 0, [Uint8Array.from(key), Uint8Array.from(value)]);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    const last = this.#tables()[bucket].at(-1);
    assert(last === undefined || compareBytes(last[0], key) < 0, 'append out of order');
    assertKey(key);
    // As in lmdb there is no search, which a damaged key could mislead.
    this.#writableTable(bucket).push([Uint8Array.from(key), Uint8Array.from(value)]);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    const table = this.#writableTable(bucket);
    const at = position(table, key);
    const found = table[at];
    if (found !== undefined && compareBytes(found[0], key) === 0) table.splice(at, 1);
  }

  close(): void {}

  #writableTable(bucket: Bucket): Table {
    assert(this.#writable !== undefined, 'write through a read transaction');
    return this.#writable(bucket);
  }
}

function assertKey(key: Uint8Array): void {
  assert(key.length > 0 && key.length <= backendKeyBytesMax, `key of ${key.length} bytes`);
}

/** As in lmdb, the key length limit also applies to lookups. */
function assertBound(key: Uint8Array | undefined): void {
  const length = key?.length ?? 0;
  assert(length <= backendKeyBytesMax, `a bound of ${length} bytes`);
}

function emptyTables(): Tables {
  return Object.fromEntries(buckets.map((bucket) => [bucket, []])) as unknown as Tables;
}

/** Index of the first entry whose key is not before `key`. */
function position(table: Table, key: Uint8Array): number {
  let low = 0;
  let high = table.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes((table[middle] as Entry)[0], key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
