import { equalBytes } from '../../../base/bytes.ts';
import { encodeLease } from '../../../proto/generated/leasepb.ts';
import type { HistoryChange } from '../../../proto/history-change.ts';
import {
  keyOf,
  keyValueOverheadBytesMax,
  writeKeyOnly,
  writeKeyValue,
} from '../../state/mvcc/key-value.ts';
import { etcdRevisionKey, parseEtcdRevisionKey } from '../../state/mvcc/revision.ts';
import type { WriteTxn } from '../../storage/backend/backend.ts';
import { attachedLeases, leaseIdBytes } from '../../storage/backend/lease-keys.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';

/**
 * Restores the keys to a revision before or after the snapshot's last one, with the help of changes
 * that a continuous backup has recorded. "History" here means a sequence of revisions.
 */
export type LaterHistory = {
  readonly toRevision: number;
  /** The snapshot has everything up to here, and perhaps more. */
  readonly savedRevision: number;
  /** The snapshot lacks compacted records up to this revision. */
  readonly compactRevision: number;
  /**
   * All changes in order, starting at a revision that the snapshot also has. The overlap proves
   * that the changes continue this snapshot, and not another cluster's data. Empty when the
   * snapshot is only being truncated. It can be read more than once.
   */
  readonly changes: Iterable<HistoryChange>;
  /** The first revision in `changes`; Infinity if it is empty. */
  readonly fromRevision: number;
  /** True if compaction may have removed some changes of the first revision. */
  readonly isFirstPartial: boolean;
  /** TTLs in seconds of the leases in `changes`, filled as those are read; 0 if unknown. */
  readonly leaseTtls: ReadonlyMap<bigint, number>;
};

/** The snapshot and the changes disagree, perhaps because the cluster was restored in between. */
export class HistoryMismatchError extends DbRefusal {}

/** An entry of etcd's bucket `key`. */
export type Entry = readonly [Uint8Array, Uint8Array];
type Record = { readonly main: number; readonly sub: number; readonly entry: Entry };

/** The snapshot's bucket `key` as the cluster had it at `toRevision`, if a history is given. */
export function withLaterHistory(
  snapshot: Iterable<Entry>,
  history: LaterHistory | undefined,
): Iterable<Entry> {
  return history === undefined ? snapshot : merged(snapshot, history);
}

function* merged(snapshot: Iterable<Entry>, history: LaterHistory): Iterable<Entry> {
  const { toRevision, savedRevision } = history;
  const changes = new Changes(history);
  let latest = 0;
  for (const entry of snapshot) {
    const { main, sub } = parseEtcdRevisionKey(entry[0]);
    if (main > toRevision) break;
    latest = main;
    changes.compare({ main, sub, entry });
    yield entry;
  }
  yield* changes.behind(Math.max(latest, savedRevision));
}

/** Steps through the changes, numbered with their store revisions. */
class Changes {
  readonly #history: LaterHistory;
  readonly #records: Iterator<Record, unknown>;
  /** The changes of a partial first revision, by key, because their sub revisions are unknown. */
  readonly #first = new Map<string, Entry>();
  #next: Record | undefined;

  constructor(history: LaterHistory) {
    this.#history = history;
    this.#records = numbered(history.changes)[Symbol.iterator]();
    this.#advance();
    if (!history.isFirstPartial) return;
    while (this.#next?.main === history.fromRevision) {
      const { entry } = this.#next;
      this.#first.set(nameOf(entry), entry);
      this.#advance();
    }
  }

  /** Throws HistoryMismatchError if the snapshot's record differs from the matching change. */
  compare({ main, sub, entry }: Record): void {
    const { fromRevision, isFirstPartial } = this.#history;
    if (main < fromRevision) return;
    if (main === fromRevision && isFirstPartial) {
      const known = this.#first.get(nameOf(entry));
      if (known !== undefined && !equalBytes(known[1], entry[1])) throw otherHistory(main);
      return;
    }
    this.#skipCompacted((next) => next.main < main || (next.main === main && next.sub < sub));
    const next = this.#next;
    const isSame =
      next !== undefined &&
      equalBytes(next.entry[0], entry[0]) &&
      equalBytes(next.entry[1], entry[1]);
    if (!isSame) throw otherHistory(main);
    this.#advance();
  }

  /** Yields the entries that follow a snapshot that ends at revision `saved`. */
  *behind(saved: number): Iterable<Entry> {
    const { toRevision } = this.#history;
    this.#skipCompacted((next) => next.main <= Math.min(saved, toRevision));
    let latest = saved;
    while (this.#next !== undefined && this.#next.main <= toRevision) {
      const { main, entry } = this.#next;
      if (main > latest + 1) throw missingRevisions(latest + 1, main - 1);
      latest = main;
      yield entry;
      this.#advance();
    }
    if (latest < toRevision) throw missingRevisions(latest + 1, toRevision);
  }

  /** Skips changes that the snapshot lacks, which is valid only if they were compacted. */
  #skipCompacted(isPassed: (next: Record) => boolean): void {
    while (this.#next !== undefined && isPassed(this.#next)) {
      if (this.#next.main > this.#history.compactRevision) throw otherHistory(this.#next.main);
      this.#advance();
    }
  }

  #advance(): void {
    const { done, value } = this.#records.next();
    this.#next = done === true ? undefined : (value as Record);
  }
}

/** A revision's changes are numbered in the order in which they were made. */
function* numbered(changes: Iterable<HistoryChange>): Iterable<Record> {
  let [main, sub] = [0, 0];
  for (const change of changes) {
    sub = change.modRevision === main ? sub + 1 : 0;
    main = change.modRevision;
    yield { main, sub, entry: [etcdRevisionKey(main, sub, change.isDeleted), keyValueOf(change)] };
  }
}

/** Encodes the change as etcd stores it. */
function keyValueOf(change: HistoryChange): Uint8Array {
  const { key, value, createRevision, modRevision, version, lease, isDeleted } = change;
  const bytes = Buffer.allocUnsafe(key.length + value.length + keyValueOverheadBytesMax);
  const end = isDeleted
    ? writeKeyOnly(bytes, 0, key)
    : writeKeyValue(bytes, 0, key, createRevision, modRevision, version, value, lease);
  return bytes.subarray(0, end);
}

function nameOf([, keyValue]: Entry): string {
  return Buffer.from(keyOf(keyValue)).toString('latin1');
}

function otherHistory(revision: number): HistoryMismatchError {
  return new HistoryMismatchError(
    `snapshot and changes are of different histories: they differ at revision ${revision}`,
  );
}

function missingRevisions(first: number, last: number): DbRefusal {
  const which = first === last ? `revision ${first}` : `revisions ${first} to ${last}`;
  return new DbRefusal(`the changes of ${which} are missing`);
}

/**
 * The TTL for a lease that had ended before a snapshot or the continuous backup could record its
 * TTL.
 */
const unknownTtlSeconds = 60;

/** Recreates every missing lease that has keys; otherwise those would never expire. */
export function grantLeases(txn: WriteTxn, leaseTtls: ReadonlyMap<bigint, number>): void {
  for (const id of attachedLeases(txn)) {
    const key = leaseIdBytes(id);
    if (txn.get('lease', key) !== undefined) continue;
    txn.put('lease', key, encodeLease({ ID: id, TTL: leaseTtls.get(id) || unknownTtlSeconds }));
  }
}
