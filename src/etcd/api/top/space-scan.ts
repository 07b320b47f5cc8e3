import { afterKey, prefixEnd } from '../../../base/bytes.ts';
import type { SpaceReport, SpaceUsage } from '../../../proto/generated/etcdtspb.ts';
import { isTombstone, keyValueOffset, readHistoryHeader } from '../../state/mvcc/history-record.ts';
import { IndexHead } from '../../state/mvcc/index-record.ts';
import type { KeyIndex } from '../../state/mvcc/key-index.ts';
import { keyRange } from '../../state/mvcc/read-point.ts';
import { historyKey, type Revision } from '../../state/mvcc/revision.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { escapedKey, truncatedKey } from '../../telemetry/calls/names.ts';
import { largest, rowsShownMax } from './heavy-hitters.ts';
import { prefixesOf, shownPrefix } from './prefixes.ts';

type Row = { -readonly [Field in keyof SpaceUsage]: SpaceUsage[Field] };

const scratchHead = new IndexHead();
const scratchPlace = new ValueRef();

/**
 * Measures keys and their versions in steps, in key order. The keys of a prefix come in one run, so
 * its sum is exact although only the largest sums are kept.
 *
 * It pins nothing: between steps it keeps only a key and a revision, which mean the same after a
 * compaction, a defragmentation or a snapshot. Each key is measured as it is when its turn comes.
 */
export class SpaceScan {
  isComplete = false;
  /** The keys that are left, as in a Range. */
  key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly total = newRow('');
  readonly #prefixBytes: number;
  readonly #depth: number;
  /** The prefixes of the last key, shortest first. */
  readonly #open: Row[] = [];
  readonly #withoutPrefix = newRow('');
  readonly #prefixes = new LargestRows();
  readonly #keys = new LargestRows();
  /** The key being measured, and its next version. */
  #row = newRow('');
  #version: Revision | undefined;

  constructor(prefix: Uint8Array, depth: number) {
    this.key = prefix;
    this.rangeEnd = prefixEnd(prefix);
    this.#prefixBytes = prefix.length;
    this.#depth = depth;
  }

  /** Reads at least one record, and goes on until `isLate`. */
  step(txn: ReadTxn, index: KeyIndex, compactRevision: number, isLate: () => boolean): void {
    if (!this.#readVersions(txn, compactRevision, isLate)) return;
    const range = keyRange(this.key, this.rangeEnd);
    for (const [key, record] of range ? index.range(txn, range.from, range.to) : []) {
      scratchHead.read(record);
      this.#row = newRow(truncatedKey(key));
      this.#version = { main: scratchHead.main, sub: scratchHead.sub };
      if (this.#readVersions(txn, compactRevision, isLate)) continue;
      this.key = afterKey(key);
      return;
    }
    for (const row of [...this.#open, this.#withoutPrefix]) this.#prefixes.add(row);
    this.isComplete = true;
  }

  get result(): Pick<SpaceReport, 'total' | 'prefixes' | 'keys'> {
    return {
      total: this.total,
      prefixes: this.#prefixes.rows.map((row) => ({ ...row, name: shownPrefix(row.name) })),
      keys: this.#keys.rows.map((row) => ({ ...row, name: escapedKey(row.name) })),
    };
  }

  /** Returns false if the step is over. */
  #readVersions(txn: ReadTxn, compactRevision: number, isLate: () => boolean): boolean {
    while (this.#version !== undefined) {
      this.#version = this.#measure(txn, this.#version, compactRevision);
      if (this.#version === undefined) this.#count(this.#row);
      if (isLate()) return false;
    }
    return true;
  }

  /** Returns the version before. What a compaction has yet to delete does not count. */
  #measure(txn: ReadTxn, { main, sub }: Revision, compactRevision: number): Revision | undefined {
    if (!txn.find('history', historyKey(main, sub), scratchPlace)) return undefined;
    const record = scratchPlace.view();
    if (isTombstone(record) && main <= compactRevision) return undefined;
    const bytes = record.length - keyValueOffset(record, 0);
    const row = this.#row;
    if (row.liveKeys + row.historyVersions === 0 && !isTombstone(record)) {
      row.liveKeys = 1;
      row.liveBytes = bytes;
    } else {
      row.historyVersions += 1;
      row.historyBytes += bytes;
    }
    return main > compactRevision ? readHistoryHeader(record, main).previous : undefined;
  }

  #count(key: Row): void {
    const open = this.#open;
    while (!key.name.startsWith(open.at(-1)?.name ?? '')) this.#prefixes.add(open.pop() as Row);
    const from = open.at(-1)?.name.length ?? this.#prefixBytes;
    for (const name of prefixesOf(key.name, this.#depth - open.length, from)) {
      open.push(newRow(name));
    }
    for (const row of open) add(row, key);
    if (open.length === 0) add(this.#withoutPrefix, key);
    add(this.total, key);
    this.#keys.add(key);
  }
}

class LargestRows {
  #rows: Row[] = [];
  /** Rows up to this size cannot be among the largest any more. */
  #floorBytes = 0;

  get rows(): Row[] {
    return largest(this.#rows, bytesOf);
  }

  add(row: Row): void {
    if (bytesOf(row) <= this.#floorBytes || this.#rows.push(row) < 2 * rowsShownMax) return;
    this.#rows = this.rows;
    this.#floorBytes = bytesOf(this.#rows.at(-1) as Row);
  }
}

function newRow(name: string): Row {
  return { name, liveKeys: 0, liveBytes: 0, historyVersions: 0, historyBytes: 0 };
}

function bytesOf(row: Row): number {
  return row.liveBytes + row.historyBytes;
}

function add(row: Row, more: Row): void {
  row.liveKeys += more.liveKeys;
  row.liveBytes += more.liveBytes;
  row.historyVersions += more.historyVersions;
  row.historyBytes += more.historyBytes;
}
