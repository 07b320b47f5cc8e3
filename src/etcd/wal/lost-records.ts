import { crc32c } from '@node-rs/crc32';
import type { DiskFile } from '../io/disk.ts';
import { decodeRecord } from '../proto/generated/walpb.ts';
import { LENGTH_FIELD_BYTES, padField, RecordType } from './record.ts';
import { readSyncedMark } from './synced-mark.ts';

/** What stands in a segment behind its last good record. */
export type Behind = {
  /** Nothing but the zeros that the file was made with. */
  readonly isEmpty: boolean;
  /** Why it may not be cut off: records here, or the missing ones before them, were promised. */
  readonly loss: string | undefined;
};

const STEP_BYTES = 512 * 1024;

/**
 * Tells a write that a crash cut short from records that the disk lost. Both leave a hole, with
 * records behind it: the sectors of one write reach the disk in any order. But a crash leaves only
 * the one write that was under way, and nothing was promised of it.
 */
export async function lookBehind(
  file: DiskFile,
  offset: number,
  fileBytes: number,
): Promise<Behind> {
  const stepBytes = Math.min(STEP_BYTES, fileBytes - offset);
  const zeros = Buffer.alloc(stepBytes);
  const part = Buffer.alloc(stepBytes);
  for (let at = offset; at < fileBytes; at += stepBytes) {
    const count = await file.read(part.subarray(0, Math.min(stepBytes, fileBytes - at)), at);
    if (part.subarray(0, count).equals(zeros.subarray(0, count))) continue;
    const rest = Buffer.alloc(fileBytes - at);
    await file.read(rest, at);
    return { isEmpty: false, loss: findLoss(rest, at, offset) };
  }
  return { isEmpty: true, loss: undefined };
}

/** `bytes` stand at `bytesAt` in the file, whose last good record ends at `end`. */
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
 * For logs without marks, Go etcd's among them. Their writers save entries and then at most one
 * hard state, and begin the next save when the one with entries is synced. So entries, a state and
 * again entries were not written in one go. A marked entry says more by itself.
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

/** What has the form of a record. Whether it is one, a mark or the chain of CRCs must say. */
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
