import { compareBytes, concatBytes, emptyBytes } from '../../../base/bytes.ts';
import { unlessDamaged } from '../../../proto/errors.ts';
import type {
  Entry,
  PartialCount,
  PointTxn,
  RangeOptions,
  ReadTxn,
} from '../../storage/backend/backend.ts';
import { countPartially } from '../../storage/backend/backend.ts';
import {
  grave,
  graveTerm,
  keyCrcOf,
  seal,
} from '../../storage/backend/checksums/record-checksum.ts';
import type { ValueRef } from '../../storage/backend/value-ref.ts';
import { isTombstoneRecord } from './index-record.ts';
import { LongKeys, shortKeyBytesMax } from './long-keys.ts';

/** Records by key, in byte order, whatever their lengths. Deleted keys stay until compaction. */
export class KeyIndex {
  /**
   * Keys that are too long for lmdb are in the table `index_long`. This lets ranges skip that table
   * until the first long key is stored. It is never reset.
   */
  #hasLongKeys: boolean;
  readonly #long = new LongKeys();

  /** Without `txn`, the index is that of an empty store. */
  constructor(txn: ReadTxn | undefined) {
    const first = () => [...(txn?.range('index_long', emptyBytes, undefined, { limit: 1 }) ?? [])];
    // If the first record of `index_long` is damaged, the store still opens, and only the reads
    // that reach that record fail.
    this.#hasLongKeys = unlessDamaged(first)?.length !== 0;
  }

  /** Makes work that visits many keys cheaper if they are long: see `LongKeys.gathering`. */
  gathering<T>(txn: Pick<ReadTxn, 'get'>, work: () => T): T {
    return this.#long.gathering(txn, work);
  }

  get(txn: Pick<ReadTxn, 'get'>, key: Uint8Array): Uint8Array | undefined {
    return key.length <= shortKeyBytesMax ? txn.get('index', key) : this.#long.get(txn, key);
  }

  /** Like `get`, without copying. */
  find(txn: ReadTxn, key: Uint8Array, place: ValueRef): boolean {
    if (key.length <= shortKeyBytesMax) return txn.find('index', key, place);
    return place.owned(this.get(txn, key));
  }

  /**
   * `wasTombstone` and `oldChecksum` describe the replaced record. The new record gets its checksum
   * at once, because the key may change again before the commit, and that change passes the
   * checksum here as `oldChecksum`.
   */
  put(
    txn: PointTxn,
    key: Uint8Array,
    record: Uint8Array,
    wasTombstone: boolean,
    oldChecksum?: number,
  ): void {
    if (key.length > shortKeyBytesMax) {
      this.#hasLongKeys = true;
      this.#long.set(txn, key, record);
      return;
    }
    seal('index', keyCrcOf(key), record, 0, record.length);
    txn.put('index', key, record, oldChecksum);
    if (isTombstoneRecord(record) !== wasTombstone) markTombstone(txn, key, !wasTombstone);
  }

  /** Forgets a deleted key. */
  delete(txn: PointTxn, key: Uint8Array): void {
    if (key.length > shortKeyBytesMax) {
      this.#long.set(txn, key, undefined);
      return;
    }
    txn.delete('index', key);
    txn.delete('graves', key);
  }

  range(
    txn: ReadTxn,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: Pick<RangeOptions, 'isBorrowed'>,
  ): Iterable<Entry> {
    const shorts = txn.range('index', shortStart(from), shortEnd(to), options);
    return this.#hasLongKeys ? merge(shorts, this.#longRange(txn, from, to)) : shorts;
  }

  /** Counts live keys without reading their records, and stops after roughly `about` keys. */
  countLive(
    txn: ReadTxn,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about = Number.POSITIVE_INFINITY,
  ): PartialCount {
    const [start, end] = [shortStart(from), shortEnd(to)];
    const { count: shorts, next } = countPartially(txn, 'index', start, end, about);
    let count = shorts - txn.count('graves', start, next ?? end);
    if (!this.#hasLongKeys) return { count, next };
    for (const [, record] of this.#longRange(txn, from, next ?? to))
      if (!isTombstoneRecord(record)) count++;
    return { count, next };
  }

  #longRange(txn: ReadTxn, from: Uint8Array, to: Uint8Array | undefined): Generator<Entry> {
    return this.#long.range(txn, from, to, shortEnd(to));
  }
}

/** Records that a live short key was deleted, or a deleted one created again. */
export function markTombstone(txn: PointTxn, key: Uint8Array, isDeleted: boolean): void {
  if (isDeleted) txn.put('graves', key, grave, 0);
  else txn.delete('graves', key, graveTerm(key));
}

/**
 * The first short key (one that fits into lmdb) to read for a range that begins at `from`. No short
 * key sorts strictly between a long key's prefix and the long key itself.
 */
function shortStart(from: Uint8Array): Uint8Array {
  return from.length > shortKeyBytesMax ? afterPrefix(from) : from;
}

function shortEnd(to: Uint8Array | undefined): Uint8Array | undefined {
  return to !== undefined && to.length > shortKeyBytesMax ? afterPrefix(to) : to;
}

function afterPrefix(key: Uint8Array): Uint8Array {
  return concatBytes([key.subarray(0, shortKeyBytesMax), new Uint8Array(1)]);
}

function* merge(shorts: Iterable<Entry>, longs: Generator<Entry>): Iterable<Entry> {
  try {
    let long = longs.next();
    for (const short of shorts) {
      for (; !long.done && compareBytes(long.value[0], short[0]) < 0; long = longs.next())
        yield long.value;
      yield short;
    }
    for (; !long.done; long = longs.next()) yield long.value;
  } finally {
    longs.return(undefined);
  }
}
