import type { WriteTxn } from '../../storage/backend/backend.ts';
import { readRevisionMarks, scheduledCompactKey } from './compaction.ts';
import { historyHeaderBytesMax, keyValueOf, writeHistoryHeader } from './history-record.ts';
import { etcdRevisionKey, historyKey } from './revision.ts';

/**
 * Moves a store to `revision` and marks all earlier ones compacted. It writes what `etcdutl
 * snapshot restore --bump-revision` writes: a record without a key, and a scheduled compaction. An
 * open store must do this through its own `bump`; otherwise the next opening runs that compaction.
 */
export function bumpRevision(txn: WriteTxn, revision: number): void {
  // The records of earlier calls are removed. etcd's compaction would remove them and ours would
  // not, so the hashes would differ.
  for (const key of earlierBumps(txn)) txn.delete('history', key);
  const record = Buffer.alloc(historyHeaderBytesMax);
  const length = writeHistoryHeader(record, 0, revision, false, 0, 0, false, 0, 0);
  txn.append('history', historyKey(revision, 0), record.subarray(0, length));
  txn.put('meta', scheduledCompactKey, etcdRevisionKey(revision, 0, false));
}

function earlierBumps(txn: WriteTxn): readonly Uint8Array[] {
  const { scheduled, finished } = readRevisionMarks(txn);
  const end = historyKey(Math.max(scheduled, finished) + 1, 0);
  const keys: Uint8Array[] = [];
  for (const [key, record] of txn.range('history', historyKey(0, 0), end, { isBorrowed: true })) {
    if (keyValueOf(record).length === 0) keys.push(new Uint8Array(key));
  }
  return keys;
}
