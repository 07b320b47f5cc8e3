import { equalBytes } from '../../../base/bytes.ts';
import type { HasExitReason } from '../../../base/reports/exit-reason.ts';
import type { Entry, HardState } from '../../../proto/generated/raftpb.ts';
import { decodeSnapshot, type Snapshot as WalSnapshot } from '../../../proto/generated/walpb.ts';
import type { Disk } from '../file-system/disk.ts';
import { inspectTail } from './lost-records.ts';
import { entryOfRecord, RecordType, stateOfRecord } from './record.ts';
import type { Segment } from './segment.ts';
import { type Chunk, SegmentReader } from './segment-reader.ts';

/** The WAL is inconsistent. This is never repaired silently: an administrator must know. */
export class WalCorruptError extends Error implements HasExitReason {
  override readonly name = 'WalCorruptError';
  readonly exitReason = 'DamagedData';
  readonly path: string;
  readonly offset: number;
  /** The last entry that the replay read before the damage. */
  lastGood: Position | undefined;

  constructor(path: string, offset: number, reason: string, options?: ErrorOptions) {
    super(`wal: ${path} at offset ${offset}: ${reason}`, options);
    this.path = path;
    this.offset = offset;
  }
}

/**
 * Records that had been synced, and so acknowledged, are missing. Truncating the log there would
 * silently lose entries and votes.
 */
export class WalLossError extends WalCorruptError {
  constructor(path: string, offset: number, evidence: string) {
    super(
      path,
      offset,
      `the disk lost records that it had confirmed (${evidence}); nothing was changed. If other ` +
        'members have the data, remove this one and add it again with an empty data directory; if ' +
        'not, `etcd-ts db surgery cut-log` keeps what is left',
    );
  }
}

export type Position = { readonly index: number; readonly term: number };

export type ReplayResult = {
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  /** The entries after the position `from`. Each index occurs once. */
  readonly entries: readonly Entry[];
  /**
   * The valid snapshot records. A record is valid if its index is at most the last commit index.
   */
  readonly snapshots: readonly WalSnapshot[];
  /** The index of the last entry or snapshot record, even if that record precedes `from`. */
  readonly lastIndex: number;
  /** Running CRC and file offset after the last good record of the last segment. */
  readonly crc: number;
  readonly offset: number;
  readonly end: SegmentEnd;
};

/** The condition of the last segment, which decides how it is reopened. */
export type SegmentEnd = {
  /** Why the final record is torn; undefined if it is complete. */
  readonly torn: string | undefined;
  /** True if only preallocated zeros follow the last record. */
  readonly isEmptyBehind: boolean;
  /**
   * The file's size if etcd-ts wrote its last records (`SegmentReader.endsOwn`) or the mode is
   * `lossy`. Otherwise 0.
   */
  readonly filledBytes: number;
};

/**
 * How the end of the last segment is treated. `markers` accepts whatever is there. `read` rejects a
 * log that lost records. `lossy` is for a log that was never synced, and tolerates loss.
 */
export type ReplayMode = 'markers' | 'read' | 'lossy';

/**
 * Receives the good records of the last segment, exactly as the replay has read them. A record may
 * exist only in the page cache, which the kernel may drop, so a second read might not find the same
 * bytes.
 */
export type ChunkSink = {
  /** If false, a chunk is overwritten after `take` has resolved. */
  readonly keeps: boolean;
  /** Never rejects. */
  take(chunk: Chunk): Promise<void>;
};

/**
 * Returns the segments needed to read from `index` on: the last segment that starts at or before
 * `index`, and all later segments. Throws if a segment is missing.
 */
export function segmentsFrom(dir: string, segments: readonly Segment[], index: number): Segment[] {
  let first = -1;
  segments.forEach((segment, i) => {
    if (segment.firstIndex <= index) first = i;
  });
  if (first === -1) throw new Error(`wal: ${dir} holds no segment for index ${index}`);
  const needed = segments.slice(first);
  needed.forEach((segment, i) => {
    const previous = needed[i - 1];
    if (previous !== undefined && segment.seq !== previous.seq + 1) {
      throw new Error(
        `wal: ${dir} is missing the segment between ${previous.name} and ${segment.name}`,
      );
    }
  });
  return needed;
}

/** Reads the segments in order and changes nothing. Only the last segment may have a torn end. */
export async function replaySegments(
  disk: Disk,
  dir: string,
  segments: readonly Segment[],
  from: Position,
  purpose: ReplayMode,
  sink?: ChunkSink,
): Promise<ReplayResult> {
  const replay = new Replay(from);
  let crc = 0;
  let offset = 0;
  let end: SegmentEnd = { torn: undefined, isEmptyBehind: true, filledBytes: 0 };
  for (const segment of segments) {
    const path = `${dir}/${segment.name}`;
    const isLast = segment === segments.at(-1);
    const file = await disk.open(path, 'read');
    try {
      const fileBytes = await file.size();
      const reader = new SegmentReader(file, fileBytes, isLast, crc);
      const torn = await readSegment(reader, path, isLast, replay, isLast ? sink : undefined);
      ({ crc, offset } = reader);
      if (!isLast || purpose === 'markers') continue;
      const { isEmpty, loss } = await inspectTail(file, reader, fileBytes);
      if (loss !== undefined && purpose !== 'lossy') throw new WalLossError(path, offset, loss);
      const filledBytes = reader.endsOwn || purpose === 'lossy' ? fileBytes : 0;
      end = { torn, isEmptyBehind: isEmpty, filledBytes };
    } catch (error) {
      if (error instanceof WalCorruptError) error.lastGood = replay.last;
      throw error;
    } finally {
      await file.close();
    }
  }
  return replay.result(`${dir}/${segments.at(-1)?.name}`, crc, offset, end);
}

/** Returns why the segment is torn at the reader's offset, or undefined when it ends cleanly. */
async function readSegment(
  reader: SegmentReader,
  path: string,
  isLast: boolean,
  replay: Replay,
  sink: ChunkSink | undefined,
): Promise<string | undefined> {
  let taking: Promise<void> | undefined;
  try {
    for (;;) {
      replay.plainEntries(reader, path);
      const offset = reader.offset;
      const step = reader.next();
      if (step.kind === 'record') {
        replay.record(step.type, step.data, path, offset);
        continue;
      }
      if (step.kind === 'corrupt') throw new WalCorruptError(path, offset, step.reason);
      if (step.kind === 'torn' && !isLast) {
        throw new WalCorruptError(path, offset, `${step.reason}, and it is not the last file`);
      }
      // The sink must be done with the previous chunk before `fill` may overwrite that chunk.
      await taking;
      const chunk = reader.consumed();
      taking = chunk.bytes.length > 0 ? sink?.take(chunk) : undefined;
      if (step.kind !== 'more') return step.kind === 'torn' ? step.reason : undefined;
      await reader.fill(step.bytes, !replay.holdsEntries && sink?.keeps !== true);
    }
  } finally {
    await Promise.all([taking, reader.finish()]);
  }
}

/** The accumulated result of the records read so far. */
class Replay {
  readonly #from: Position;
  readonly #entries: Entry[] = [];
  readonly #snapshots: WalSnapshot[] = [];
  /** The term of the entry at `#from.index`; undefined if the WAL has no such entry. */
  #termAtFrom: number | undefined;
  #metadata: Uint8Array | undefined;
  #hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  #lastIndex = 0;

  constructor(from: Position) {
    this.#from = from;
  }

  /** Entries are the only results that refer to the reader's buffers. */
  get holdsEntries(): boolean {
    return this.#entries.length > 0;
  }

  get last(): Position {
    return this.#entries.at(-1) ?? this.#from;
  }

  /** Consumes the next entries that have no synced mark. Does what `record` does, much faster. */
  plainEntries(reader: SegmentReader, path: string): void {
    const last = reader.skipEntriesBelow(this.#from.index);
    if (last !== undefined) {
      this.#lastIndex = last;
      this.#termAtFrom = undefined;
      this.#entries.length = 0;
    }
    reader.takeEntries((data, offset) => this.record(RecordType.entry, data, path, offset));
  }

  record(type: number, data: Uint8Array, path: string, offset: number): void {
    switch (type) {
      case RecordType.entry:
        this.#entry(decode(entryOfRecord, data, path, offset), path, offset);
        break;
      case RecordType.state:
        this.#hardState = decode(stateOfRecord, data, path, offset);
        break;
      case RecordType.metadata:
        if (this.#metadata !== undefined && !equalBytes(this.#metadata, data)) {
          throw new WalCorruptError(path, offset, 'metadata differs from the earlier files');
        }
        this.#metadata = Uint8Array.from(data);
        break;
      case RecordType.snapshot:
        this.#snapshot(decode(decodeSnapshot, data, path, offset), path, offset);
        break;
      case RecordType.crc:
        break;
      default:
        throw new WalCorruptError(path, offset, `unexpected record type ${type}`);
    }
  }

  result(path: string, crc: number, offset: number, end: SegmentEnd): ReplayResult {
    if (this.#metadata === undefined) {
      throw new WalCorruptError(path, offset, 'no metadata record: the file lost its header');
    }
    return {
      metadata: this.#metadata,
      hardState: this.#hardState,
      entries: this.#entries,
      snapshots: this.#snapshots.filter((s) => s.index <= this.#hardState.commit),
      lastIndex: this.#lastIndex,
      crc,
      offset,
      end,
    };
  }

  /**
   * An entry replaces the earlier entry with its index, and all entries after that index, because a
   * new leader has overwritten them.
   */
  #entry(entry: Entry, path: string, offset: number): void {
    this.#lastIndex = entry.index;
    if (entry.index <= this.#from.index) {
      this.#termAtFrom = entry.index === this.#from.index ? entry.term : undefined;
      this.#entries.length = 0;
      return;
    }
    const position = entry.index - this.#from.index - 1;
    if (position > this.#entries.length) {
      const expected = this.#from.index + this.#entries.length + 1;
      const reason = `entry ${entry.index} follows a gap: ${expected} was expected`;
      throw new WalCorruptError(path, offset, reason);
    }
    this.#entries.length = position;
    this.#entries.push(entry);
  }

  #snapshot(snapshot: WalSnapshot, path: string, offset: number): void {
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
    this.#snapshots.push(snapshot);
    if (snapshot.index === this.#from.index && snapshot.term !== this.#from.term) {
      const reason = `snapshot ${snapshot.index} has term ${snapshot.term}, not ${this.#from.term}`;
      throw new WalCorruptError(path, offset, reason);
    }
    if (snapshot.index === this.#from.index) this.#dropReplaced(snapshot);
  }

  /**
   * Drops the entries that a leader's snapshot replaced. A local snapshot matches an entry in the
   * log. A snapshot that matches no entry has replaced the whole log, so the entries read so far
   * were never committed; keeping them would violate raft's Log Matching property.
   */
  #dropReplaced(snapshot: WalSnapshot): void {
    if (this.#termAtFrom === snapshot.term) return;
    this.#termAtFrom = snapshot.term;
    this.#entries.length = 0;
  }
}

function decode<T>(
  decoder: (b: Uint8Array) => T,
  data: Uint8Array,
  path: string,
  offset: number,
): T {
  try {
    return decoder(data);
  } catch (cause) {
    throw new WalCorruptError(path, offset, 'unreadable record', { cause });
  }
}
