import { emptyBytes, uninitializedBytes } from '../base/bytes.ts';
import { bigVarintBytes, varintBytes, writeBigVarint, writeVarint } from './fields.ts';

/*
 * The protobuf wire format, read and written by the generated codecs.
 *
 *   message = { tag value }          tag = field number << 3 | wire type, as a varint
 *   wire type 0: varint              seven bits per byte, low bits first, at most ten bytes
 *             1: eight bytes         2: length (varint), then that many bytes
 *             5: four bytes          3, 4: group start and end (only ever skipped)
 *
 * Writing goes backwards, from the end of one reused buffer: a nested message is complete before
 * its length is written, so nothing is measured twice and an encoded message costs one allocation.
 */

const SCRATCH_BYTES = 64 * 1024;
/** A scratch buffer that grew beyond this size is released after use. */
const SCRATCH_BYTES_KEPT = 4 * 1024 * 1024;
/**
 * Short messages are cut from a shared buffer of this size, because allocating costs more than
 * encoding them. The buffer is small, since one long-lived message keeps all of it alive.
 */
const SHARED_BYTES = 16 * 1024;
const SHARED_MESSAGE_BYTES_MAX = 1024;
/**
 * The nesting limit. It keeps a hostile Txn within a tenth of Node's stack. The service enforces a
 * much lower limit, because every member must be able to decode every log entry
 * (service/txn-check.ts).
 */
export const nestingMax = 1_000;

const TWO_32 = 4294967296;
/** Converts between a bigint and its 32-bit halves with the fewest allocations. */
const scratchHalves = new DataView(new ArrayBuffer(8));

/** The unsigned 64-bit integer with these unsigned 32-bit halves. */
export function bigOf(high: number, low: number): bigint {
  scratchHalves.setUint32(0, high);
  scratchHalves.setUint32(4, low);
  return scratchHalves.getBigUint64(0);
}

/** The lower 32 bits, unsigned. */
export function lowHalf(value: bigint): number {
  scratchHalves.setBigInt64(0, value);
  return scratchHalves.getUint32(4);
}

/** The bytes are not a message of this type: truncated, overlong, badly nested, not UTF-8. */
export class DecodeError extends Error {
  override readonly name = 'DecodeError';
  readonly offset: number;

  constructor(reason: string, offset: number) {
    super(`${reason} at offset ${offset}`);
    this.offset = offset;
  }
}

const utf8Encoder = new TextEncoder();
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** A decoded message while its fields are still being filled in. */
export type Draft<T> = {
  -readonly [K in keyof T]: T[K] extends readonly (infer U)[] ? U[] : T[K];
};

/** Reads one message; `end` is the end of the innermost message entered. */
export class Reader {
  pos = 0;
  end: number;
  readonly #bytes: Uint8Array;
  /** Fetched once, because reading an array's `buffer` is a call into the runtime. */
  #memory: ArrayBufferLike | undefined;
  #depth = 0;
  // The last varint read, as two unsigned 32-bit halves.
  #low = 0;
  #high = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.end = bytes.length;
  }

  tag(): number {
    const at = this.pos;
    const tag = this.uint32();
    if (tag >>> 3 === 0 || this.#high !== 0) throw new DecodeError('illegal field tag', at);
    return tag;
  }

  /** Narrows to the message that starts here and returns the outer end for `leave`. */
  enter(): number {
    const length = this.#length();
    if (++this.#depth > nestingMax) throw new DecodeError('messages nested too deep', this.pos);
    const outer = this.end;
    this.end = this.pos + length;
    return outer;
  }

  leave(outer: number): void {
    this.#depth--;
    this.end = outer;
  }

  /** Narrows to a packed run of scalars; unlike `enter` it adds no nesting. */
  enterPacked(): number {
    const length = this.#length();
    const outer = this.end;
    this.end = this.pos + length;
    return outer;
  }

  leavePacked(outer: number): void {
    this.end = outer;
  }

  uint32(): number {
    const at = this.pos;
    if (at < this.end) {
      const first = this.#bytes[at] as number;
      if (first < 0x80) {
        this.pos = at + 1;
        this.#high = 0;
        return first;
      }
    }
    this.#varint();
    return this.#low;
  }

  /** Also reads enums, which are open: unknown values are kept. */
  int32(): number {
    return this.uint32() | 0;
  }

  bool(): boolean {
    const low = this.uint32();
    return low !== 0 || this.#high !== 0;
  }

  /** Clamps to the safe integer range; used for values from clients. */
  uint64Clamped(): number {
    const low = this.uint32();
    if (this.#high >= 0x200000) return Number.MAX_SAFE_INTEGER;
    return this.#high * TWO_32 + low;
  }

  int64Clamped(): number {
    const low = this.uint32();
    const high = this.#high | 0;
    if (high >= 0x200000) return Number.MAX_SAFE_INTEGER;
    if (high < -0x200000) return Number.MIN_SAFE_INTEGER;
    return Math.max(high * TWO_32 + low, Number.MIN_SAFE_INTEGER);
  }

  /** Throws outside the safe integer range; used for the log and for peers. */
  uint64Exact(): number {
    const at = this.pos;
    const low = this.uint32();
    if (this.#high >= 0x200000) throw new DecodeError('integer beyond 2^53', at);
    return this.#high * TWO_32 + low;
  }

  int64Exact(): number {
    const at = this.pos;
    const value = this.int64Clamped();
    if (Math.abs(value) === Number.MAX_SAFE_INTEGER) {
      throw new DecodeError('integer beyond 2^53', at);
    }
    return value;
  }

  uint64Big(): bigint {
    const low = this.uint32();
    if (this.#high === 0) return low === 0 ? 0n : BigInt(low);
    return bigOf(this.#high, low);
  }

  int64Big(): bigint {
    const low = this.uint32();
    scratchHalves.setUint32(0, this.#high);
    scratchHalves.setUint32(4, low);
    return scratchHalves.getBigInt64(0);
  }

  /** A view, not a copy: it keeps the whole input alive. */
  bytes(): Uint8Array {
    const length = this.#length();
    if (length === 0) return emptyBytes;
    const input = this.#bytes;
    this.#memory ??= input.buffer;
    const view = new Uint8Array(this.#memory, input.byteOffset + this.pos, length);
    this.pos += length;
    return view;
  }

  string(): string {
    const at = this.pos;
    const bytes = this.bytes();
    if (bytes.length === 0) return '';
    try {
      return utf8.decode(bytes);
    } catch {
      throw new DecodeError('string is not UTF-8', at);
    }
  }

  /** Steps over the value of a field that this version does not know. */
  skip(tag: number): void {
    switch (tag & 7) {
      case 0:
        this.#varint();
        return;
      case 1:
        this.#advance(8);
        return;
      case 2:
        this.#advance(this.#length());
        return;
      case 3:
        this.#skipGroup(tag >>> 3);
        return;
      case 5:
        this.#advance(4);
        return;
      default:
        throw new DecodeError(`illegal wire type ${tag & 7}`, this.pos);
    }
  }

  #skipGroup(field: number): void {
    if (++this.#depth > nestingMax) throw new DecodeError('groups nested too deep', this.pos);
    for (;;) {
      const tag = this.tag();
      if ((tag & 7) !== 4) {
        this.skip(tag);
        continue;
      }
      if (tag >>> 3 !== field) throw new DecodeError('group ends with another number', this.pos);
      this.#depth--;
      return;
    }
  }

  #length(): number {
    const at = this.pos;
    const length = this.uint32();
    if (this.#high !== 0 || length > this.end - this.pos) {
      throw new DecodeError('field is longer than its message', at);
    }
    return length;
  }

  #advance(count: number): void {
    if (count > this.end - this.pos) throw new DecodeError('truncated field', this.pos);
    this.pos += count;
  }

  #varint(): void {
    const bytes = this.#bytes;
    const start = this.pos;
    let low = 0;
    let high = 0;
    for (let i = 0; i < 10; i++) {
      const at = start + i;
      if (at >= this.end) throw new DecodeError('truncated varint', start);
      const byte = bytes[at] as number;
      const bits = byte & 0x7f;
      if (i < 4) low |= bits << (7 * i);
      else if (i === 4) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (7 * i - 32);
      if (byte < 0x80) {
        if (i === 9 && byte > 1) break;
        this.pos = at + 1;
        this.#low = low >>> 0;
        this.#high = high >>> 0;
        return;
      }
    }
    throw new DecodeError('varint longer than 64 bits', start);
  }
}

/** Writes one message backwards; used by one encoder at a time and then finished. */
export class Writer {
  #bytes = new Uint8Array(SCRATCH_BYTES);
  #pos = SCRATCH_BYTES;
  /**
   * Cached views of the end of `#bytes`, indexed by their length, so that finishing a short message
   * creates no view.
   */
  readonly #ends: Uint8Array[] = [];
  #shared = new ArrayBuffer(0);
  #sharedUsed = SHARED_BYTES;

  /**
   * The number of bytes written so far. The length of a nested message is the difference between
   * the sizes after and before writing it.
   */
  size(): number {
    return this.#bytes.length - this.#pos;
  }

  /** Returns a copy of the message and resets the writer. */
  finish(): Uint8Array {
    const bytes = this.#bytes;
    const message = this.#room(this.size());
    if (message.length !== 0) message.set(this.#written());
    if (bytes.length > SCRATCH_BYTES_KEPT) this.#use(new Uint8Array(SCRATCH_BYTES));
    this.#pos = this.#bytes.length;
    return message;
  }

  /** Discards the output of a failed encoder. */
  reset(): void {
    this.#pos = this.#bytes.length;
  }

  byte(value: number): void {
    if (this.#pos === 0) this.#grow(1);
    this.#bytes[--this.#pos] = value;
  }

  /** A whole number from 0 to 2^53; also every tag and length. */
  uint(value: number): void {
    if ((value & 0x7f) === value) {
      this.byte(value);
      return;
    }
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new RangeError(`not an unsigned integer below 2^53: ${value}`);
    }
    this.#reserve(varintBytes(value));
    writeVarint(this.#bytes, this.#pos, value);
  }

  /** A whole number from -2^53 to 2^53; negative ones take ten bytes, as two's complement. */
  int(value: number): void {
    if (value >= 0) this.uint(value);
    else this.big(BigInt(value));
  }

  /** Writes the low 64 bits of a signed or unsigned value. */
  big(value: bigint): void {
    this.#reserve(bigVarintBytes(value));
    writeBigVarint(this.#bytes, this.#pos, value);
  }

  bool(value: boolean): void {
    this.byte(value ? 1 : 0);
  }

  /** Writes the bytes with a length prefix. */
  bytes(value: Uint8Array): void {
    const length = value.length;
    this.#reserve(length);
    this.#bytes.set(value, this.#pos);
    this.uint(length);
  }

  string(value: string): void {
    const length = Buffer.byteLength(value);
    this.#reserve(length);
    utf8Encoder.encodeInto(value, this.#bytes.subarray(this.#pos));
    this.uint(length);
  }

  #written(): Uint8Array {
    const size = this.size();
    if (size > SHARED_MESSAGE_BYTES_MAX) return this.#bytes.subarray(this.#pos);
    this.#ends[size] ??= this.#bytes.subarray(this.#pos);
    return this.#ends[size];
  }

  #use(bytes: Uint8Array<ArrayBuffer>): void {
    this.#bytes = bytes;
    this.#ends.length = 0;
  }

  #room(size: number): Uint8Array {
    if (size === 0) return emptyBytes;
    if (size > SHARED_MESSAGE_BYTES_MAX) return uninitializedBytes(size);
    if (this.#sharedUsed + size > SHARED_BYTES) {
      this.#shared = new ArrayBuffer(SHARED_BYTES);
      this.#sharedUsed = 0;
    }
    const message = new Uint8Array(this.#shared, this.#sharedUsed, size);
    this.#sharedUsed += size;
    return message;
  }

  #reserve(length: number): void {
    if (this.#pos < length) this.#grow(length);
    this.#pos -= length;
  }

  #grow(needed: number): void {
    const old = this.#bytes;
    const used = old.length - this.#pos;
    let capacity = old.length * 2;
    while (capacity < used + needed) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(old.subarray(this.#pos), capacity - used);
    this.#use(grown);
    this.#pos = capacity - used;
  }
}

/** The one scratch writer: encoding is synchronous, so two encoders are never under way at once. */
const scratch = new Writer();

export function encodeWith<T>(write: (w: Writer, m: T) => void, message: T): Uint8Array {
  try {
    write(scratch, message);
    return scratch.finish();
  } catch (error) {
    scratch.reset();
    throw error;
  }
}
