import type { SpaceReport, SpaceUsage } from '../../../proto/generated/etcdtspb.ts';
import { VersionScan, type VersionVisitor } from '../../state/mvcc/version-scan.ts';
import { escapedKey, truncatedKey } from '../../telemetry/calls/names.ts';
import { largest, rowsShownMax } from './heavy-hitters.ts';
import { prefixesOf, shownPrefix } from './prefixes.ts';

type Row = { -readonly [Field in keyof SpaceUsage]: SpaceUsage[Field] };

/**
 * Sums up a scan by prefix and by key. The scan visits the keys of a prefix consecutively, so each
 * sum is exact even though only the largest sums are kept.
 */
export class SpaceScan implements VersionVisitor {
  readonly versions: VersionScan;
  readonly total = newRow('');
  readonly #prefixBytes: number;
  readonly #depth: number;
  /** The prefixes of the last key, shortest first. */
  readonly #open: Row[] = [];
  readonly #withoutPrefix = newRow('');
  readonly #prefixes = new LargestRows();
  readonly #keys = new LargestRows();
  /** The key being measured. */
  #row = newRow('');

  constructor(prefix: Uint8Array, depth: number) {
    this.versions = new VersionScan(prefix, this);
    this.#prefixBytes = prefix.length;
    this.#depth = depth;
  }

  /** Call it once, when the scan is complete. */
  finish(): Pick<SpaceReport, 'total' | 'prefixes' | 'keys'> {
    for (const row of [...this.#open, this.#withoutPrefix]) this.#prefixes.add(row);
    return {
      total: this.total,
      prefixes: this.#prefixes.rows.map((row) => ({ ...row, name: shownPrefix(row.name) })),
      keys: this.#keys.rows.map((row) => ({ ...row, name: escapedKey(row.name) })),
    };
  }

  keyBegins(key: Uint8Array): void {
    this.#row = newRow(truncatedKey(key));
  }

  live(bytes: number): void {
    this.#row.liveKeys = 1;
    this.#row.liveBytes = bytes;
  }

  old(bytes: number): void {
    this.#row.historyVersions += 1;
    this.#row.historyBytes += bytes;
  }

  keyEnds(): void {
    const key = this.#row;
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
