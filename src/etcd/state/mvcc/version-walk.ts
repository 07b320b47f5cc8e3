import { broken } from '../../../base/assert.ts';
import type { HasExitReason } from '../../../base/reports/exit-reason.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { readHistoryHeader } from './history-record.ts';
import { decodeTrees, IndexHead } from './index-record.ts';
import { historyKey, type Revision } from './revision.ts';

export type Version = Revision & { readonly tombstone: boolean };

const scratchHead = new IndexHead();
/**
 * A walk follows the pointers from a key's newest version to older ones. It needs only the headers
 * of the records on its way, so it neither copies nor caches them.
 */
const scratchPlace = new ValueRef({ isOfScan: true, isRequired: true });

/**
 * The newest version of a key at or before `revision`, from its index record; undefined when it had
 * none. `revision` is not below the compacted one, so every record on the way is still there.
 */
export function versionAt(
  txn: ReadTxn,
  indexRecord: Uint8Array,
  revision: number,
): Version | undefined {
  scratchHead.read(indexRecord);
  if (scratchHead.main <= revision)
    return { main: scratchHead.main, sub: scratchHead.sub, tombstone: scratchHead.tombstone };
  let at: Revision = { main: scratchHead.main, sub: scratchHead.sub };
  for (const tree of decodeTrees(indexRecord)) {
    if (tree.main <= revision) break;
    at = tree;
  }
  for (;;) {
    if (!txn.find('history', historyKey(at.main, at.sub), scratchPlace))
      throw missingVersion(at.main, at.sub);
    const { previous, previousIsTombstone, jump } = readHistoryHeader(scratchPlace.view(), at.main);
    if (previous === undefined) return undefined;
    if (previous.main <= revision) return { ...previous, tombstone: previousIsTombstone };
    at = jump !== undefined && jump.main > revision ? jump : previous;
  }
}

/**
 * Only a store without checksums gets here. A store with checksums reports the record as damaged.
 */
export function missingVersion(main: number, sub: number): Error {
  const error = broken(`revision ${main}.${sub} is not in the history`);
  return Object.assign(error, { exitReason: 'DamagedData' } satisfies HasExitReason);
}
