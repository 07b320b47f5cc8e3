/**
 * A salvage copies what is readable of a damaged store into a new store. This file says which keys
 * differ afterwards, by comparing the damaged store's index with the new one.
 */
import { emptyBytes } from '../../../base/bytes.ts';
import { IndexHead } from '../../state/mvcc/index-record.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { isIntact, keyCrcOf } from '../../storage/backend/checksums/record-checksum.ts';
import { printable } from './findings.ts';

export type ChangedKeys = {
  /** One sentence for each key. */
  readonly lines: readonly string[];
  /** The number of changed keys, including those that `lines` has no room for. */
  readonly count: number;
  /** The newest revision in the damaged index. */
  readonly lastRevision: number;
  /**
   * False if some keys could not be compared, because they are long or their index records are
   * damaged.
   */
  readonly isComplete: boolean;
};

const linesMax = 10_000;

export type DamagedIndex = {
  readonly reads: ReadTxn;
  readonly hasChecksums: boolean;
  /** The number of records that the tables `index` and `index_long` should have. */
  readonly entries: number;
  /**
   * The last revision that was committed completely. Later revisions belong to a commit that is
   * only partly in the file, and the log has them.
   */
  readonly wholeRevision: number;
};

export function changedKeys(old: DamagedIndex, rebuilt: ReadTxn): ChangedKeys {
  const [before, now] = [new IndexHead(), new IndexHead()];
  const lines: string[] = [];
  let [compared, count, lastRevision] = [0, 0, 0];
  for (const [key, record] of old.reads.range('index', emptyBytes, undefined)) {
    if (old.hasChecksums && !isIntact('index', keyCrcOf(key), record, 0, record.length)) continue;
    if (!isRead(before, record) || before.main > old.wholeRevision) continue;
    compared += 1;
    lastRevision = Math.max(lastRevision, before.main);
    const found = rebuilt.get('index', key);
    if (found !== undefined) now.read(found);
    const change = changeOf(before, found === undefined || now.tombstone ? undefined : now);
    if (change !== undefined && ++count <= linesMax) lines.push(`${printable(key)} ${change}`);
  }
  return { lines, count, lastRevision, isComplete: compared === old.entries };
}

/**
 * Returns false if the index record cannot be parsed. In a store without checksums, a record may
 * hold any bytes.
 */
function isRead(head: IndexHead, record: Uint8Array): boolean {
  try {
    head.read(record);
    return true;
  } catch {
    return false;
  }
}

function changeOf(before: IndexHead, live: IndexHead | undefined): string | undefined {
  if (live === undefined) return before.tombstone ? undefined : 'is gone';
  if (live.main >= before.main) return undefined;
  const value = `its value of revision ${live.main}`;
  return before.tombstone ? `was deleted, and is back with ${value}` : `is back at ${value}`;
}
