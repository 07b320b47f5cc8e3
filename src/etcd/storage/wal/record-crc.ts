import { crc32c } from '@node-rs/crc32';

/** Up to this length the tables below are faster than the call into the native library. */
const tabledBytesMax = 384;
/** Castagnoli's polynomial, reflected. */
const polynomial = 0x82f63b78;

/** Entry `256 * n + byte` is the remainder of that byte followed by n zero bytes. */
const table = new Int32Array(8 * 256);
for (let at = 0; at < table.length; at++) {
  let rest = at < 256 ? at : (table[at - 256] as number);
  for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (-(rest & 1) & polynomial);
  table[at] = rest;
}

/** Continues the CRC-32C `crc` over the bytes from `start` up to `end`. */
export function recordCrc(bytes: DataView, start: number, end: number, crc: number): number {
  if (end - start > tabledBytesMax) {
    return crc32c(new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start), crc);
  }
  const remainders = table;
  let rest = ~crc;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    const low = rest ^ bytes.getInt32(at, true);
    const high = bytes.getInt32(at + 4, true);
    rest =
      (remainders[0x300 + (high & 0xff)] as number) ^
      (remainders[0x200 + ((high >>> 8) & 0xff)] as number) ^
      (remainders[0x100 + ((high >>> 16) & 0xff)] as number) ^
      (remainders[high >>> 24] as number) ^
      (remainders[0x700 + (low & 0xff)] as number) ^
      (remainders[0x600 + ((low >>> 8) & 0xff)] as number) ^
      (remainders[0x500 + ((low >>> 16) & 0xff)] as number) ^
      (remainders[0x400 + (low >>> 24)] as number);
  }
  for (; at < end; at++) {
    rest = (rest >>> 8) ^ (remainders[(rest ^ bytes.getUint8(at)) & 0xff] as number);
  }
  return ~rest >>> 0;
}

/** Up to this length, reading single bytes is faster than finding a view for them. */
const viewlessBytesMax = 64;
/**
 * The buffer of the last call. Its view is kept, because the next record usually lies in it too.
 */
let viewed: Uint8Array | undefined;
let view = new DataView<ArrayBufferLike>(new ArrayBuffer(0));

/**
 * Like `recordCrc`, for a caller that has no DataView. `crc` and the result are signed 32-bit
 * integers, because V8 need not box such numbers.
 */
export function crcOf(bytes: Uint8Array, start: number, end: number, crc: number): number {
  if (end - start > viewlessBytesMax) {
    if (bytes !== viewed) view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    viewed = bytes;
    return recordCrc(view, start, end, crc >>> 0) | 0;
  }
  const remainders = table;
  let rest = ~crc;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    rest =
      (remainders[0x300 + ((rest ^ (bytes[at] as number)) & 0xff)] as number) ^
      (remainders[0x200 + (((rest >>> 8) ^ (bytes[at + 1] as number)) & 0xff)] as number) ^
      (remainders[0x100 + (((rest >>> 16) ^ (bytes[at + 2] as number)) & 0xff)] as number) ^
      (remainders[(rest >>> 24) ^ (bytes[at + 3] as number)] as number);
  }
  for (; at < end; at++) {
    rest = (rest >>> 8) ^ (remainders[(rest ^ (bytes[at] as number)) & 0xff] as number);
  }
  return ~rest;
}
