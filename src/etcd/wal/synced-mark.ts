import { crc32c } from '@node-rs/crc32';

/**
 * What the first record of a file and of a durable write says about the time before: so much of
 * this file was on the disk when the write began. Whatever is missing before that offset was lost
 * by the disk, not by a crash in the middle of a write. It stands in front of the record's own
 * fields, as a field that walpb.Record does not have, so etcd's readers pass over it:
 *
 *     +----+------------+------------+
 *     | 79 | synced, LE | check, LE  |   field 15, eight bytes
 *     +----+------------+------------+
 *
 * `check` binds it to its place in the file and to the record's own CRC: behind a hole, where the
 * chain of CRCs is broken, the mark has to prove itself.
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
  // A smaller offset is as true.
  const said = Math.min(synced, SYNCED_MAX);
  into[at] = TAG;
  into.writeUInt32LE(said, at + 1);
  into.writeUInt32LE(checkOf(said, recordAt, recordCrc), at + 5);
}

/** The offset that a record's mark names; undefined: it has none that is right. */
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
