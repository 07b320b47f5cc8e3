import { crc32c } from '@node-rs/crc32';
import { decodeRecord } from '../../../proto/generated/walpb.ts';
import type { DiskFile } from '../file-system/disk.ts';
import { ChunkReader } from './chunk-reader.ts';
import { CrcChainVerifier } from './crc-chain-verifier.ts';
import { LENGTH_FIELD_BYTES, padField, RecordType, SECTOR_BYTES } from './record.ts';
import { recordCrc } from './record-crc.ts';
import { readSyncedMark } from './synced-mark.ts';

/** The longest field that `#field` reads: a tag and a varint of 49 bits. */
const FIELD_BYTES_MAX = 8;

/**
 * The result of reading at the reader's offset:
 * - `record`: a complete record with a valid CRC. `data` is a view into the reader's buffer.
 * - `end`: the segment ends here, at a zero length or exactly at the end of the file.
 * - `torn`: a write that a crash cut short; only the last file may end so, and is repaired.
 * - `corrupt`: data that was damaged after it was written.
 * - `more`: call `fill` and ask again.
 */
export type ReadStep =
  | { readonly kind: 'record'; readonly type: number; readonly data: Uint8Array }
  | { readonly kind: 'end' }
  | { readonly kind: 'torn'; readonly reason: string }
  | { readonly kind: 'corrupt'; readonly reason: string }
  | { readonly kind: 'more'; readonly bytes: number };

/** Bytes as they were read, with their file offset. */
export type Chunk = { readonly at: number; readonly bytes: Uint8Array };

/** Consecutive entry records, and the running CRC after them. */
type Run = { readonly bytes: number; readonly crc: number; readonly lastIndex: number };

const end: ReadStep = { kind: 'end' };
const noData = new Uint8Array(0);

/**
 * Reads the records of one segment in order, following etcd's rules for torn and corrupt records.
 * Records are views into buffers that are never overwritten, unless `fill` is told that they may
 * be.
 */
export class SegmentReader {
  readonly #chunks: ChunkReader;
  readonly #fileBytes: number;
  readonly #isLast: boolean;
  #crc: number;
  #buffer: Buffer = Buffer.alloc(0);
  #view: DataView = new DataView(new ArrayBuffer(0));
  /** File offset of the first byte of the buffer. */
  #bufferStart = 0;
  #offset = 0;
  #endsOwn = false;
  #isInOwnSave = false;
  readonly #chain = new CrcChainVerifier();
  /** The position in the buffer at which `#field` reads next. */
  #cursor = 0;

  constructor(file: DiskFile, fileBytes: number, isLast: boolean, crc: number) {
    this.#chunks = new ChunkReader(file, fileBytes);
    this.#fileBytes = fileBytes;
    this.#isLast = isLast;
    this.#crc = crc;
  }

  /** The offset of the next record. Everything before it is verified. */
  get offset(): number {
    return this.#offset;
  }

  /** The running CRC after the last record. */
  get crc(): number {
    return this.#crc;
  }

  /**
   * True if etcd-ts wrote the last records, as their synced marks show. In that case, a file with a
   * segment's exact size was filled with zeros. Go etcd's files have that size too, but their
   * preallocated blocks were never written.
   */
  get endsOwn(): boolean {
    return this.#endsOwn;
  }

  /** The bytes of the good records since the last `fill`. */
  consumed(): Chunk {
    const bytes = this.#buffer.subarray(0, this.#offset - this.#bufferStart);
    return { at: this.#bufferStart, bytes };
  }

  /** With `isDoneWith`, the next call may overwrite the records and chunks handed out so far. */
  async fill(bytes: number, isDoneWith = false): Promise<void> {
    const rest = this.#buffer.subarray(this.#offset - this.#bufferStart);
    const next = await this.#chunks.next(rest, bytes, isDoneWith);
    this.#buffer = next;
    this.#view = new DataView(next.buffer, next.byteOffset, next.length);
    this.#bufferStart = this.#offset;
  }

  /** Call it before closing the file. */
  finish(): Promise<void> {
    return this.#chunks.finish();
  }

  /**
   * Verifies and skips the entries below `index` without decoding them: most of what a restart
   * reads is already applied (wal.bench.ts measures this). Stops at any other record, and at an
   * entry that is damaged or has a synced mark, and leaves that record to `next`. Returns the last
   * index skipped, if any.
   */
  skipEntriesBelow(index: number): number | undefined {
    const run = this.#takeRun(index, undefined);
    return run.bytes === 0 ? undefined : run.lastIndex;
  }

  /** Like `skipEntriesBelow`, but hands over each entry's data, with its record's offset. */
  takeEntries(visit: (data: Uint8Array, offset: number) => void): void {
    const places: number[] = [];
    if (this.#takeRun(Number.POSITIVE_INFINITY, places).bytes === 0) return;
    const { buffer, byteOffset } = this.#buffer;
    for (let i = 0; i < places.length; i += 3) {
      const data = new Uint8Array(buffer, byteOffset + (places[i + 1] as number), places[i + 2]);
      visit(data, this.#bufferStart + (places[i] as number));
    }
  }

  /** For each record, `places` gets the record's start, and the start and size of its data. */
  #takeRun(index: number, places: number[] | undefined): Run {
    let run = this.#runBelow(index, 'together', places);
    if (!this.#chain.holds(this.#buffer, this.#crc)) {
      places?.splice(0);
      run = this.#runBelow(index, 'each', places);
    }
    if (run.bytes > 0) this.#noteMark(RecordType.entry, false);
    this.#crc = run.crc;
    this.#offset += run.bytes;
    return run;
  }

  /**
   * With `each`, verifies the CRC of each record. With `together`, only adds the records to
   * `#chain`, which the caller then verifies.
   */
  #runBelow(index: number, checked: 'each' | 'together', places: number[] | undefined): Run {
    const start = this.#offset - this.#bufferStart;
    const view = this.#view;
    const { length } = this.#buffer;
    let running = this.#crc;
    let lastIndex = 0;
    let at = start;
    while (at + LENGTH_FIELD_BYTES <= length) {
      const recordEnd = at + LENGTH_FIELD_BYTES + view.getUint32(at, true);
      const pad = (at - recordEnd) & 7;
      if (recordEnd + pad > length || view.getUint32(at + 4, true) !== padField(pad)) break;
      this.#cursor = at + LENGTH_FIELD_BYTES;
      if (this.#field(0x08) !== RecordType.entry) break;
      const crc = this.#field(0x10);
      const size = this.#field(0x1a);
      const dataAt = this.#cursor;
      if (crc !== crc >>> 0 || size < 0 || dataAt + size !== recordEnd) break;
      // The entry's type field is optional. Any type but EntryNormal needs the check in
      // `entryOfRecord`.
      if (this.#field(0x08) > 0) break;
      const entryIndex = this.#field(0x10) < 0 ? -1 : this.#field(0x18);
      if (entryIndex < 0 || entryIndex >= index || this.#cursor > recordEnd) break;
      if (checked === 'together') this.#chain.add(dataAt, recordEnd, crc);
      else if (recordCrc(view, dataAt, recordEnd, running) !== crc) break;
      places?.push(at, dataAt, size);
      running = crc;
      lastIndex = entryIndex;
      at = recordEnd + pad;
    }
    return { bytes: at - start, crc: running, lastIndex };
  }

  /** Consumes the varint field with this tag at the cursor; -1 if it is absent or too long. */
  #field(tag: number): number {
    const bytes = this.#buffer;
    let at = this.#cursor;
    if (at + FIELD_BYTES_MAX > bytes.length || bytes[at++] !== tag) return -1;
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = bytes[at++] as number;
      value |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.#cursor = at;
      return value;
    }
    return this.#longField(at, value);
  }

  /** The rest of a varint whose first 28 bits are `low`. */
  #longField(start: number, low: number): number {
    let high = 0;
    for (let at = start, shift = 0; shift < 21; shift += 7) {
      const byte = this.#buffer[at++] as number;
      high |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.#cursor = at;
      return high * 2 ** 28 + low;
    }
    return -1;
  }

  next(): ReadStep {
    const left = this.#fileBytes - this.#offset;
    if (left === 0) return end;
    if (left < LENGTH_FIELD_BYTES) return torn('the file ends inside a length field');
    const at = this.#offset - this.#bufferStart;
    if (this.#buffer.length - at < LENGTH_FIELD_BYTES) return more(LENGTH_FIELD_BYTES);
    const low = this.#buffer.readUInt32LE(at);
    const high = this.#buffer.readUInt32LE(at + 4);
    if (low === 0 && high === 0) return end;
    const recordBytes = low;
    const pad = -recordBytes & 7;
    // Stop here. Continuing from a wrong offset would hide the later records from `inspectTail`.
    if (high !== padField(pad)) return torn('the length and the padding of a record disagree');
    const total = LENGTH_FIELD_BYTES + recordBytes + pad;
    if (total > left) return torn(`a record of ${recordBytes} bytes does not fit into the file`);
    if (this.#buffer.length - at < total) return more(total);
    return this.#decode(at + LENGTH_FIELD_BYTES, recordBytes, pad, total);
  }

  #decode(at: number, recordBytes: number, pad: number, total: number): ReadStep {
    const bytes = this.#buffer.subarray(at, at + recordBytes);
    const record = maybeDecode(bytes);
    if (record === undefined) return this.#tornOr('unreadable record', at, recordBytes + pad);
    const data = record.data ?? noData;
    if (record.type === RecordType.crc) {
      if (this.#crc !== 0 && record.crc !== this.#crc) {
        return {
          kind: 'corrupt',
          reason: 'crc mismatch: the file does not continue the one before',
        };
      }
      this.#crc = record.crc;
    } else {
      const crc = crc32c(data, this.#crc);
      if (crc !== record.crc) return this.#tornOr('crc mismatch', at, recordBytes + pad);
      this.#crc = crc;
    }
    this.#noteMark(record.type, readSyncedMark(bytes, this.#offset, record.crc) !== undefined);
    this.#offset += total;
    return { kind: 'record', type: record.type, data };
  }

  /**
   * Tracks `endsOwn`. etcd-ts puts a synced mark only on the first entry of an append, so the
   * unmarked entries directly after that entry count as ours too.
   */
  #noteMark(type: number, isMarked: boolean): void {
    const isEntry = type === RecordType.entry;
    if (isMarked) this.#endsOwn = true;
    else if (isEntry && !this.#isInOwnSave) this.#endsOwn = false;
    this.#isInOwnSave = isEntry && (isMarked || this.#isInOwnSave);
  }

  /**
   * A bad record in the last file is torn if, in some sector, all of its bytes are zero. Such zeros
   * are preallocated space that the interrupted write never reached. Any other bad record is
   * corrupt.
   */
  #tornOr(reason: string, at: number, bytes: number): ReadStep {
    if (this.#isLast && this.#hasZeroSector(at, bytes)) return torn(reason);
    return { kind: 'corrupt', reason };
  }

  #hasZeroSector(at: number, bytes: number): boolean {
    const fileOffset = this.#bufferStart + at;
    let done = 0;
    while (done < bytes) {
      const share = Math.min(SECTOR_BYTES - ((fileOffset + done) % SECTOR_BYTES), bytes - done);
      const part = this.#buffer.subarray(at + done, at + done + share);
      if (part.every((byte) => byte === 0)) return true;
      done += share;
    }
    return false;
  }
}

function torn(reason: string): ReadStep {
  return { kind: 'torn', reason };
}

function more(bytes: number): ReadStep {
  return { kind: 'more', bytes };
}

function maybeDecode(
  bytes: Uint8Array,
): { type: number; crc: number; data?: Uint8Array } | undefined {
  try {
    return decodeRecord(bytes);
  } catch {
    return undefined;
  }
}
