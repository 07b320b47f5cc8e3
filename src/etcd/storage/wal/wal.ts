import { assert } from '../../../base/assert.ts';
import { type Clock, systemClock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { Entry, HardState } from '../../../proto/generated/raftpb.ts';
import { encodeSnapshot, type Snapshot as WalSnapshot } from '../../../proto/generated/walpb.ts';
import { limits } from '../../config/limits.ts';
import type { Disk, DiskFile, DiskLock } from '../file-system/disk.ts';
import { LENGTH_FIELD_BYTES, RecordEncoder, RecordType } from './record.ts';
import { type Position, replaySegments, segmentsFrom } from './replay.ts';
import {
  fillWithZeros,
  isTemporary,
  type Segment,
  SegmentPipeline,
  segmentOf,
  segmentsAmong,
} from './segment.ts';
import { openTail } from './tail.ts';

export type WalOptions = {
  /** The WAL rotates to a new segment when the last segment has reached this size. */
  readonly segmentBytes?: number;
  /** The smallest step in which the next segment is filled with zeros. */
  readonly fillStepBytes?: number;
  /** While durable writes average at least this size, the next segment is not filled with zeros. */
  readonly largeWriteBytes?: number;
  /** Segments kept even when no longer needed; etcd's `--max-wals`. 0 keeps all. */
  readonly segmentsKept?: number;
  /**
   * If false, the disk skips syncs. The WAL then writes no synced marks (synced-mark.ts), and
   * tolerates lost records when it is opened.
   */
  readonly isSynced?: boolean;
  readonly clock?: Clock;
  readonly metrics?: WalMetrics;
};

export interface WalMetrics {
  onFsync(seconds: number): void;
  onWrite(bytes: number, seconds: number): void;
}

export type OpenedWal = {
  readonly wal: Wal;
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  /** The entries after the requested position, in order and without a gap. */
  readonly entries: readonly Entry[];
  readonly snapshots: readonly WalSnapshot[];
};

/** A larger batch is written in chunks and synced once, which bounds the encoder's buffer. */
const WRITE_CHUNK_BYTES = 2 * 1024 * 1024;

type Append = {
  readonly entries: readonly Entry[];
  readonly hardState: HardState | undefined;
  readonly snapshot: WalSnapshot | undefined;
  readonly mustSync: boolean;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
};

/**
 * The write-ahead log, which backs every vote and acknowledgement. Its files have etcd's format.
 *
 *   append ─► waiting ─► one buffer ─► one durable write ─► resolved ─► next segment?
 *
 * Appends that arrive during a write are batched into the next one, in call order. After a
 * failed write or sync nothing is known about the bytes on the disk, so the log refuses everything
 * from then on with that error and the member has to stop (the kernel reports a failed sync once;
 * a second one could succeed with the data lost).
 */
export class Wal {
  readonly #dir: string;
  readonly #disk: Disk;
  readonly #lock: DiskLock;
  readonly #metadata: Uint8Array;
  readonly #segmentBytes: number;
  readonly #segmentsKept: number;
  readonly #clock: Clock;
  readonly #metrics: WalMetrics | undefined;
  readonly #pipeline: SegmentPipeline;
  readonly #encoder: RecordEncoder;
  /** Oldest first; the last one is written to. */
  readonly #segments: Segment[];
  #tail: DiskFile;
  #offset: number;
  /** The index of the last entry or snapshot written. The next segment's name comes from it. */
  #lastIndex: number;
  #hardState: HardState;
  #commitIndex: number;
  /** The last segment is durable up to this offset. */
  #syncedOffset: number;
  readonly #isSyncing: boolean;
  /**
   * Whether writes get synced marks (synced-mark.ts). If a file has marks and a segment's exact
   * size, a start assumes that it was filled with zeros. So a file that the start could not fill
   * with zeros must get no marks.
   */
  #marksSyncs: boolean;
  /**
   * Writes beyond this offset make the last segment grow. A segment that existed before the start
   * counts as filled, so it gets no further zeros.
   */
  #filledBytes: number;
  /**
   * True if the last segment may end in zeros even when it is full, so that `#cut` must truncate
   * it. That holds at first, because a segment from before the start may be longer than usual.
   */
  #mayEndInZeros = true;
  readonly #fillStepBytes: number;
  readonly #largeWriteBytes: number;
  /** The average size of the last eight or so durable writes. */
  #writeBytes = 0;
  /** The bytes that were written to the last segment while `#writeBytes` counted as large. */
  #largeBytes = 0;
  /**
   * True if the volume was nearly full during this segment. The next segment is then filled with
   * zeros even if writes are large, which reserves its space.
   */
  #isShortOfRoom = false;
  /** A start needs no entry up to this index. */
  #releasedIndex = 0;
  #waiting: Append[] = [];
  #flushing: Promise<void> | undefined;
  #releasing: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;
  #failure: Error | undefined;

  /** True if the folder holds a WAL. An interrupted creation does not count. */
  static async exists(dir: string, disk: Disk): Promise<boolean> {
    return (await disk.exists(dir)) && segmentsAmong(await disk.list(dir)).length > 0;
  }

  /**
   * Creates a WAL with `metadata` as its identity. A crash before the rename leaves no WAL, only
   * `<dir>.tmp`, which the next creation removes. A crash after the rename leaves a complete WAL.
   */
  static async create(
    dir: string,
    metadata: Uint8Array,
    disk: Disk,
    options: WalOptions = {},
  ): Promise<Wal> {
    const lock = await disk.lock(`${dir}.lock`);
    try {
      if (await Wal.exists(dir, disk)) throw new Error(`wal: ${dir} already holds a log`);
      const encoder = new RecordEncoder(0);
      if (options.isSynced !== false) encoder.markSynced(0, 0);
      encoder.crcRecord();
      encoder.record(RecordType.metadata, metadata);
      encoder.record(RecordType.snapshot, encodeSnapshot({ index: 0, term: 0 }));
      const segment = segmentOf(0, 0);
      const offset = encoder.byteLength;
      const tail = await createFolder(dir, segment, encoder.bytes(), disk, options);
      encoder.clear();
      const hardState = { term: 0, vote: 0n, commit: 0 };
      const start = { offset, lastIndex: 0, hardState };
      const state = { segments: [segment], tail, isFilled: true, ...start, encoder };
      return new Wal(dir, disk, lock, metadata, state, options);
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /**
   * Replays everything after `from` and opens the WAL for appends. The returned data and its file
   * names are durable. `from` is a position already applied and durable elsewhere; its entry may be
   * gone. A torn end is repaired; any other damage throws a `WalCorruptError` with file and offset.
   */
  static async open(
    dir: string,
    from: Position,
    disk: Disk,
    log: Log,
    options: WalOptions = {},
  ): Promise<OpenedWal> {
    const lock = await disk.lock(`${dir}.lock`);
    try {
      const names = await disk.list(dir);
      for (const name of names.filter(isTemporary)) await disk.remove(`${dir}/${name}`);
      const segments = segmentsAmong(names);
      const needed = segmentsFrom(dir, segments, from.index);
      const purpose = options.isSynced === false ? 'lossy' : 'read';
      const { name } = needed.at(-1) as Segment;
      const {
        replayed,
        file: tail,
        isFilled,
      } = await openTail(
        disk,
        dir,
        name,
        (sink) => replaySegments(disk, dir, needed, from, purpose, sink),
        segmentBytesOf(options),
        log,
      );
      const { metadata, hardState, entries, snapshots, offset, lastIndex } = replayed;
      // A killed process may have renamed the segment or the folder without syncing the name.
      await disk.syncDir(dir);
      await disk.syncDir(parentOf(dir));
      const encoder = new RecordEncoder(replayed.crc);
      const state = { segments, tail, isFilled, offset, lastIndex, hardState, encoder };
      const wal = new Wal(dir, disk, lock, metadata, state, options);
      wal.#releasedIndex = from.index;
      return { wal, metadata, hardState, entries, snapshots };
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /**
   * Returns the newest valid snapshot records (up to the last commit index), oldest first, going
   * back at least to a snapshot at or before `index`, if there is such a snapshot. It changes
   * nothing, so a member can use it to choose where to open the log. Only as many trailing segments
   * are read as needed.
   */
  static async readSnapshots(
    dir: string,
    index: number,
    disk: Disk,
  ): Promise<readonly WalSnapshot[]> {
    const segments = segmentsAmong(await disk.list(dir));
    const nothing = { index: Number.MAX_SAFE_INTEGER, term: 0 };
    for (let count = 1; ; count *= 2) {
      const newest = segments.slice(-count);
      const replayed = await replaySegments(disk, dir, newest, nothing, 'markers');
      const { snapshots } = replayed;
      if (count >= segments.length || snapshots.some((s) => s.index <= index)) return snapshots;
    }
  }

  /** Like `open`, but read-only, for a WAL that is not in use. A torn end is left as it is. */
  static async read(dir: string, from: Position, disk: Disk): Promise<Omit<OpenedWal, 'wal'>> {
    const segments = segmentsFrom(dir, segmentsAmong(await disk.list(dir)), from.index);
    return await replaySegments(disk, dir, segments, from, 'read');
  }

  private constructor(
    dir: string,
    disk: Disk,
    lock: DiskLock,
    metadata: Uint8Array,
    state: WalState,
    options: WalOptions,
  ) {
    this.#dir = dir;
    this.#disk = disk;
    this.#lock = lock;
    this.#metadata = metadata;
    this.#segments = [...state.segments];
    this.#tail = state.tail;
    this.#offset = state.offset;
    this.#lastIndex = state.lastIndex;
    this.#hardState = state.hardState;
    this.#commitIndex = state.hardState.commit;
    this.#syncedOffset = state.offset;
    this.#isSyncing = options.isSynced !== false;
    this.#marksSyncs = this.#isSyncing && state.isFilled;
    this.#encoder = state.encoder;
    this.#segmentBytes = segmentBytesOf(options);
    this.#filledBytes = this.#segmentBytes;
    this.#largeWriteBytes = options.largeWriteBytes ?? limits.walLargeWriteBytes;
    this.#segmentsKept = options.segmentsKept ?? limits.walSegmentsKeptDefault;
    this.#clock = options.clock ?? systemClock;
    this.#metrics = options.metrics;
    this.#fillStepBytes = options.fillStepBytes ?? limits.walFillStepBytes;
    this.#pipeline = new SegmentPipeline(disk, dir, this.#segmentBytes, this.#fillStepBytes);
  }

  /**
   * Resolves when the entries and then the hard state are written, and synced if `mustSync`.
   * Entries, a new term and a new vote need a sync; a commit index alone does not. The entries'
   * bytes must not change until the append resolves.
   */
  append(
    entries: readonly Entry[],
    hardState: HardState | undefined,
    mustSync: boolean,
  ): Promise<void> {
    const state = hardState === undefined || isEmpty(hardState) ? undefined : hardState;
    this.#commitIndex = state?.commit ?? this.#commitIndex;
    return this.#enqueue(entries, state, undefined, mustSync);
  }

  get metadata(): Uint8Array {
    return this.#metadata;
  }

  /** The commit index of the last hard state, even if its append has not been written yet. */
  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** Durably records that a snapshot of this index exists, so that a replay may start from it. */
  saveSnapshot(snapshot: WalSnapshot): Promise<void> {
    if (snapshot.index > 0 && snapshot.confState === undefined) {
      return Promise.reject(new Error(`wal: snapshot ${snapshot.index} has no conf state`));
    }
    return this.#enqueue([], undefined, snapshot, true);
  }

  /**
   * Removes segments needed only for entries up to `index`, keeping `segmentsKept`. The oldest goes
   * first, so that a crash leaves no gap.
   */
  releaseBefore(index: number): Promise<void> {
    this.#releasedIndex = index;
    return this.#queueRelease(index, this.#segmentsKept);
  }

  /** Makes room on a full volume, by removing the obsolete segments that `--max-wals` keeps. */
  releaseUnneeded(): Promise<void> {
    this.#isShortOfRoom = true;
    this.#disk.share?.hurry();
    return this.#queueRelease(this.#releasedIndex, 1);
  }

  #queueRelease(index: number, segmentsKept: number): Promise<void> {
    const released = this.#releasing.then(() => this.#release(index, segmentsKept));
    this.#releasing = released.catch(() => {});
    return released;
  }

  /** Writes and syncs pending appends, then releases the files and the lock. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#flushing;
    await this.#releasing;
    try {
      if (this.#failure === undefined && !this.#isSynced()) await this.#sync(this.#tail);
    } finally {
      this.#failure ??= new Error('wal: closed');
      await this.#pipeline.close();
      await this.#tail.close();
      await this.#lock.release();
    }
  }

  #enqueue(
    entries: readonly Entry[],
    hardState: HardState | undefined,
    snapshot: WalSnapshot | undefined,
    mustSync: boolean,
  ): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#waiting.length >= limits.walWaitingAppendsMax) {
      // Later appends would leave a gap where this append belongs, so the WAL fails for good.
      return Promise.reject(this.#fail(new Error('too many appends are waiting'), []));
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ entries, hardState, snapshot, mustSync, resolve, reject });
      this.#flushing ??= this.#flush();
    });
  }

  async #flush(): Promise<void> {
    while (this.#waiting.length > 0 && this.#failure === undefined) {
      const batch = this.#waiting;
      this.#waiting = [];
      try {
        await this.#write(batch);
        for (const append of batch) append.resolve();
        if (this.#offset >= this.#segmentBytes) await this.#cut();
        else this.#pipeline.prepare(this.#nextSeq(), this.#dueZeroBytes);
      } catch (error) {
        this.#fail(error, batch);
      }
    }
    this.#flushing = undefined;
  }

  /**
   * Whether it pays to fill a segment with zeros. A sync that only overwrites zeros needs no write
   * to the file system's journal, but the disk then writes every byte twice. That pays only for
   * small writes.
   */
  get #hasSmallWrites(): boolean {
    return this.#writeBytes < this.#largeWriteBytes;
  }

  /**
   * How many zeros the next segment should have by now. It is filled while small writes take the
   * current segment from a quarter to three quarters full.
   */
  get #dueZeroBytes(): number {
    const smallBytes = this.#offset - (this.#isShortOfRoom ? 0 : this.#largeBytes);
    return Math.ceil(2 * (smallBytes - this.#segmentBytes / 4));
  }

  /**
   * Prepares for a write that makes the file grow up to `end`. If writes are small, a step of zeros
   * is added for the writes that follow. A growing file never gets the exact size of a filled
   * segment. The size tells a start that the last write may have failed on newly allocated blocks
   * (tail.ts).
   */
  async #extend(file: DiskFile, end: number): Promise<void> {
    const stepEnd = Math.min(end + this.#fillStepBytes, this.#segmentBytes - LENGTH_FIELD_BYTES);
    let to = this.#hasSmallWrites ? stepEnd : end;
    if (end === this.#segmentBytes) to = end + LENGTH_FIELD_BYTES;
    await fillWithZeros(file, end, to);
    this.#filledBytes = to;
    this.#mayEndInZeros ||= to > end;
  }

  /** Writes a batch, durably if any of its appends asks for that. */
  async #write(batch: readonly Append[]): Promise<void> {
    const encoder = this.#encoder;
    let mustSync = false;
    for (const append of batch) {
      // The mark tells a later reader that bytes missing before this offset were lost by the disk,
      // and are not a torn write.
      if (append.mustSync && this.#marksSyncs && !isNothing(append)) {
        encoder.markSynced(this.#syncedOffset, this.#offset);
      }
      const last = append.entries.at(-1);
      for (const entry of append.entries) {
        encoder.entry(entry);
        // The last entry stays in the encoder, so that the final write, which syncs, is not empty.
        if (encoder.byteLength >= WRITE_CHUNK_BYTES && entry !== last) {
          await this.#writeEncoded(this.#tail, false);
        }
      }
      if (last !== undefined) this.#lastIndex = last.index;
      if (append.hardState !== undefined) {
        encoder.state(append.hardState);
        this.#hardState = append.hardState;
      }
      if (append.snapshot !== undefined) {
        encoder.record(RecordType.snapshot, encodeSnapshot(append.snapshot));
        this.#lastIndex = Math.max(this.#lastIndex, append.snapshot.index);
      }
      mustSync ||= append.mustSync;
    }
    await this.#writeEncoded(this.#tail, mustSync);
  }

  /** Writes the encoder's contents at the current offset and advances it. */
  async #writeEncoded(file: DiskFile, mustSync: boolean): Promise<void> {
    const bytes = this.#encoder.bytes();
    if (bytes.length === 0) return;
    const end = this.#offset + bytes.length;
    if (this.#filledBytes < end && end <= this.#segmentBytes) await this.#extend(file, end);
    const started = this.#clock.monotonicMs();
    const unsyncedBytes = end - this.#syncedOffset;
    if (mustSync) this.#disk.share?.logWriteBegan();
    // A durable write does not sync earlier writes. If there are any, sync the whole file, or a
    // power loss could leave a hole where the log would end.
    const inOneTrip = mustSync && this.#isSynced();
    if (inOneTrip) await file.writeDurably(bytes, this.#offset);
    else await file.write(bytes, this.#offset);
    this.#offset = end;
    if (!this.#hasSmallWrites) this.#largeBytes += bytes.length;
    if (inOneTrip) this.#syncedOffset = this.#offset;
    const seconds = (this.#clock.monotonicMs() - started) / 1000;
    this.#metrics?.onWrite(bytes.length, seconds);
    if (inOneTrip) this.#metrics?.onFsync(seconds);
    this.#encoder.clear();
    if (!mustSync) return;
    if (!inOneTrip) await this.#sync(file);
    this.#writeBytes += (unsyncedBytes - this.#writeBytes) / 8;
    this.#disk.share?.logWriteEnded(unsyncedBytes);
  }

  #isSynced(): boolean {
    return this.#syncedOffset === this.#offset;
  }

  async #sync(file: DiskFile): Promise<void> {
    const started = this.#clock.monotonicMs();
    await file.sync();
    this.#syncedOffset = this.#offset;
    this.#metrics?.onFsync((this.#clock.monotonicMs() - started) / 1000);
  }

  /**
   * Rotates to the next segment. The old segment must first end with its last record and be synced,
   * because only the last file may have a torn end. The new segment is renamed once its header is
   * durable, so every `.wal` file starts intact. A crash before the rename leaves a `.tmp` file,
   * and the old segment is still the last. Appends wait meanwhile, and each step costs them a turn
   * of the event loop.
   */
  async #cut(): Promise<void> {
    const old = this.#tail;
    if (this.#mayEndInZeros) await old.truncate(this.#offset);
    if (this.#mayEndInZeros || !this.#isSynced()) await this.#sync(old);
    this.#mayEndInZeros = false;
    const segment = segmentOf(this.#nextSeq(), this.#lastIndex + 1);
    const { file, path, filledBytes } = await this.#pipeline.take(segment.seq, this.#dueZeroBytes);
    this.#filledBytes = filledBytes;
    this.#largeBytes = 0;
    this.#isShortOfRoom = false;
    this.#marksSyncs = this.#isSyncing;
    if (this.#marksSyncs) this.#encoder.markSynced(0, 0);
    this.#encoder.crcRecord();
    this.#encoder.record(RecordType.metadata, this.#metadata);
    if (!isEmpty(this.#hardState)) this.#encoder.state(this.#hardState);
    this.#tail = file;
    this.#offset = 0;
    this.#syncedOffset = 0;
    await this.#writeEncoded(file, true);
    await this.#disk.rename(path, `${this.#dir}/${segment.name}`);
    await this.#disk.syncDir(this.#dir);
    this.#segments.push(segment);
    // The old segment is durable, so a failure to close it changes nothing.
    this.#releasing = this.#releasing.then(() => old.close()).catch(() => {});
  }

  #nextSeq(): number {
    const last = this.#segments.at(-1);
    assert(last !== undefined, 'an open log has a segment');
    return last.seq + 1;
  }

  #fail(error: unknown, batch: readonly Append[]): Error {
    const failure = new Error(`wal: ${this.#dir} can no longer be written`, { cause: error });
    this.#failure = failure;
    this.#disk.share?.logWriteEnded(0);
    for (const append of batch) append.reject(failure);
    for (const append of this.#waiting) append.reject(failure);
    this.#waiting = [];
    return failure;
  }

  async #release(index: number, segmentsKept: number): Promise<void> {
    if (this.#segmentsKept === 0) return;
    let removed = false;
    while (this.#segments.length > segmentsKept) {
      const [oldest, next] = this.#segments;
      if (oldest === undefined || next === undefined || next.firstIndex > index) break;
      await this.#disk.remove(`${this.#dir}/${oldest.name}`);
      this.#segments.shift();
      removed = true;
    }
    if (removed) await this.#disk.syncDir(this.#dir);
  }
}

type WalState = {
  readonly segments: readonly Segment[];
  readonly tail: DiskFile;
  readonly isFilled: boolean;
  /** The last segment is durable up to this offset. */
  readonly offset: number;
  readonly lastIndex: number;
  readonly hardState: HardState;
  readonly encoder: RecordEncoder;
};

/** Builds the WAL under a temporary name, and renames the folder once everything is durable. */
async function createFolder(
  dir: string,
  segment: Segment,
  header: Uint8Array,
  disk: Disk,
  options: WalOptions,
): Promise<DiskFile> {
  const temporary = `${dir}.tmp`;
  await disk.removeDir(temporary);
  await disk.makeDir(temporary);
  const file = await disk.open(`${temporary}/${segment.name}`, 'create');
  try {
    await fillWithZeros(file, 0, segmentBytesOf(options));
    await file.writeDurably(header, 0);
    await disk.syncDir(temporary);
    await disk.rename(temporary, dir);
    await disk.syncDir(parentOf(dir));
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

function segmentBytesOf(options: WalOptions): number {
  return options.segmentBytes ?? limits.walSegmentBytes;
}

function isNothing({ entries, hardState, snapshot }: Append): boolean {
  return entries.length === 0 && hardState === undefined && snapshot === undefined;
}

function isEmpty(state: HardState): boolean {
  return state.term === 0 && state.vote === 0n && state.commit === 0;
}

function parentOf(path: string): string {
  const cut = path.lastIndexOf('/');
  return cut <= 0 ? '/' : path.slice(0, cut);
}
