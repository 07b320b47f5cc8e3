import { uint32At } from '../../../base/bytes.ts';
import { readEntryAt } from '../../../proto/entry-bytes.ts';
import { decodeEntry, type Entry } from '../../../proto/generated/raftpb.ts';

/**
 * Buffers incoming socket chunks and hands out byte ranges of known length. A range within one
 * chunk is a view; only a range that spans chunks is copied.
 */
export class ByteQueue {
  readonly #chunks: Uint8Array[] = [];
  #head = 0;
  #headOffset = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  /** The caller has checked that `length` bytes are there. */
  take(length: number): Uint8Array {
    const chunk = this.#chunks[this.#head];
    if (chunk !== undefined && chunk.length - this.#headOffset >= length) {
      const start = chunk.byteOffset + this.#headOffset;
      this.#skip(length);
      return new Uint8Array(chunk.buffer, start, length);
    }
    const joined = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const next = this.#chunks[this.#head] as Uint8Array;
      const part = next.subarray(this.#headOffset, this.#headOffset + length - filled);
      joined.set(part, filled);
      filled += part.length;
      this.#skip(part.length);
    }
    return joined;
  }

  /** Reads a big-endian uint64. Returns Infinity beyond the safe integer range. */
  takeUint64(): number {
    const chunk = this.#chunks[this.#head];
    let high: number;
    let low: number;
    if (chunk !== undefined && chunk.length - this.#headOffset >= 8) {
      high = uint32At(chunk, this.#headOffset);
      low = uint32At(chunk, this.#headOffset + 4);
      this.#skip(8);
    } else {
      const bytes = this.take(8);
      high = uint32At(bytes, 0);
      low = uint32At(bytes, 4);
    }
    return high > 0x1f_ffff ? Number.POSITIVE_INFINITY : high * 0x1_0000_0000 + low;
  }

  /** An encoded entry of this many bytes, whose data stays a view of the chunk. */
  takeEntry(length: number): Entry {
    const chunk = this.#chunks[this.#head];
    const start = this.#headOffset;
    if (chunk !== undefined && chunk.length - start >= length) {
      const entry = readEntryAt(chunk, start, start + length);
      if (entry !== undefined) {
        this.#skip(length);
        return entry;
      }
    }
    return decodeEntry(this.take(length));
  }

  #skip(length: number): void {
    this.#length -= length;
    this.#headOffset += length;
    if (this.#headOffset < (this.#chunks[this.#head] as Uint8Array).length) return;
    this.#head += 1;
    this.#headOffset = 0;
    if (this.#head < this.#chunks.length && this.#head < 64) return;
    this.#chunks.splice(0, this.#head);
    this.#head = 0;
  }
}

/** From this size on, a separate socket write is cheaper than a copy. */
const UNCOPIED_BYTES_MIN = 16 * 1024;

/** Bytes, or a number to be written as a big-endian uint64. */
type Part = Uint8Array | number;

/** Collects outgoing bytes, so that one write carries everything from one turn. */
export class FrameWriter {
  #chunks: Uint8Array[] = [];
  /** The short parts that follow `#chunks`. */
  #parts: Part[] = [];
  #partBytes = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  byte(value: number): void {
    this.#add(Uint8Array.of(value), 1);
  }

  uint64(value: number): void {
    this.#add(value, 8);
  }

  bytes(value: Uint8Array): void {
    if (value.length < UNCOPIED_BYTES_MIN) return this.#add(value, value.length);
    this.#join();
    this.#chunks.push(value);
    this.#length += value.length;
  }

  /** Like `take`, but does not copy large buffers, so that all followers share them. */
  takeChunks(): Uint8Array[] {
    this.#join();
    const chunks = this.#chunks;
    this.#chunks = [];
    this.#length = 0;
    return chunks;
  }

  take(): Uint8Array {
    return Buffer.concat(this.takeChunks());
  }

  #add(part: Part, bytes: number): void {
    this.#parts.push(part);
    this.#partBytes += bytes;
    this.#length += bytes;
  }

  #join(): void {
    if (this.#partBytes === 0) return;
    const joined = Buffer.allocUnsafe(this.#partBytes);
    let at = 0;
    for (const part of this.#parts) {
      if (typeof part === 'number') {
        at = joined.writeUInt32BE(Math.floor(part / 0x1_0000_0000), at);
        at = joined.writeUInt32BE(part >>> 0, at);
      } else {
        joined.set(part, at);
        at += part.length;
      }
    }
    this.#chunks.push(joined);
    this.#parts = [];
    this.#partBytes = 0;
  }
}

/** A malformed frame. Only the stream that carried it is closed. */
export class FrameError extends Error {
  override readonly name = 'FrameError';
}
