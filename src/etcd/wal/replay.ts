import { equalBytes } from '../../base/bytes.ts';
import type { Disk } from '../io/disk.ts';
import {
  decodeEntry,
  decodeHardState,
  type Entry,
  type HardState,
} from '../proto/generated/raftpb.ts';
import { decodeSnapshot, type Snapshot as WalSnapshot } from '../proto/generated/walpb.ts';
import { lookBehind } from './lost-records.ts';
import { RecordType } from './record.ts';
import type { Segment } from './segment.ts';
import { type Chunk, SegmentReader } from './segment-reader.ts';

/** The log says something that cannot be true. Nobody repairs this silently: the operator must know. */
export class WalCorruptError extends Error {
  override readonly name = 'WalCorruptError';
  readonly path: string;
  readonly offset: number;

  constructor(path: string, offset: number, reason: string, options?: ErrorOptions) {
    super(`wal: ${path} at offset ${offset}: ${reason}`, options);
    this.path = path;
    this.offset = offset;
  }
}

/**
 * Records are missing that had been on the disk, so they were promised. Cutting the log there would
 * lose them without a word, and votes with them.
 */
export class WalLossError extends WalCorruptError {
  constructor(path: string, offset: number, evidence: string) {
    super(
      path,
      offset,
      `the disk lost records that it had confirmed (${evidence}); nothing was changed. If other ` +
        'members have the data, remove this one and add it again with an empty data directory; if ' +
        'not, `etcd-ts db check` and `etcd-ts db surgery` say what is left',
    );
  }
}

export type Position = { readonly index: number; readonly term: number };

export type Replayed = {
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  /** The entries behind the position, each index once. */
  readonly entries: readonly Entry[];
  /** Snapshot records that count: up to the last commit index. */
  readonly snapshots: readonly WalSnapshot[];
  /** Index of the last entry or snapshot record, wherever it stands in the log. */
  readonly lastIndex: number;
  /** Running CRC and file offset behind the last good record of the last segment. */
  readonly crc: number;
  readonly offset: number;
  readonly end: SegmentEnd;
};

/** What a start has to see to in the last segment. */
export type SegmentEnd = {
  /** Why the record at the end is torn; undefined: the last one is whole. */
  readonly torn: string | undefined;
  /** Behind it there are only the zeros that the file was made with. */
  readonly isEmptyBehind: boolean;
  /** The good records as they were read: the disk may lack any of them. */
  readonly chunks: readonly Chunk[];
  /** Up to here every block of the file has been written to before; 0: that is not known. */
  readonly filledBytes: number;
};

/**
 * What the last segment's end is read for: `markers` takes what is there, `read` refuses a log that
 * lost records, `open` also wants to know what is to be done before it is written to, and
 * `open-lossy` does so with a log that was never synced.
 */
export type Purpose = 'markers' | 'read' | 'open' | 'open-lossy';

/**
 * The segments needed to read from `index` on: the last one whose name promises nothing later, and
 * all behind it, without a gap.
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
        `wal: ${dir} misses the segment between ${previous.name} and ${segment.name}`,
      );
    }
  });
  return needed;
}

/** Reads the segments in order and changes nothing. Only the last one may end torn. */
export async function replaySegments(
  disk: Disk,
  dir: string,
  segments: readonly Segment[],
  from: Position,
  purpose: Purpose,
): Promise<Replayed> {
  const replay = new Replay(from);
  let crc = 0;
  let offset = 0;
  let end: SegmentEnd = { torn: undefined, isEmptyBehind: true, chunks: [], filledBytes: 0 };
  for (const segment of segments) {
    const path = `${dir}/${segment.name}`;
    const isLast = segment === segments.at(-1);
    const file = await disk.open(path, 'read');
    try {
      const fileBytes = await file.size();
      const reader = new SegmentReader(file, fileBytes, isLast, crc);
      const isOpening = isLast && purpose.startsWith('open');
      if (isOpening) reader.keepChunks();
      if (purpose === 'markers') reader.reuseBuffer();
      const torn = await readSegment(reader, path, isLast, replay);
      ({ crc, offset } = reader);
      if (!isLast || purpose === 'markers') continue;
      const { isEmpty, loss } = await lookBehind(file, offset, fileBytes);
      if (loss !== undefined && purpose !== 'open-lossy')
        throw new WalLossError(path, offset, loss);
      const filledBytes = reader.endsOwn || purpose === 'open-lossy' ? fileBytes : 0;
      const chunks = isOpening ? reader.chunks() : [];
      end = { torn, isEmptyBehind: isEmpty, chunks, filledBytes };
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
): Promise<string | undefined> {
  for (;;) {
    replay.skipApplied(reader);
    const offset = reader.offset;
    const step = reader.next();
    if (step.kind === 'more') await reader.fill(step.bytes);
    else if (step.kind === 'end') return undefined;
    else if (step.kind === 'corrupt') throw new WalCorruptError(path, offset, step.reason);
    else if (step.kind === 'record') replay.record(step.type, step.data, path, offset);
    else if (isLast) return step.reason;
    else throw new WalCorruptError(path, offset, `${step.reason}, and it is not the last file`);
  }
}

/** What the records read so far add up to. */
class Replay {
  readonly #from: Position;
  readonly #entries: Entry[] = [];
  readonly #snapshots: WalSnapshot[] = [];
  /** The term of the entry at the position itself, as the log has it; undefined: it has none. */
  #termAtFrom: number | undefined;
  #metadata: Uint8Array | undefined;
  #hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  #lastIndex = 0;

  constructor(from: Position) {
    this.#from = from;
  }

  /** Has the same effect as passing each of the skipped entries to `record`. */
  skipApplied(reader: SegmentReader): void {
    const last = reader.skipEntriesBelow(this.#from.index);
    if (last === undefined) return;
    this.#lastIndex = last;
    this.#termAtFrom = undefined;
    this.#entries.length = 0;
  }

  record(type: number, data: Uint8Array, path: string, offset: number): void {
    switch (type) {
      case RecordType.entry:
        this.#entry(decode(decodeEntry, data, path, offset), path, offset);
        break;
      case RecordType.state:
        this.#hardState = decode(decodeHardState, data, path, offset);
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

  result(path: string, crc: number, offset: number, end: SegmentEnd): Replayed {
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

  /** An entry replaces the one of its index and all behind it: a new leader overwrote them. */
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
   * A snapshot of this member's own is of an entry in its log. One from the leader is not, and
   * replaced the whole log: what was read so far are entries that were never committed. Behind the
   * snapshot they would make up a log that no other member has (raft's Log Matching).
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
