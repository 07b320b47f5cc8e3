import { emptyBytes } from '../../../../base/bytes.ts';
import { crcOf } from '../../wal/record-crc.ts';
import { type Bucket, buckets } from '../backend.ts';
import { viewOf } from '../value-ref.ts';
import { bucketNumber } from '../write-behind/pending-writes.ts';
import { type Hole, pastHistory } from './damage.ts';
import {
  checksumBytes,
  decodeSums,
  encodeSums,
  isInline,
  isIntact,
  keyCrcOf,
  noSums,
  readChecksum,
  sumsKey,
  termOf,
} from './record-checksum.ts';

export function sumText(bucket: Bucket): string {
  return isInline(bucket)
    ? `the table ${bucket} lacks records, or has earlier versions of them`
    : `the table ${bucket} does not match its checksums`;
}

/**
 * Returns the hole (the range of keys that may no longer be read) for a table whose sum of
 * checksums is wrong. It is the whole table. Tables without a sum need no hole, because each read
 * of them detects their damage.
 */
export function holeOfTable(bucket: Bucket): Hole | undefined {
  if (!isInline(bucket)) return undefined;
  if (bucket !== 'history') return { bucket, from: emptyBytes, to: undefined };
  return { bucket, from: emptyBytes, to: pastHistory, isOnlyIncomplete: true };
}

/**
 * Verifies the records of one commit in any order, in constant memory. A member's check of its
 * store, `db check` and the copy of a defragmentation pass it every record, including those of the
 * table `checksums`.
 *
 * A sum that cannot be verified counts as wrong, for example if a page of its table is unreadable.
 * One power cut can both tear a page and lose a write, and only the sum shows the lost write.
 */
export class Tally {
  /**
   * The sums, by bucket number. For a small table, a record and its entry in `checksums` cancel
   * each other, so the sum must end at 0.
   */
  readonly #sums = new Int32Array(256);
  #stored = noSums();
  /**
   * These keep one damaged record of the index or of `graves` from closing its whole table. Either
   * the record's checksum is still right, and then so is the sum. Or only that checksum is damaged,
   * and the sum is right with the table's correction.
   */
  readonly #corrections = new Int32Array(buckets.length);

  /** Returns false if the record does not match the checksum that it holds. */
  add(
    bucket: Bucket,
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    if (bucket === 'checksums') return this.#addSide(key, keyStart, keyEnd, value, start, end);
    const keyCrc = keyCrcOf(key, keyStart, keyEnd);
    const number = bucketNumber(bucket);
    if (!isInline(bucket)) {
      (this.#sums[number] as number) += sideTerm(keyCrc, crcOf(value, start, end, keyCrc));
      return true;
    }
    (this.#sums[number] as number) += termOf(bucket, keyCrc, value, end);
    if (isIntact(bucket, keyCrc, value, start, end)) return true;
    if (bucket !== 'history' && end - start > checksumBytes) {
      const computed = crcOf(value, start, end - checksumBytes, keyCrc);
      (this.#corrections[number] as number) += computed - termOf(bucket, keyCrc, value, end);
    }
    return false;
  }

  /**
   * Returns the tables of `among` whose sums are wrong. Call it when all of their records have been
   * added.
   */
  mismatches(among: readonly Bucket[] = buckets): Bucket[] {
    const strays = this.#sums.subarray(buckets.length).some((sum) => sum !== 0);
    return among.filter((bucket) => {
      const number = bucketNumber(bucket);
      const sum = this.#sums[number] as number;
      if (!isInline(bucket)) return sum !== 0 || (bucket === 'checksums' && strays);
      const corrected = (sum + (this.#corrections[number] as number)) | 0;
      const stored = this.#stored[bucket];
      return sum !== stored && corrected !== stored;
    });
  }

  #addSide(
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    const number = key[keyStart] as number;
    if (number === sumsKey[0] && keyEnd - keyStart === 1) {
      const record = viewOf(value, start, end);
      this.#stored = decodeSums(record);
      return encodeSums(this.#stored).equals(record);
    }
    const keyCrc = keyCrcOf(key, keyStart + 1, keyEnd);
    // A damaged bucket number must not make a table that has a sum look incomplete.
    const at = isInline(buckets[number] ?? '') ? buckets.length : number;
    (this.#sums[at] as number) -= sideTerm(keyCrc, readChecksum(value, start));
    return end - start === checksumBytes;
  }
}

/**
 * The checksum of an empty value equals `keyCrc`, so a CRC of the two would be the same for every
 * key. They are mixed in another way.
 */
function sideTerm(keyCrc: number, checksum: number): number {
  return Math.imul(keyCrc ^ (keyCrc >>> 15), 0x2c1b_3c6d) + checksum;
}
