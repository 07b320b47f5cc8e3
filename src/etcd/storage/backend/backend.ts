import { afterKey, emptyBytes } from '../../../base/bytes.ts';
import { type Cursor, IterableCursor } from '../../../base/cursor.ts';
import type { Mapping } from './lmdb/file-mapping.ts';
import type { Meta } from './lmdb/lmdb-page.ts';
import type { ValueRef } from './value-ref.ts';

/**
 * The storage interface for all state: ordered buckets of byte strings, with transactions.
 *
 * The first nine buckets hold byte for byte what etcd's bbolt buckets of the same names hold. The
 * others replace etcd's `key` bucket and its index in memory:
 *
 *   history     revision → pointers to older versions of the key + the mvccpb.KeyValue
 *   index       key → newest revision, create revision, version, lease; deleted keys stay until
 *               compaction
 *   index_long  the same for keys that are too long for a backend key
 *   graves      deleted keys that `index` still has, so that live keys can be counted
 *   lease_keys  lease id, key → nothing
 *   local       facts about this file that are not replicated (format version)
 *   checksums   the checksums of the records in all buckets but history, index and graves, whose
 *               records hold their own
 */
export const buckets = [
  'meta',
  'lease',
  'alarm',
  'cluster',
  'members',
  'members_removed',
  'auth',
  'authUsers',
  'authRoles',
  'history',
  'index',
  'index_long',
  'graves',
  'lease_keys',
  'local',
  'checksums',
] as const;

export type Bucket = (typeof buckets)[number];

/** Buckets that can be rebuilt from the history. */
export const derivedBuckets: readonly Bucket[] = ['index', 'index_long', 'graves', 'lease_keys'];

/** The longest key that every implementation must take; this is lmdb's own limit. */
export const backendKeyBytesMax = 1978;

export type Entry = readonly [key: Uint8Array, value: Uint8Array];

export type RangeOptions = {
  readonly reverse?: boolean;
  readonly limit?: number;
  /**
   * Skips this many entries. A backend that keeps pending writes in memory does not support this.
   */
  readonly offset?: number;
  /** If set, the values may be empty, which saves reading the pages of large values. */
  readonly keysOnly?: boolean;
  /**
   * If set, an entry may lie in scratch buffers, which are valid until the next step of any
   * borrowed range. Allocating a short key and value costs several times as much as finding them.
   */
  readonly isBorrowed?: boolean;
};

export interface ReadTxn {
  /** A copy that the caller owns; undefined when absent. */
  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined;
  /**
   * Like `get` without the copy: points `place` at the value, valid until the next call to any
   * backend. Returns false when the key is absent.
   */
  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean;
  /**
   * Entries with `from` ≤ key < `to` (to the end without `to`), in byte order or backwards. Iterate
   * at once: an iterator does not outlive its transaction. Keys and values are the caller's.
   */
  range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry>;
  /** How many keys `range` would yield, without reading values. */
  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number;
  /** Splits a long count, where that is possible: see `countPartially`. */
  countSome?(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
  ): PartialCount;
  /** A faster way to read the record beside a key, where there is one: see `neighbourOf`. */
  neighbour?(bucket: Bucket, key: Uint8Array, side: Side): Entry | undefined;
  /** A faster way to read whole buckets, where there is one: see `cursorsOf`. */
  cursors?(access?: FileAccess): Promise<OpenCursor>;
}

/** `next` is the key at which counting has stopped; undefined if the whole range was counted. */
export type PartialCount = { readonly count: number; readonly next: Uint8Array | undefined };

/** Counts until the range ends, or up to roughly `about` keys, which also bounds its cost. */
export function countPartially(
  txn: ReadTxn,
  bucket: Bucket,
  from: Uint8Array,
  to: Uint8Array | undefined,
  about: number,
): PartialCount {
  const some = Number.isFinite(about) ? txn.countSome?.(bucket, from, to, about) : undefined;
  return some ?? { count: txn.count(bucket, from, to), next: undefined };
}

/** On either side, the neighbour may be the entry of the key itself. */
export type Side = 'before' | 'after';

/** The entry at which a search for `key` ends. It is valid until the next call. */
export function neighbourOf(
  txn: ReadTxn,
  bucket: Bucket,
  key: Uint8Array,
  side: Side,
): Entry | undefined {
  if (txn.neighbour !== undefined) return txn.neighbour(bucket, key, side);
  const [from, to] = side === 'before' ? [emptyBytes, afterKey(key)] : [key, undefined];
  const [entry] = txn.range(bucket, from, to, { reverse: side === 'before', limit: 1 });
  return entry;
}

export type OpenCursor = (bucket: Bucket, options?: CursorOptions) => Cursor;

export type CursorOptions = {
  /** The first key. A backend that verifies checksums does not support this. */
  readonly from?: Uint8Array;
  /**
   * Skips the checksums. It is for a pass that only measures, and whose result a later, verified
   * pass must match.
   */
  readonly isUnverified?: boolean;
};

/**
 * How cursors read the file. `read` keeps the file out of the process's resident memory, and
 * prefetches. `mapped` costs a third as much, and leaves the prefetching to the caller.
 */
export type FileAccess = 'read' | 'mapped';

/**
 * Cursors over whole buckets, valid while the `PinnedRead` is open. Call it directly after `pin()`.
 */
export async function cursorsOf(pin: ReadTxn, access?: FileAccess): Promise<OpenCursor> {
  if (pin.cursors !== undefined) return await pin.cursors(access);
  return (bucket, options) =>
    new IterableCursor(pin.range(bucket, options?.from ?? emptyBytes, undefined));
}

export interface WriteTxn extends ReadTxn {
  /**
   * Copies the key and value. Keys are 1 to `backendKeyBytesMax` bytes. A caller that has read the
   * record saves the commit a lookup by passing the old record's `termOf` (record-checksum.ts) as
   * `replaced`, or 0 if there was no record.
   */
  put(bucket: Bucket, key: Uint8Array, value: Uint8Array, replaced?: number): void;
  /** Like `put` for a key greater than every key in the bucket, which is cheaper. */
  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void;
  /** Does nothing if the key is absent. */
  delete(bucket: Bucket, key: Uint8Array, replaced?: number): void;
}

/** The operations on single keys, which are all that an import needs. */
export type PointTxn = Pick<WriteTxn, 'get' | 'put' | 'delete'>;

/** A fixed view for long-running work (snapshots, hashes). It retains old pages until closed. */
export interface PinnedRead extends ReadTxn {
  /**
   * A commit that has all of this view's writes, and any part of later ones. lmdb reuses none of
   * its pages while this view is open. Resolves with undefined if there is none; never rejects.
   */
  laterCommit?(): Promise<FileCommit | undefined>;
  close(): void;
}

/** All that a thread needs to read a commit: see `FileTxn`. */
export type FileCommit = {
  readonly fd: number;
  readonly meta: Meta;
  /** The file's memory mapping, limited to the file's size. */
  readonly mapping: Mapping | undefined;
  readonly hasChecksums: boolean;
};

/**
 * Joins many calls of `write` into one transaction, which may be larger than memory. Until the long
 * write ends, `read` and `pin` show the state before it, and checkpoints, `drain` and `close` wait.
 * Await `room` between the writes.
 *
 * All writes but the last may change only the history and the derived buckets. The last write must
 * change another bucket, and `end` must follow it at once.
 */
export interface LongWrite {
  end(): void;
  /**
   * Abandons the long write. The backend then accepts no more writes or checkpoints, so the next
   * start rolls back to the last checkpoint.
   */
  fail(error: Error): void;
}

/** Loading ends with the entry that reaches a bound. `bytesMax` counts the file's pages. */
export type RangeToLoad = {
  readonly from: Uint8Array;
  readonly to: Uint8Array | undefined;
  readonly entriesMax: number;
  readonly bytesMax: number;
};

/** `next` is where the rest of the range begins; undefined if there is none. */
export type LoadedRange = {
  readonly entries: number;
  readonly bytes: number;
  readonly next: Uint8Array | undefined;
};

export interface Backend {
  /** The latest committed state. `fn` is synchronous. */
  read<T>(fn: (txn: ReadTxn) => T): T;
  /**
   * Prefetches these keys and their values, so that reading them does not block. It is only a hint,
   * and may reject when the store changes or closes meanwhile.
   */
  load(bucket: Bucket, keys: readonly Uint8Array[]): Promise<void>;
  /** Like `load`, for the first committed entries of a range. */
  loadRange(bucket: Bucket, range: RangeToLoad): Promise<LoadedRange>;
  /**
   * The key ranges (holes) in which a check or a commit has found the tree of this table damaged.
   */
  holesOf?(bucket: Bucket): readonly unknown[];
  /** Must not be used while a `write` callback runs. */
  pin(): PinnedRead;
  /**
   * Runs one atomic transaction. If `fn` throws, it is rolled back and the error is rethrown. The
   * changes are durable after the next `checkpoint`.
   */
  write<T>(fn: (txn: WriteTxn) => T): T;
  /** Absent in a backend that commits each `write` by itself. */
  beginLongWrite?(): LongWrite;
  /** Defined during a long write, whose pins have no `cursors`. Never rejects. */
  readonly longWrite?: Promise<void> | undefined;
  /**
   * Backpressure for bulk writers, since `write` never waits. Returns undefined if there is room,
   * otherwise a promise that resolves when there is and rejects if the disk failed.
   */
  room(): Promise<void> | undefined;
  /**
   * Resolves when all earlier writes, or `only` those of one bucket, are committed; rejects if the
   * disk failed. Scans call it because reads are cheapest with few pending writes.
   */
  drain(only?: 'history'): Promise<void>;
  /**
   * After it resolves, everything committed before the call survives a power loss. Writes and reads
   * go on meanwhile. Rejects when the disk failed; the member must then stop.
   */
  checkpoint(urgency?: Urgency): Promise<void>;
  /** Bytes of the file. */
  sizeBytes(): number;
  /**
   * Bytes of the file that are neither free pages nor slack (see `measureSlack`). Finding them
   * reads lmdb's whole free list.
   */
  sizeInUseBytes(): number;
  /**
   * Estimates the slack, the room in half-empty pages that a defragmentation would give back. Call
   * it after many deletions. It never rejects. A backend without it counts such pages in full.
   */
  measureSlack?(): Promise<void>;
  /**
   * Bytes that the file grew by since the last checkpoint; pages are reused only across
   * checkpoints.
   */
  growthSinceCheckpointBytes(): number;
  /** Checkpoints, then closes. */
  close(): Promise<void>;
}

/**
 * On a slow disk, a `routine` checkpoint spreads its writes over several seconds. An `awaited`
 * checkpoint, which is the default, writes as fast as it can without delaying the WAL, and also
 * speeds up an earlier checkpoint that is still running.
 */
export type Urgency = 'routine' | 'awaited';

/** One change; `key` and `value` are larger buffers that contain it at the given offsets. */
export type ChangeRef = {
  readonly bucket: Bucket;
  /** The key was greater than every key of the bucket. */
  readonly isAppend: boolean;
  /** See the argument `replaced` of `put`. */
  readonly replaced?: number | undefined;
  readonly key: Buffer;
  readonly keyStart: number;
  readonly keyLength: number;
  /** undefined: the key is deleted. */
  readonly value: Buffer | undefined;
  readonly valueStart: number;
  readonly valueLength: number;
};

export interface Changes {
  readonly count: number;
  /** True if no key changes twice, apart from those in `local`. */
  readonly isEachKeyOnce?: boolean;
  /** Visits the changes in order. The argument of `visit` is reused for the next change. */
  forEach(visit: (change: ChangeRef) => void): void;
}

/** A backend that can also commit off the event loop. */
export interface CommittingBackend extends Backend {
  /** The latest committed state, for single calls at any time. */
  readonly latest: ReadTxn;
  /**
   * True from a call of `checkpoint` until the checkpoint has chosen the commit that it will keep.
   */
  readonly awaitsCheckpoint: boolean;
  /**
   * True while a checkpoint writes to a slow disk. Each commit during that time adds to what the
   * checkpoint must write.
   */
  readonly isPacing?: boolean | undefined;
  /**
   * Commits the parts in order, each as one atomic transaction. No checkpoint falls between them.
   * Until the promise settles, the parts' bytes must not change, and neither `commit` nor `write`
   * may be called. If it rejects, the member must stop.
   *
   * A commit without `isWhole` is partial. It leaves an inconsistent state, which must not be
   * checkpointed. So a partial commit must not start while `awaitsCheckpoint` is true, and a whole
   * commit must start before the next call of `checkpoint`.
   */
  commit(parts: Iterable<Changes>, isWhole?: boolean): Promise<void>;
}
