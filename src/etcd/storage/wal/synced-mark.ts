import { crc32c } from '@node-rs/crc32';

/**
 * The first record of each file and of each durable write has a synced mark. The mark holds the
 * offset up to which the file was durable when that write began. Anything missing before that
 * offset was lost by the disk, not torn by a crash. The mark precedes the record's own fields and
 * is unknown to walpb.Record, so etcd's readers skip it:
 *
 *     +----+------------+------------+
 *     | 79 | synced, LE | check, LE  |   field 15, eight bytes
 *     +----+------------+------------+
 *
 * `check` ties the mark to its file offset and its record's CRC, so that it can be verified after
 * a hole, where the CRC chain is broken.
 */
export const SYNCED_MARK_BYTES = 9;

const TAG = 0x79;
const SYNCED_MAX = 0xffff_ffff;
const scratch = Buffer.alloc(16);

/** `recordAt` is where the record begins in its file. */
export function writeSyncedMark(
  into: Buffer,
  at: number,
  synced: number,
  recordAt: number,
  recordCrc: number,
): void {
  // Clamping is safe: any smaller offset was synced too.
  const said = Math.min(synced, SYNCED_MAX);
  into[at] = TAG;
  into.writeUInt32LE(said, at + 1);
  into.writeUInt32LE(checkOf(said, recordAt, recordCrc), at + 5);
}

/** The synced offset in a record's mark; undefined if it has no valid mark. */
export function readSyncedMark(
  record: Buffer,
  recordAt: number,
  recordCrc: number,
): number | undefined {
  if (record[0] !== TAG || record.length < SYNCED_MARK_BYTES) return undefined;
  const synced = record.readUInt32LE(1);
  return record.readUInt32LE(5) === checkOf(synced, recordAt, recordCrc) ? synced : undefined;
}

function checkOf(synced: number, recordAt: number, recordCrc: number): number {
  scratch.writeUInt32LE(synced, 0);
  scratch.writeDoubleLE(recordAt, 4);
  scratch.writeUInt32LE(recordCrc, 12);
  return crc32c(scratch);
}
