import { assert } from '../../../base/assert.ts';
import { entryBytes, writeEntryAt } from '../../../proto/entry-bytes.ts';
import { varintBytes, writeVarint } from '../../../proto/fields.ts';
import {
  decodeEntry,
  decodeHardState,
  type Entry,
  encodeHardState,
  type HardState,
  type HardStateInit,
} from '../../../proto/generated/raftpb.ts';
import { Reader } from '../../../proto/wire.ts';
import { recordCrc } from './record-crc.ts';
import { SYNCED_MARK_BYTES, writeSyncedMark } from './synced-mark.ts';

/**
 * One record of a WAL segment, as etcd writes it:
 *
 *     0        4        8                                        8 + record   (multiple of 8)
 *     +--------+--------+----+---------+----+---------+----+------+-----------+
 *     | low 32 | hi 24 p| 08 | type    | 10 | crc     | 1a | size | data | pad |
 *     +--------+--------+----+---------+----+---------+----+------+-----------+
 *      length field, LE  walpb.Record                                    0..7 zeros
 *
 * The length field counts the protobuf record alone; `p` is 0x80 | pad, or 0 without pad. As every
 * record ends on a multiple of 8, a length field never straddles a sector and so is never torn.
 * A length of zero is where the segment ends: the rest of the file is preallocated.
 *
 * `crc` is CRC-32C over the data of all records so far, across files: each value continues the one
 * before. A crc record (first in each file) carries that value over and adds nothing to it.
 *
 * In front of the type there may be a mark (`synced-mark.ts`).
 */
export const RecordType = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

export const LENGTH_FIELD_BYTES = 8;
/** The unit in which a disk keeps or loses a write. */
export const SECTOR_BYTES = 512;
export const DATA_TAG = 0x1a;
/** The bytes before a record's data size: length field, two tagged values and the data tag. */
const FIXED_BYTES = LENGTH_FIELD_BYTES + 2 + 1 + 5 + 1;
const FIRST_BUFFER_BYTES = 64 * 1024;
/** The encoder gives up a buffer that an unusual batch has grown beyond this size. */
const KEPT_BUFFER_BYTES = 4 * 1024 * 1024;

/** The upper half of the length field of a record with `pad` bytes of padding. */
export function padField(pad: number): number {
  return pad === 0 ? 0 : (0x80 | pad) * 0x1_00_00_00;
}

/**
 * Decodes an entry, and throws if the data is really a hard state. A record's type has no checksum,
 * and one flipped bit turns a hard state into an entry. The hard state's term is then read as the
 * entry's type, so the entry looks like a configuration change without data. A real configuration
 * change always has data.
 */
export function entryOfRecord(data: Uint8Array): Entry {
  const entry = decodeEntry(data);
  if (entry.type !== 0 && entry.data.length === 0) throw new Error('the entry is a hard state');
  return entry;
}

/**
 * Decodes a hard state, and throws if the data is really an entry. An entry that is read as a hard
 * state has a vote without a term, or has a fourth field.
 */
export function stateOfRecord(data: Uint8Array): HardState {
  const state = decodeHardState(data);
  let isEntry = state.term === 0 && state.vote !== 0n;
  for (const reader = new Reader(data); reader.pos < reader.end; ) {
    const tag = reader.tag();
    isEntry ||= tag >>> 3 === 4;
    reader.skip(tag);
  }
  if (isEntry) throw new Error('the hard state is an entry');
  return state;
}

/**
 * Encodes records one after the other into one buffer and keeps the running CRC. The encoder owns
 * the buffer: what `bytes()` returns is valid until `clear()` or the next record.
 */
export class RecordEncoder {
  #buffer = Buffer.alloc(FIRST_BUFFER_BYTES);
  #view = new DataView(this.#buffer.buffer);
  #end = 0;
  #crc: number;
  /** The next record's mark: the synced offset, and the buffer's position in the file. */
  #mark: { readonly synced: number; readonly bufferAt: number } | undefined;

  constructor(crc: number) {
    this.#crc = crc;
  }

  get crc(): number {
    return this.#crc;
  }

  get byteLength(): number {
    return this.#end;
  }

  bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#end);
  }

  clear(): void {
    this.#end = 0;
    if (this.#buffer.length > KEPT_BUFFER_BYTES) this.#allocate(FIRST_BUFFER_BYTES);
  }

  /** Marks the next record with the `synced` offset. The buffer will be written at `bufferAt`. */
  markSynced(synced: number, bufferAt: number): void {
    this.#mark = { synced, bufferAt };
  }

  entry(entry: Entry): void {
    const size = entryBytes(entry);
    const start = this.#begin(size);
    writeEntryAt(this.#buffer, start, entry);
    this.#finish(RecordType.entry, start, size);
  }

  state(state: HardStateInit): void {
    this.record(RecordType.state, encodeHardState(state));
  }

  record(type: number, data: Uint8Array): void {
    const start = this.#begin(data.length);
    this.#buffer.set(data, start);
    this.#finish(type, start, data.length);
  }

  /** Writes the record that carries the running CRC into a new file. It has no data field. */
  crcRecord(): void {
    this.#ensure(FIXED_BYTES + SYNCED_MARK_BYTES + 8);
    this.#close(RecordType.crc, this.#end + LENGTH_FIELD_BYTES + 2, 0, false);
  }

  /** Reserves space and returns the data's position, assuming the usual five-byte CRC. */
  #begin(size: number): number {
    assert(size < 2 ** 31, 'a WAL record holds less than 2 GiB');
    this.#ensure(FIXED_BYTES + SYNCED_MARK_BYTES + 5 + size + 8);
    return this.#end + this.#markBytes() + FIXED_BYTES + varintBytes(size);
  }

  #markBytes(): number {
    return this.#mark === undefined ? 0 : SYNCED_MARK_BYTES;
  }

  #finish(type: number, start: number, size: number): void {
    this.#crc = recordCrc(this.#view, start, start + size, this.#crc);
    const shift = 5 - varintBytes(this.#crc);
    if (shift > 0) this.#buffer.copyWithin(start - shift, start, start + size);
    this.#close(type, start - shift, size, true);
  }

  /** Writes the header and padding around the data already at `start`. */
  #close(type: number, start: number, size: number, hasData: boolean): void {
    const buffer = this.#buffer;
    const begin = this.#end;
    let at = begin + LENGTH_FIELD_BYTES;
    if (this.#mark !== undefined) {
      const { synced, bufferAt } = this.#mark;
      writeSyncedMark(buffer, at, synced, bufferAt + begin, this.#crc);
      at += SYNCED_MARK_BYTES;
      this.#mark = undefined;
    }
    buffer[at] = 0x08;
    buffer[at + 1] = type;
    buffer[at + 2] = 0x10;
    at = writeVarint(buffer, at + 3, this.#crc);
    if (hasData) {
      buffer[at] = DATA_TAG;
      at = writeVarint(buffer, at + 1, size);
      assert(at === start, 'the data of a WAL record directly follows its size');
      at += size;
    }
    const recordBytes = at - begin - LENGTH_FIELD_BYTES;
    const pad = -recordBytes & 7;
    this.#view.setUint32(begin, recordBytes, true);
    this.#view.setUint32(begin + 4, padField(pad), true);
    for (let i = 0; i < pad; i += 1) buffer[at + i] = 0;
    this.#end = at + pad;
  }

  #ensure(more: number): void {
    const needed = this.#end + more;
    if (needed <= this.#buffer.length) return;
    const written = this.bytes();
    this.#allocate(2 ** Math.ceil(Math.log2(needed)));
    this.#buffer.set(written);
  }

  #allocate(bytes: number): void {
    this.#buffer = Buffer.alloc(bytes);
    this.#view = new DataView(this.#buffer.buffer);
  }
}
