import { crcOf } from '../../wal/record-crc.ts';
import { type Bucket, buckets } from '../backend.ts';
import { viewOf } from '../value-ref.ts';
import { bucketNumber } from '../write-behind/pending-writes.ts';
import type { Hole } from './damage.ts';
import {
  checksumBytes,
  decodeSums,
  isInline,
  isIntact,
  isKeyIntact,
  keyCrcOf,
  readChecksum,
  type Sums,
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
  return { bucket, from: new Uint8Array(0), to: undefined, isOnlyIncomplete: bucket === 'history' };
}

/**
 * Verifies the records of one commit in any order, in constant memory. A member's check of its
 * store, `db check` and the copy of a defragmentation pass it every record, including those of the
 * table `checksums`.
 */
export class Tally {
  /**
   * The sums, by bucket number. For a small table, a record and its entry in `checksums` cancel
   * each other, so the sum must end at 0.
   */
  readonly #sums = new Int32Array(256);
  #stored: Sums | undefined = decodeSums(undefined);
  /** The tables whose sums cannot be right, because of damage that is already known. */
  readonly #spoiled = new Set<Bucket>();
  /**
   * A damaged record of the index must not hide a lost write elsewhere in it. Either the record's
   * checksum is still right, and then so is the sum. Or only that checksum is damaged, and the sum
   * is right with this correction. If neither holds, no part of the index can be trusted.
   */
  #indexCorrection = 0;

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
    if (bucket === 'index' && end - start > checksumBytes) {
      const computed = crcOf(value, start, end - checksumBytes, keyCrc);
      this.#indexCorrection =
        (this.#indexCorrection + computed - termOf(bucket, 0, value, end)) | 0;
    } else if (!isKeyIntact(bucket, keyCrc, value, start, end)) this.spoil(bucket);
    return false;
  }

  /** Call it if some records of the table cannot be read. */
  spoil(bucket: Bucket): void {
    this.#spoiled.add(bucket);
  }

  /**
   * Returns the tables of `among` whose sums are wrong. Call it when all of their records have been
   * added.
   */
  mismatches(among: readonly Bucket[] = buckets): Bucket[] {
    if (this.#spoiled.has('checksums')) return [];
    const strays = this.#sums.subarray(buckets.length).some((sum) => sum !== 0);
    return among.filter((bucket) => {
      if (this.#spoiled.has(bucket)) return false;
      const sum = this.#sums[bucketNumber(bucket)];
      const isCorrected = (((sum as number) + this.#indexCorrection) | 0) === this.#stored?.index;
      if (bucket === 'index' && isCorrected) return false;
      if (isInline(bucket)) return this.#stored !== undefined && sum !== this.#stored[bucket];
      return sum !== 0 || (bucket === 'checksums' && strays);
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
      this.#stored = decodeSums(viewOf(value, start, end));
      return this.#stored !== undefined;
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
