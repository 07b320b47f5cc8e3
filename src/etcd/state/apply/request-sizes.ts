/**
 * A replica is a live copy of another cluster, its source. This file infers lower bounds for the
 * source's `--max-request-bytes` and `--max-txn-ops` from what the source has stored, because no
 * call reports those flags. The bounds matter because a replica enforces its own values once it is
 * promoted to an ordinary cluster.
 */
import { compareBytes, equalBytes } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Change, ReplicaRecord } from '../../../proto/generated/replicapb.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { isTombstone, keyValueOf } from '../mvcc/history-record.ts';
import { parseKeyValue } from '../mvcc/key-value.ts';
import { historyKey, mainOf } from '../mvcc/revision.ts';
import type { MvccWriteTxn } from '../mvcc/write-txn.ts';

type RequestSizes = Pick<ReplicaRecord, 'requestBytes' | 'txnOps'>;

/** Raises the known sizes to those of a revision. Call it before that revision is applied. */
export function* withRevision(
  known: RequestSizes,
  changes: readonly Change[],
  write: MvccWriteTxn,
): Steps<RequestSizes> {
  let [requestBytes, txnOps] = [0, 0];
  let deleted: Uint8Array | undefined;
  for (const { key, value, isDeleted } of changes) {
    if (!isDeleted) requestBytes += key.length + value.length;
    // Deletions in ascending key order may come from one operation: a range, or a revoked lease.
    if (!isDeleted || deleted === undefined || compareBytes(deleted, key) >= 0) txnOps += 1;
    deleted = isDeleted ? key : undefined;
  }
  // An unchanged value may come from a put with `ignore_value`, whose request does not contain it.
  for (const { key, value, isDeleted } of changes) {
    if (requestBytes <= known.requestBytes) break;
    if (write.budget.spend(1, key.length)) yield;
    const live = isDeleted ? undefined : write.live(key);
    if (live !== undefined && equalBytes(parseKeyValue(write.keyValue(live)).value, value))
      requestBytes -= value.length;
  }
  return {
    requestBytes: Math.max(known.requestBytes, requestBytes),
    txnOps: Math.max(known.txnOps, txnOps),
  };
}

/**
 * Measures the store of a new replica: the largest key with its value, and the largest number of
 * puts in one revision.
 */
export function sizesInHistory(txn: ReadTxn): RequestSizes {
  let [requestBytes, txnOps, main, puts] = [0, 0, 0, 0];
  for (const [at, record] of txn.range('history', historyKey(0, 0), undefined, {
    isBorrowed: true,
  })) {
    if (isTombstone(record)) continue;
    puts = mainOf(at) === main ? puts + 1 : 1;
    main = mainOf(at);
    txnOps = Math.max(txnOps, puts);
    if (record.length <= requestBytes) continue;
    const { key, value } = parseKeyValue(keyValueOf(record));
    requestBytes = Math.max(requestBytes, key.length + value.length);
  }
  return { requestBytes, txnOps };
}
