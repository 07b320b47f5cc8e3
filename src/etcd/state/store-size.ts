import { limits } from '../config/limits.ts';
import {
  checksumBytes,
  historyRoom,
  indexRoom,
} from '../storage/backend/checksums/record-checksum.ts';
import {
  bodyBytes,
  nodeBytesMax,
  nodeHeadBytes,
  overflowPagesFor,
  overflowRefBytes,
} from '../storage/backend/lmdb/lmdb-page.ts';
import { pageBytes } from '../storage/backend/lmdb/prepare-file.ts';
import { type BucketImport, placedEntries } from './apply/state-import.ts';
import { verbatimBuckets } from './apply/state-transfer.ts';
import { bulkLoadBytesMax } from './fill-state.ts';
import { KeyValueOffsets } from './mvcc/key-value.ts';
import { historyKeyBytes, parseEtcdRevisionKey } from './mvcc/revision.ts';

/** Typical sizes: a history record's pointers to older versions, and a key's index record. */
const pointerBytes = 8 + historyRoom.bytes;
const indexRecordBytes = 14 + indexRoom.bytes;
const leaseIdBytes = 8;
/** Leaves of all tables but the history keep an eighth free; branch pages add a few percent. */
const leafFill = 7 / 8;
const branchFactor = 1.02;
/** What a key takes in memory while a new store is built, beside the key's own bytes. */
const heldBytesPerKey = 64;

/**
 * Reads all of a database, which throws if it is damaged, and estimates the room that building a
 * store from it takes. The database's own size says little: the store has an index, and gives a
 * value of more than half a page whole pages. `pause` is called after each step.
 */
export async function estimateStoreBytes(
  source: BucketImport,
  compactRevision: number,
  pause: () => Promise<void>,
  heldBytesMax = bulkLoadBytesMax(),
): Promise<number> {
  const history = new Pages();
  const others = new Pages();
  /**
   * If the index outgrows memory while the store is built, it is written to a temporary file. In
   * the worst case, that file gets a key's index record once for each version of the key.
   */
  const spilled = new Pages();
  const found = new KeyValueOffsets();
  let stepBytes = 0;
  let heldBytes = 0;
  for (const bucket of ['key', ...verbatimBuckets]) {
    for (const entry = placedEntries(source, bucket); entry.next(); ) {
      const { bytes, keyStart, valueStart, end } = entry;
      if (bucket === 'key') {
        history.add(historyKeyBytes, pointerBytes + end - valueStart);
        found.read(bytes, valueStart, end);
        const keyBytes = found.keyEnd - found.keyStart;
        const { main } = parseEtcdRevisionKey(bytes, keyStart, valueStart);
        spilled.add(keyBytes, indexRecordBytes);
        if (found.lease !== 0n) spilled.add(leaseIdBytes + keyBytes, 1);
        // A key is counted at its first version that the database has.
        if (found.version === 1 || main <= compactRevision) {
          others.add(keyBytes, indexRecordBytes);
          if (found.lease !== 0n) others.addWithChecksum(leaseIdBytes + keyBytes, 0);
          heldBytes += (found.lease === 0n ? 1 : 2) * (keyBytes + heldBytesPerKey);
        }
      } else {
        others.addWithChecksum(valueStart - keyStart, end - valueStart);
        spilled.add(valueStart - keyStart, end - valueStart);
      }
      stepBytes += end - keyStart;
      if (stepBytes < limits.bulkLoadStep.bytes) continue;
      stepBytes = 0;
      await pause();
    }
  }
  const spilledPages = heldBytes < heldBytesMax ? 0 : spilled.count;
  const pages = history.count + others.count / leafFill + spilledPages;
  return Math.ceil(pages * branchFactor) * pageBytes;
}

/** Counts the pages that lmdb needs for entries added in order. */
class Pages {
  count = 0;
  #roomBytes = 0;

  addWithChecksum(keyBytes: number, valueBytes: number): void {
    this.add(keyBytes, valueBytes);
    this.add(1 + keyBytes, checksumBytes);
  }

  add(keyBytes: number, valueBytes: number): void {
    const isBig = nodeHeadBytes + keyBytes + valueBytes > nodeBytesMax;
    if (isBig) this.count += overflowPagesFor(valueBytes);
    const nodeBytes = nodeHeadBytes + keyBytes + (isBig ? overflowRefBytes : valueBytes);
    // A node is aligned to two bytes, and has a pointer of two.
    const takenBytes = nodeBytes + (nodeBytes % 2) + 2;
    if (takenBytes > this.#roomBytes) {
      this.count += 1;
      this.#roomBytes = bodyBytes;
    }
    this.#roomBytes -= takenBytes;
  }
}
