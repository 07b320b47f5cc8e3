import { ScratchBuffer } from '../../../../base/buffers/scratch-buffer.ts';
import { equalBytes } from '../../../../base/bytes.ts';
import { type Cursor, copyBytes, type TakeEntry } from '../../../../base/cursor.ts';
import type { Bucket, OpenCursor } from '../backend.ts';
import { type DamageListener, damageError, FailedCheck, mismatchText } from './damage.ts';
import {
  decodeSums,
  type InlineBucket,
  isInline,
  isIntact,
  keyCrcOf,
  matchesSide,
  sideKey,
  sumsKey,
  termOf,
} from './record-checksum.ts';
import { sumText } from './tally.ts';

/**
 * Reads a whole table, for a snapshot or a hash. It verifies each record, and at the end that none
 * was missing. Damage counts only if a second read confirms it, and a cursor cannot read again. So
 * it leaves the report to a walk, which checks the whole store.
 */
export class CheckedCursor implements Cursor {
  readonly #open: OpenCursor;
  readonly #bucket: Bucket;
  readonly #listener: DamageListener;
  readonly #scratchValue = new ScratchBuffer();
  readonly #cursor: Cursor;
  /** A cursor over the table `checksums`, if the records' checksums are kept there. */
  readonly #sides: Cursor | undefined;
  #sum = 0;

  constructor(open: OpenCursor, bucket: Bucket, listener: DamageListener) {
    this.#open = open;
    this.#bucket = bucket;
    this.#listener = listener;
    try {
      this.#cursor = open(bucket);
      if (!isInline(bucket)) this.#sides = open('checksums', { from: sideKey(bucket, noKey) });
    } catch (error) {
      throw this.#failure(error);
    }
  }

  get key(): Uint8Array {
    return this.#cursor.key;
  }

  get valueBytes(): number {
    return this.#cursor.valueBytes;
  }

  next(): boolean {
    const bucket = this.#bucket;
    try {
      if (!this.#cursor.next()) return this.#end();
      const { key, valueBytes } = this.#cursor;
      this.#scratchValue.reserve(valueBytes);
      const { bytes } = this.#scratchValue;
      this.#cursor.copyValue(bytes, 0, 0, valueBytes);
      const isRight = isInline(bucket)
        ? this.#add(bucket, keyCrcOf(key), bytes, 0, valueBytes)
        : this.#matchesSide(key, bytes.subarray(0, valueBytes));
      if (isRight) return true;
      throw new FailedCheck(mismatchText(bucket, key), key);
    } catch (error) {
      throw this.#failure(error);
    }
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    copyBytes(this.#scratchValue.bytes, start, end, target, at);
  }

  /** It stops before a damaged record, which `next` then reports. */
  skim(take: TakeEntry, before?: Uint8Array): void {
    const bucket = this.#bucket;
    if (!isInline(bucket)) return;
    const takeChecked: TakeEntry = (bytes, keyStart, valueStart, end) => {
      const sum = this.#sum;
      const keyCrc = keyCrcOf(bytes, keyStart, valueStart);
      if (!this.#add(bucket, keyCrc, bytes, valueStart, end)) return false;
      if (take(bytes, keyStart, valueStart, end)) return true;
      this.#sum = sum;
      return false;
    };
    try {
      this.#cursor.skim?.(takeChecked, before);
    } catch (error) {
      throw this.#failure(error);
    }
  }

  #add(bucket: InlineBucket, keyCrc: number, bytes: Uint8Array, start: number, end: number) {
    if (!isIntact(bucket, keyCrc, bytes, start, end)) return false;
    this.#sum = (this.#sum + termOf(bucket, keyCrc, bytes, end)) | 0;
    return true;
  }

  #matchesSide(key: Uint8Array, value: Uint8Array): boolean {
    const side = this.#nextSide();
    if (side === undefined || !equalBytes(side.key.subarray(1), key)) return false;
    return matchesSide(key, value, valueOf(side));
  }

  #nextSide(): Cursor | undefined {
    const sides = this.#sides as Cursor;
    return sides.next() && sides.key[0] === sideKey(this.#bucket, noKey)[0] ? sides : undefined;
  }

  #end(): false {
    const bucket = this.#bucket;
    if (isInline(bucket)) {
      const last = this.#open('checksums', { from: sumsKey });
      if (decodeSums(last.next() ? valueOf(last) : undefined)[bucket] === this.#sum) return false;
    } else if (this.#nextSide() === undefined) return false;
    throw new FailedCheck(sumText(bucket));
  }

  #failure(error: unknown): unknown {
    if (!(error instanceof FailedCheck)) return error;
    this.#listener.suspect();
    return damageError(this.#listener, this.#bucket, error.key ?? noKey, error.message);
  }
}

const noKey = new Uint8Array(0);

function valueOf(cursor: Cursor): Uint8Array {
  const value = new Uint8Array(cursor.valueBytes);
  cursor.copyValue(value, 0, 0, value.length);
  return value;
}
