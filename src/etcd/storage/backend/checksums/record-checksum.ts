import { copyBytes } from '../../../../base/cursor.ts';
import { crcOf } from '../../wal/record-crc.ts';
import type { Bucket } from '../backend.ts';
import { bucketNumber } from '../write-behind/pending-writes.ts';

/*
 * Where a record's checksum is. It is the CRC-32C of the record's key and of its other bytes, in
 * little endian. docs/adr/0034-checksums.md gives the reasons.
 *
 *   history     header length u8 | flags u8 | … | key check u16 | checksum u32 | KeyValue
 *   index       flags u8 | … | checksum u32
 *   graves      flags u8 | checksum u32
 *   the others  in the table `checksums`:  bucket's number u8 | key → checksum u32
 *
 * The key check is the low half of the key's own CRC. With it, a revision can be trusted although
 * its value is damaged, and without reading that value.
 *
 * The writer of such a record sets a flag and leaves room, which the commit fills.
 */
export const historyRoom = { flag: 16, bytes: 6 } as const;
export const indexRoom = { flag: 8, bytes: 4 } as const;
export const checksumBytes = 4;
/**
 * The value of a tombstone's record in `graves`, where only the key carries information. Earlier
 * releases leave the value empty.
 */
export const grave: Uint8Array = Uint8Array.of(indexRoom.flag, 0, 0, 0, 0);

/** The tables whose records hold their own checksums. */
export type InlineBucket = 'history' | 'index' | 'graves';

export function isInline(bucket: string): bucket is InlineBucket {
  return bucket === 'history' || bucket === 'index' || bucket === 'graves';
}

export function hasRoom(
  bucket: InlineBucket,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  const first = bytes[start] as number;
  if (bucket !== 'history') return end - start > indexRoom.bytes && (first & indexRoom.flag) !== 0;
  if (!(first >= 2 + historyRoom.bytes && first <= end - start)) return false;
  return ((bytes[start + 1] as number) & historyRoom.flag) !== 0;
}

/** A copy of the record that has room for its checksum. Stores without checksums may lack it. */
export function withRoom(bucket: InlineBucket, record: Uint8Array): Buffer {
  if (bucket === 'graves') return Buffer.from(grave);
  const { length } = record;
  const room = bucket !== 'history' ? indexRoom : historyRoom;
  const added = hasRoom(bucket, record, 0, length) ? 0 : room.bytes;
  const at = bucket !== 'history' ? length : Math.min(record[0] as number, length);
  const copy = Buffer.allocUnsafe(length + added).fill(0, at, at + added);
  copyBytes(record, 0, at, copy, 0);
  copyBytes(record, at, length, copy, at + added);
  if (bucket === 'history') copy[0] = at + added;
  (copy[bucket !== 'history' ? 0 : 1] as number) |= room.flag;
  return copy;
}

/** Fills in a history record's header, which begins at `start`. Its KeyValue may lie elsewhere. */
export function sealHistory(
  keyCrc: number,
  header: Uint8Array,
  start: number,
  keyValue: Uint8Array,
  keyValueStart: number,
  end: number,
): void {
  const at = start + (header[start] as number) - checksumBytes;
  header[at - 2] = keyCrc;
  header[at - 1] = keyCrc >>> 8;
  writeChecksum(header, at, crcOf(keyValue, keyValueStart, end, crcOf(header, start, at, keyCrc)));
}

/** Fills in the record's room, and returns its `termOf`. */
export function seal(
  bucket: InlineBucket,
  keyCrc: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  if (bucket === 'history') {
    sealHistory(keyCrc, bytes, start, bytes, start + (bytes[start] as number), end);
  } else {
    const at = end - checksumBytes;
    writeChecksum(bytes, at, crcOf(bytes, start, at, keyCrc));
  }
  return termOf(bucket, keyCrc, bytes, end);
}

export function isIntact(
  bucket: InlineBucket,
  keyCrc: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  if (!hasRoom(bucket, bytes, start, end)) return false;
  const at = (bucket !== 'history' ? end : start + (bytes[start] as number)) - checksumBytes;
  const crc = crcOf(bytes, at + checksumBytes, end, crcOf(bytes, start, at, keyCrc));
  return crc === readChecksum(bytes, at);
}

/** Like `isIntact`, for a caller that relies only on the record's key. */
export function isKeyIntact(
  bucket: InlineBucket,
  keyCrc: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  if (bucket !== 'history') return isIntact(bucket, keyCrc, bytes, start, end);
  if (!hasRoom(bucket, bytes, start, end)) return false;
  const at = start + (bytes[start] as number) - historyRoom.bytes;
  return ((bytes[at] as number) | ((bytes[at + 1] as number) << 8)) === (keyCrc & 0xffff);
}

/**
 * What a record adds to the sum of its table. History records never change, so the CRC of the key
 * is enough. Any other record adds its checksum, so that an outdated version of it changes the sum.
 */
export function termOf(
  bucket: InlineBucket,
  keyCrc: number,
  bytes: Uint8Array,
  end: number,
): number {
  return bucket === 'history' ? keyCrc : readChecksum(bytes, end - checksumBytes);
}

/** The `termOf` of a key's record in `graves`. */
export function graveTerm(key: Uint8Array): number {
  return crcOf(grave, 0, 1, keyCrcOf(key));
}

export function keyCrcOf(key: Uint8Array, start = 0, end = key.length): number {
  return crcOf(key, start, end, 0);
}

/** The key in `checksums` for a record of another table. */
export function sideKey(bucket: Bucket, key: Uint8Array, start = 0, end = key.length): Buffer {
  const bytes = Buffer.allocUnsafe(1 + end - start);
  bytes[0] = bucketNumber(bucket);
  copyBytes(key, start, end, bytes, 1);
  return bytes;
}

/** The key in `checksums` that follows those of this table. */
export function sideEnd(bucket: Bucket): Buffer {
  return Buffer.of(bucketNumber(bucket) + 1);
}

/** The value in `checksums` for a record of another table. */
export function sideValue(
  keyCrc: number,
  value: Uint8Array,
  start = 0,
  end = value.length,
): Buffer {
  const bytes = Buffer.allocUnsafe(checksumBytes);
  writeChecksum(bytes, 0, crcOf(value, start, end, keyCrc));
  return bytes;
}

export function matchesSide(key: Uint8Array, value: Uint8Array, side: Uint8Array): boolean {
  const crc = crcOf(value, 0, value.length, keyCrcOf(key));
  return side.length === checksumBytes && readChecksum(side, 0) === crc;
}

/*
 * The last record of `checksums` has a sum for each of those three tables, modulo 2^32. Each
 * transaction updates it, so a record that vanishes or returns to an earlier version shows.
 *
 *   ff → history u32 | index u32 | graves u32 | checksum of those twelve bytes u32
 */
export const sumsKey = Buffer.of(0xff);
const summed: readonly InlineBucket[] = ['history', 'index', 'graves'];
const sumsBytes = summed.length * checksumBytes;

export type Sums = Record<InlineBucket, number>;

export function noSums(): Sums {
  return { history: 0, index: 0, graves: 0 };
}

export function encodeSums(sums: Sums, added = noSums()): Buffer {
  const bytes = Buffer.alloc(sumsBytes + checksumBytes);
  for (const [at, bucket] of summed.entries()) {
    writeChecksum(bytes, at * checksumBytes, sums[bucket] + added[bucket]);
  }
  writeChecksum(bytes, sumsBytes, crcOf(bytes, 0, sumsBytes, 0));
  return bytes;
}

/**
 * A store that has never had a key lacks the record. The record's own checksum is not verified,
 * because a sum that matches its table is right even if another sum is damaged.
 */
export function decodeSums(bytes: Uint8Array | undefined): Sums {
  const sums = noSums();
  if (bytes?.length !== sumsBytes + checksumBytes) return sums;
  for (const [at, bucket] of summed.entries())
    sums[bucket] = readChecksum(bytes, at * checksumBytes);
  return sums;
}

/** Checksums are signed here, like the results of `crcOf`. */
export function readChecksum(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  return low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24);
}

function writeChecksum(bytes: Uint8Array, at: number, checksum: number): void {
  bytes[at] = checksum;
  bytes[at + 1] = checksum >>> 8;
  bytes[at + 2] = checksum >>> 16;
  bytes[at + 3] = checksum >>> 24;
}
