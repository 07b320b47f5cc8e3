import { crc32c } from '@node-rs/crc32';
import { decodeRecord } from '../../../proto/generated/walpb.ts';
import { Reader } from '../../../proto/wire.ts';
import type { DiskFile } from '../file-system/disk.ts';
import { DATA_TAG, LENGTH_FIELD_BYTES, padField, RecordType, SECTOR_BYTES } from './record.ts';
import { readSyncedMark } from './synced-mark.ts';

/** The contents of a segment after its last good record. */
export type TailInspection = {
  /** True if only preallocated zeros follow. */
  readonly isEmpty: boolean;
  /** Evidence that synced records were lost, in which case the tail must not be truncated. */
  readonly loss: string | undefined;
};

const STEP_BYTES = 512 * 1024;

/**
 * Distinguishes a torn write from records that the disk lost. Both leave a hole (missing bytes)
 * followed by records, because the sectors of one write reach the disk in any order. But a crash
 * affects only the write in progress, which was never acknowledged.
 */
export async function inspectTail(
  file: DiskFile,
  { offset, crc }: { readonly offset: number; readonly crc: number },
  fileBytes: number,
): Promise<TailInspection> {
  const stepBytes = Math.min(STEP_BYTES, fileBytes - offset);
  const zeros = Buffer.alloc(stepBytes);
  const part = Buffer.alloc(stepBytes);
  for (let at = offset; at < fileBytes; at += stepBytes) {
    const count = await file.read(part.subarray(0, Math.min(stepBytes, fileBytes - at)), at);
    if (part.subarray(0, count).equals(zeros.subarray(0, count))) continue;
    const rest = Buffer.alloc(fileBytes - at);
    await file.read(rest, at);
    if (at === offset && hasWrongLength(rest, offset, crc)) {
      return { isEmpty: false, loss: 'the record there is whole, and its length is damaged' };
    }
    return { isEmpty: false, loss: findLoss(rest, at, offset) };
  }
  return { isEmpty: true, loss: undefined };
}

/**
 * Detects a complete record whose length field is damaged. That field has no checksum, so a flipped
 * bit makes the last write look torn. But the record's protobuf fields also say where it ends, and
 * its CRC then shows that it was written completely.
 */
function hasWrongLength(bytes: Buffer, offset: number, crcBefore: number): boolean {
  const body = bytes.subarray(LENGTH_FIELD_BYTES);
  const reader = new Reader(body);
  try {
    for (let tag = 0; tag !== DATA_TAG; reader.skip(tag)) tag = reader.tag();
    const { data, crc } = decodeRecord(body.subarray(0, reader.pos));
    if (crc32c(data, crcBefore) !== crc) return false;
  } catch {
    return false;
  }
  const [low, high] = [bytes.readUInt32LE(0), bytes.readUInt32LE(4)];
  // A crash can lose the sector that ends with the length field, and keep the next one.
  if (low === 0 && high === 0) return (offset + LENGTH_FIELD_BYTES) % SECTOR_BYTES !== 0;
  return low !== reader.pos || high !== padField(-low & 7);
}

/**
 * Searches `bytes` for proof that the file was synced beyond `end`, the end of the last good
 * record. `bytesAt` is the file offset of `bytes`.
 */
function findLoss(bytes: Buffer, bytesAt: number, end: number): string | undefined {
  const order = new SaveOrder();
  let before: FoundRecord | undefined;
  for (let at = 0; at + LENGTH_FIELD_BYTES < bytes.length; ) {
    const record = recordAt(bytes, at, bytesAt);
    if (record === undefined) {
      at += LENGTH_FIELD_BYTES;
      before = undefined;
      continue;
    }
    const { synced } = record;
    if (synced !== undefined && synced > end) {
      return `it ended at ${synced} when the record at ${bytesAt + at} was written`;
    }
    const next = recordAt(bytes, at + record.totalBytes, bytesAt);
    const isReal = synced !== undefined || continues(record, before) || continues(next, record);
    if (isReal && order.provesSync(record)) {
      return `the record at ${bytesAt + at} was written after those before it were synced`;
    }
    at += isReal ? record.totalBytes : LENGTH_FIELD_BYTES;
    before = isReal ? record : undefined;
  }
  return undefined;
}

/**
 * Infers syncs in a WAL without synced marks (synced-mark.ts), such as Go etcd's. Its writer saves
 * entries and then at most one hard state, and syncs before the next save. So entries, a hard state
 * and more entries cannot come from a single write. An entry with a mark is not judged this way,
 * because the mark is better evidence.
 */
class SaveOrder {
  #seen: 'nothing' | 'entry' | 'state' = 'nothing';

  provesSync({ type, synced }: FoundRecord): boolean {
    if (type === RecordType.state && this.#seen === 'entry') this.#seen = 'state';
    if (type !== RecordType.entry) return false;
    const isProof = this.#seen === 'state' && synced === undefined;
    this.#seen = 'entry';
    return isProof;
  }
}

type FoundRecord = {
  readonly type: number;
  readonly crc: number;
  readonly data: Uint8Array;
  readonly synced: number | undefined;
  readonly totalBytes: number;
};

/**
 * Parses bytes that look like a record. Only a synced mark or the CRC chain can prove that they
 * really are a record.
 */
function recordAt(bytes: Buffer, at: number, bytesAt: number): FoundRecord | undefined {
  const start = at + LENGTH_FIELD_BYTES;
  if (start >= bytes.length) return undefined;
  const recordBytes = bytes.readUInt32LE(at);
  const pad = -recordBytes & 7;
  if (recordBytes === 0 || start + recordBytes + pad > bytes.length) return undefined;
  if (bytes.readUInt32LE(at + 4) !== padField(pad)) return undefined;
  const record = bytes.subarray(start, start + recordBytes);
  try {
    const { type, crc, data } = decodeRecord(record);
    if (type < RecordType.metadata || type > RecordType.snapshot) return undefined;
    const synced = readSyncedMark(record, bytesAt + at, crc);
    return { type, crc, data, synced, totalBytes: LENGTH_FIELD_BYTES + recordBytes + pad };
  } catch {
    return undefined;
  }
}

function continues(record: FoundRecord | undefined, before: FoundRecord | undefined): boolean {
  if (record === undefined || before === undefined) return false;
  return crc32c(record.data, before.crc) === record.crc;
}
