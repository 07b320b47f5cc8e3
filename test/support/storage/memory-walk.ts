/** The walk of a store in memory. It has no pages, and shares the rest with the walk of lmdb's file. */
import { compareBytes, emptyBytes } from '../../../src/base/bytes.ts';
import { type Bucket, buckets, type Entry } from '../../../src/etcd/storage/backend/backend.ts';
import {
  mismatchText,
  type PlacedDamage,
  type WalkFinding,
} from '../../../src/etcd/storage/backend/checksums/damage.ts';
import {
  isInline,
  isIntact,
  keyCrcOf,
} from '../../../src/etcd/storage/backend/checksums/record-checksum.ts';
import { holeOfTable, sumText, Tally } from '../../../src/etcd/storage/backend/checksums/tally.ts';
import type { Tables } from './memory-backend.ts';

export function findingsIn(tables: Tables, only?: readonly Bucket[]): WalkFinding[] {
  const tally = new Tally();
  const findings: WalkFinding[] = [];
  for (const bucket of only ?? buckets) {
    const table = tables[bucket];
    const damaged = table.filter(
      ([key, value]) => !tally.add(bucket, key, 0, key.length, value, 0, value.length),
    );
    findings.push(...damaged.map(([key]) => ({ finding: mismatchText(bucket, key) })));
    if (isInOrder(table) || (damaged.length > 0 && bucket !== 'index')) continue;
    const hole = isInline(bucket) ? { bucket, from: emptyBytes, to: undefined } : undefined;
    findings.push({ finding: `the table ${bucket} is out of order`, hole });
  }
  for (const bucket of tally.mismatches(only)) {
    findings.push({ finding: sumText(bucket), hole: holeOfTable(bucket), totalOf: bucket });
  }
  return findings;
}

/** What a commit finds where it puts `key`, which is at `at`. The whole index is one page here. */
export function damageAround(
  index: Entry[],
  at: number,
  key: Uint8Array,
): PlacedDamage | undefined {
  const hole = { bucket: 'index', from: emptyBytes, to: undefined } as const;
  if (!isInOrder(index)) return { finding: 'the table index is out of order', hole };
  if (compareBytes(index[at]?.[0] ?? emptyBytes, key) === 0) return undefined;
  const damaged = index
    .slice(Math.max(0, at - 1), at + 1)
    .find(([other, value]) => !isIntact('index', keyCrcOf(other), value, 0, value.length));
  return damaged && { finding: mismatchText('index', damaged[0]), hole };
}

function isInOrder(table: Entry[]): boolean {
  return table.every(([key], at) => compareBytes(table[at - 1]?.[0] ?? emptyBytes, key) < 0);
}
