import { copyBytes } from '../../../base/cursor.ts';
import type { PointTxn, WriteTxn } from '../../storage/backend/backend.ts';
import type { BulkLoad } from '../../storage/backend/bulk-load/bulk-load.ts';
import { ValueRef, viewOf } from '../../storage/backend/value-ref.ts';
import { hashKey } from '../../storage/backend/write-behind/pending-writes.ts';
import { type IndexUpdate, isTombstoneRecord } from '../mvcc/index-record.ts';
import { type KeyIndex, markTombstone } from '../mvcc/key-index.ts';
import { shortKeyBytesMax } from '../mvcc/long-keys.ts';

/**
 * Where an import writes. Keys and values come as offsets into buffers, which saves a view for
 * each.
 */
export interface ImportTarget {
  /**
   * Used for every bucket but `history` (all versions of keys) and `index` (each key's newest one).
   */
  readonly txn: PointTxn;
  readIndex(key: Uint8Array, start: number, end: number, into: IndexUpdate): void;
  /** The key must be that of the last `readIndex`. */
  putIndex(
    key: Uint8Array,
    start: number,
    end: number,
    record: Uint8Array,
    wasTombstone: boolean,
  ): void;
  appendHistory(
    key: Uint8Array,
    header: Uint8Array,
    headerBytes: number,
    keyValue: Uint8Array,
    start: number,
    end: number,
  ): void;
}

/** A larger record gets a buffer of its own. */
const recordScratch = new Uint8Array(32 * 1024);

export class TxnTarget implements ImportTarget {
  readonly txn: WriteTxn;
  readonly #index: KeyIndex;
  readonly #seen: SeenKeys;

  /** `seen` must have been given every key that the store has. */
  constructor(txn: WriteTxn, index: KeyIndex, seen: SeenKeys) {
    this.txn = txn;
    this.#index = index;
    this.#seen = seen;
  }

  readIndex(bytes: Uint8Array, start: number, end: number, into: IndexUpdate): void {
    const key = viewOf(bytes, start, end);
    into.read(this.#seen.add(key) ? undefined : this.#index.get(this.txn, key));
  }

  putIndex(
    key: Uint8Array,
    start: number,
    end: number,
    record: Uint8Array,
    wasTombstone: boolean,
  ): void {
    this.#index.put(this.txn, viewOf(key, start, end), record, wasTombstone);
  }

  appendHistory(
    key: Uint8Array,
    header: Uint8Array,
    headerBytes: number,
    keyValue: Uint8Array,
    start: number,
    end: number,
  ): void {
    const length = headerBytes + end - start;
    const record = length <= recordScratch.length ? recordScratch : new Uint8Array(length);
    copyBytes(header, 0, headerBytes, record, 0);
    copyBytes(keyValue, start, end, record, headerBytes);
    this.txn.append('history', key, record.subarray(0, length));
  }
}

export class BulkTarget implements ImportTarget {
  readonly txn: BulkLoad;
  /** Used only for long keys. */
  readonly #index: KeyIndex;
  readonly #record = new ValueRef();

  constructor(load: BulkLoad, index: KeyIndex) {
    this.txn = load;
    this.#index = index;
  }

  readIndex(key: Uint8Array, start: number, end: number, into: IndexUpdate): void {
    const record = this.#record;
    if (end - start > shortKeyBytesMax)
      into.read(this.#index.get(this.txn, viewOf(key, start, end)));
    else if (this.txn.index.find(key, start, end, record)) into.read(record.bytes, record.start);
    else into.read(this.txn.spilled('index', key, start, end));
  }

  putIndex(
    key: Uint8Array,
    start: number,
    end: number,
    record: Uint8Array,
    wasTombstone: boolean,
  ): void {
    if (end - start > shortKeyBytesMax) {
      this.#index.put(this.txn, viewOf(key, start, end), record, wasTombstone);
      return;
    }
    this.txn.index.set(key, start, end, record);
    if (isTombstoneRecord(record) === wasTombstone) return;
    markTombstone(this.txn, viewOf(key, start, end), !wasTombstone);
  }

  appendHistory(
    key: Uint8Array,
    header: Uint8Array,
    headerBytes: number,
    keyValue: Uint8Array,
    start: number,
    end: number,
  ): void {
    this.txn.history.add(key, 0, key.length, keyValue, start, end, header, headerBytes);
  }
}

/** 2 MiB. With a million keys, one new key in thirty collides and costs an index lookup. */
const seenBits = 2 ** 24;

/** A Bloom filter with one hash. It saves the index lookup for most first versions of a key. */
export class SeenKeys {
  readonly #bits = new Int32Array(seenBits / 32);

  /** Returns true if the key is certainly new. */
  add(key: Uint8Array): boolean {
    const bit = hashKey('index', key) & (seenBits - 1);
    const word = this.#bits[bit >> 5] as number;
    const mask = 1 << (bit & 31);
    this.#bits[bit >> 5] = word | mask;
    return (word & mask) === 0;
  }
}
