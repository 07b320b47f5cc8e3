import { assert } from '../base/assert.ts';

/*
 * Protobuf varints and fields, written in place. The generated codecs build on these, and so does
 * code that splices stored bytes into a message without decoding them.
 *
 * Every `write…` function needs enough room in `out` and returns the offset after what it wrote.
 * Numbers are integers from 0 to 2^53. A tag is `field number << 3 | wire type` and must fit in one
 * byte, which covers fields 1 to 15.
 */

/** A tag and the longest varint. */
export const FIELD_BYTES_MAX = 11;

const scratchHalves = new DataView(new ArrayBuffer(8));

export function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  if (value < 2 ** 35) return 5;
  if (value < 2 ** 42) return 6;
  return value < 2 ** 49 ? 7 : 8;
}

export function writeVarint(out: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest >= 2 ** 31; rest = Math.floor(rest / 0x80)) out[at++] = (rest % 0x80) | 0x80;
  for (; rest >= 0x80; rest >>>= 7) out[at++] = (rest & 0x7f) | 0x80;
  out[at] = rest;
  return at + 1;
}

export function bigVarintBytes(value: bigint): number {
  scratchHalves.setBigInt64(0, value);
  const high = scratchHalves.getUint32(0);
  if (high === 0) return varintBytes(scratchHalves.getUint32(4));
  return Math.ceil((64 - Math.clz32(high)) / 7);
}

/** Writes the low 64 bits, so a negative value takes ten bytes. */
export function writeBigVarint(out: Uint8Array, start: number, value: bigint): number {
  scratchHalves.setBigInt64(0, value);
  let low = scratchHalves.getUint32(4);
  let at = start;
  for (let high = scratchHalves.getUint32(0); high !== 0; high >>>= 7) {
    out[at++] = (low & 0x7f) | 0x80;
    low = (low >>> 7) | (high << 25);
  }
  return writeVarint(out, at, low >>> 0);
}

export function numberFieldSize(value: number): number {
  return value === 0 ? 0 : 1 + varintBytes(value);
}

/** Omits zero, as proto3 does. */
export function writeNumberField(out: Uint8Array, at: number, tag: number, value: number): number {
  if (value === 0) return at;
  out[at] = tag;
  return writeVarint(out, at + 1, value);
}

/** Omits zero, as proto3 does. */
export function writeBigField(out: Uint8Array, at: number, tag: number, value: bigint): number {
  if (value === 0n) return at;
  out[at] = tag;
  return writeBigVarint(out, at + 1, value);
}

/** The size of a length-delimited field, including its tag and length. */
export function bytesFieldSize(length: number): number {
  return 1 + varintBytes(length) + length;
}

/** Writes the tag and length of a length-delimited field; the caller writes the payload. */
export function writeFieldHead(out: Uint8Array, at: number, tag: number, length: number): number {
  out[at] = tag;
  return writeVarint(out, at + 1, length);
}

export function writeBytesField(
  out: Uint8Array,
  at: number,
  tag: number,
  payload: Uint8Array,
): number {
  const start = writeFieldHead(out, at, tag, payload.length);
  out.set(payload, start);
  return start + payload.length;
}

/**
 * Reads consecutive varints from stored records, where bad bytes are a broken invariant. Input from
 * the network goes through `Reader` in wire.ts. One instance is reused for many records.
 */
export class VarintReader {
  bytes: Uint8Array = new Uint8Array(0);
  at = 0;

  start(bytes: Uint8Array, at: number): void {
    this.bytes = bytes;
    this.at = at;
  }

  next(): number {
    const bytes = this.bytes;
    let byte = bytes[this.at++] as number;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    let shift = 7;
    for (;;) {
      byte = bytes[this.at++] as number;
      assert(byte !== undefined && shift < 64, 'a stored varint is cut short');
      // Larger values are multiplied, because JavaScript's shifts work on only 32 bits.
      value += shift < 28 ? (byte & 0x7f) << shift : (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
      shift += 7;
    }
  }
}
