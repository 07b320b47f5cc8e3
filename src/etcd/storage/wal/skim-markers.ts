import { decodeRecord, decodeSnapshot, type Snapshot } from '../../../proto/generated/walpb.ts';
import type { Disk, DiskFile } from '../file-system/disk.ts';
import { LENGTH_FIELD_BYTES, RecordType } from './record.ts';
import { segmentsAmong } from './segment.ts';
import { SYNCED_MARK_BYTES } from './synced-mark.ts';

const READ_BYTES = 512 * 1024;
/**
 * A marker is a snapshot record, which holds an index, a term and the members' ids. A record up to
 * this size is never split between two reads.
 */
const MARKER_BYTES_MAX = 4096;
const TYPE_TAG = 0x08;

/**
 * Guesses the snapshot records of the newest segments, and returns them oldest first. The search
 * goes back until it finds a snapshot at or before `index`. It follows the records' lengths and
 * verifies nothing, and so takes a fifth of the time of a replay. On a damaged WAL it may throw, or
 * return snapshots that a replay rejects.
 */
export async function skimMarkers(dir: string, index: number, disk: Disk): Promise<Snapshot[]> {
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  const markers: Snapshot[] = [];
  for (const { name } of segmentsAmong(await disk.list(dir)).toReversed()) {
    const file = await disk.open(`${dir}/${name}`, 'read');
    try {
      markers.unshift(...(await skimSegment(file, buffer)));
    } finally {
      await file.close();
    }
    if (markers.some((marker) => marker.index <= index)) break;
  }
  return markers;
}

async function skimSegment(file: DiskFile, buffer: Buffer): Promise<Snapshot[]> {
  const found: Snapshot[] = [];
  for (let offset = 0; ; ) {
    const count = await file.read(buffer, offset);
    const isLast = count < buffer.length;
    const end = count - (isLast ? LENGTH_FIELD_BYTES : MARKER_BYTES_MAX);
    const next = skimRecords(buffer, end, found);
    if (isLast || next < end) return found;
    offset += next;
  }
}

/** Adds the markers that start before `end`. Returns where the next record or the zeros start. */
function skimRecords(bytes: Buffer, end: number, found: Snapshot[]): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  while (at < end) {
    const size = view.getUint32(at, true);
    if (size === 0) break;
    const start = at + LENGTH_FIELD_BYTES;
    const tagAt = bytes[start] === TYPE_TAG ? start : start + SYNCED_MARK_BYTES;
    if (bytes[tagAt + 1] === RecordType.snapshot) {
      const { data } = decodeRecord(bytes.subarray(start, start + size));
      found.push(decodeSnapshot(data ?? new Uint8Array(0)));
    }
    at = start + size + (-size & 7);
  }
  return at;
}
