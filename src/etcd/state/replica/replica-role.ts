import { utf8Bytes } from '../../../base/bytes.ts';
import {
  decodeReplicaRecord,
  encodeReplicaRecord,
  type ReplicaRecord,
} from '../../../proto/generated/replicapb.ts';
import type { ReadTxn, WriteTxn } from '../../storage/backend/backend.ts';

/**
 * A replica is a cluster that is a live copy of another cluster, until it is promoted. This is the
 * key of the replica's record in the bucket `meta`. A snapshot for another member includes the
 * record. Any other export leaves it out, so that a backup of a replica is the backup of an
 * ordinary cluster.
 */
export const replicaKey = utf8Bytes('etcdTsReplica');

/** Whether this cluster is a replica, and of what. It changes only through the applier. */
export class ReplicaRole {
  /**
   * During a promotion, the changes from the other cluster are held back until this monotonic time.
   * A restart forgets the hold, and the promotion then tries again.
   */
  heldUntilMs = 0;
  #record: ReplicaRecord | undefined;
  #isActive = false;
  /**
   * When this process applied the last progress report of the replica, or was first asked for it.
   */
  #reportedMs: number | undefined;

  static load(txn: ReadTxn): ReplicaRole {
    const role = new ReplicaRole();
    const bytes = txn.get('meta', replicaKey);
    if (bytes !== undefined) role.#set(decodeReplicaRecord(Uint8Array.from(bytes)));
    return role;
  }

  /** Undefined in a cluster that was never a replica. */
  get record(): ReplicaRecord | undefined {
    return this.#record;
  }

  /** True from the first copy of the other cluster's data until the promotion. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /**
   * Returns the record with `reportClockMs`, which estimates what the clock of the last report
   * shows now. Everything that judges the lag uses it.
   */
  recordAt(monotonicMs: number): ReplicaRecord | undefined {
    const record = this.#record;
    if (record === undefined) return undefined;
    this.#reportedMs ??= monotonicMs;
    const sinceMs = Math.floor(monotonicMs - this.#reportedMs);
    return { ...record, reportClockMs: (record.report?.atMs || record.seededMs) + sinceMs };
  }

  noteReport(monotonicMs: number): void {
    this.#reportedMs = monotonicMs;
  }

  store(txn: WriteTxn, record: ReplicaRecord): void {
    txn.put('meta', replicaKey, encodeReplicaRecord(record));
    this.#set(record);
  }

  #set(record: ReplicaRecord): void {
    this.#record = record;
    this.#isActive = record.promotion === undefined;
  }
}
