import { assert } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { decodeLease, encodeLease } from '../../../proto/generated/leasepb.ts';
import type { GrantedLease } from '../../../proto/generated/replicapb.ts';
import { limits } from '../../config/limits.ts';
import type { ReadTxn, WriteTxn } from '../../storage/backend/backend.ts';
import { leaseIdBytes } from '../../storage/backend/lease-keys.ts';
import { ExpiryHeap } from './expiry-heap.ts';
import { Pauses } from './pauses.ts';

export type LeaseStatus = {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** Rounded toward zero; the granted TTL while this member is not the primary. */
  readonly remainingSeconds: number;
};

type Lease = {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** The checkpointed remaining TTL. If it is 0, a new primary grants the full TTL. */
  checkpointSeconds: number;
  /**
   * When the lease's TTL last started to run: at the grant, a renewal or the lessor's promotion.
   */
  renewedMs: number;
  /**
   * When the lease expires, not counting the extension for a pause (see `setPaused`). Infinity
   * while demoted.
   */
  expiryMs: number;
  /** When `expired` next reports the lease: at its expiry, or later for a retry. */
  noticeMs: number;
  /** The time of the lease's heap entry. It is at or before `noticeMs`, which renewals advance. */
  heapMs: number;
  /** When the next checkpoint is due; Infinity if not scheduled. */
  checkpointMs: number;
  /**
   * Used only on a replica, which is a live copy of another cluster, its source. `askedRevision` is
   * the revision at which the source was asked for this lease's TTL. `firstKeyRevision` is the
   * revision at which the lease last went from no key to one.
   */
  askedRevision: number;
  firstKeyRevision: number;
};

/** Checkpoints replicate the remaining TTL of long leases so that a new primary resumes from it. */
export type LeaseCheckpoints = {
  /** The checkpoint interval, for leases that outlive it; undefined disables sending. */
  readonly intervalMs: number | undefined;
  /** Whether checkpoints are persisted even while the cluster version is below 3.6. */
  readonly areStored: boolean;
};

const noCheckpoints: LeaseCheckpoints = { intervalMs: undefined, areStored: false };

export type RenewResult = number | 'unknown' | 'expired' | 'not-primary' | 'checkpointed';

export type LeaseExpiry = Pick<Lease, 'id' | 'expiryMs'>;

/** Least remaining time first. */
export function byExpiry(a: LeaseExpiry, b: LeaseExpiry): number {
  return a.expiryMs === b.expiryMs ? compareIds(a.id, b.id) : a.expiryMs - b.expiryMs;
}

export type DueCheckpoint = { readonly ID: bigint; readonly remainingTTL: number };

export class LeaseCounts {
  granted = 0;
  revoked = 0;
  renewed = 0;
}

/** Lease metrics. The counts survive when the lessor is replaced. */
export type LeaseMeter = {
  readonly counts?: LeaseCounts;
  /** Called with the TTL of each granted lease. */
  readonly granted?: (ttlSeconds: number) => void;
};

/** A new primary with this many leases spreads their expiries (etcd's revoke rate per second). */
const spreadFromCount = 1000;
/** The expiry rate after spreading. It is below the revoke rate, so no backlog builds up. */
const expiriesPerSecond = 750;

/**
 * Leases of this member.
 *
 *   demoted ──promote──▶ primary      every expiry starts anew: at least its TTL from now
 *   primary ──demote───▶ demoted      nothing expires; the new leader counts
 *
 * On a replica (a live copy of another cluster), that other cluster decides when leases expire. So
 * the lessor is held on a replica: even on the leader, it stays demoted until `release`.
 *
 * The set of leases is replicated and changes only through the applier. Expiry times exist only
 * while this member leads. No clock is read in here: monotonic milliseconds come as arguments.
 */
export class Lessor {
  readonly #minTtlSeconds: number;
  readonly #granted: (ttlSeconds: number) => void;
  /** For metrics. */
  readonly counts: LeaseCounts;
  readonly #leases = new Map<bigint, Lease>();
  readonly #heap = new ExpiryHeap();
  readonly #checkpoints: LeaseCheckpoints;
  readonly #checkpointHeap = new ExpiryHeap();
  readonly #pauses = new Pauses();
  #isPrimary = false;
  /**
   * Set while a replica holds the lessor. If `promote` is called meanwhile, its `extendMs` is kept
   * here until `release`.
   */
  #held: { extendMs?: number } | undefined;

  private constructor(
    minTtlSeconds: number,
    checkpoints: LeaseCheckpoints,
    { counts, granted }: LeaseMeter,
  ) {
    this.#minTtlSeconds = minTtlSeconds;
    this.#checkpoints = checkpoints;
    this.counts = counts ?? new LeaseCounts();
    this.#granted = granted ?? (() => {});
  }

  /** Loads the backend's leases into a demoted lessor. TTLs are raised to `minTtlSeconds`. */
  static load(
    txn: ReadTxn,
    minTtlSeconds: number,
    checkpoints = noCheckpoints,
    meter: LeaseMeter = {},
  ): Lessor {
    const lessor = new Lessor(minTtlSeconds, checkpoints, meter);
    for (const [, value] of txn.range('lease', emptyBytes, undefined)) {
      const { ID, TTL, RemainingTTL } = decodeLease(value);
      // As etcd does on a restart: the flags may have changed since the lease was granted.
      lessor.#add(ID, Math.max(TTL, minTtlSeconds), RemainingTTL);
    }
    return lessor;
  }

  get storesCheckpoints(): boolean {
    return this.#checkpoints.areStored;
  }

  get size(): number {
    return this.#leases.size;
  }

  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  /** undefined when unknown. */
  status(id: bigint, nowMs: number): LeaseStatus | undefined {
    const lease = this.#leases.get(id);
    return lease && this.#statusOf(lease, nowMs);
  }

  /** All leases as they are now, in no order. */
  list(nowMs: number): LeaseExpiry[] {
    return Array.from(this.#leases.values(), (lease) => ({
      id: lease.id,
      expiryMs: this.#expiryOf(lease, nowMs),
    }));
  }

  /**
   * On a replica, returns the leases whose TTL may differ from the source's. After a start, that is
   * every lease.
   */
  unsure(): bigint[] {
    const ids: bigint[] = [];
    for (const { id, askedRevision, firstKeyRevision } of this.#leases.values())
      if (askedRevision < firstKeyRevision) ids.push(id);
    return ids;
  }

  /** Resets each expiry to the checkpointed or full TTL plus `extendMs`, spreading large sets. */
  promote(extendMs: number, nowMs: number): void {
    if (this.#held !== undefined) {
      this.#held = { extendMs };
      return;
    }
    this.#isPrimary = true;
    this.#heap.clear();
    this.#checkpointHeap.clear();
    const leases = [...this.#leases.values()];
    for (const lease of leases) {
      lease.renewedMs = nowMs;
      lease.expiryMs = nowMs + secondsLeft(lease) * 1000 + extendMs;
      lease.heapMs = Number.POSITIVE_INFINITY;
      lease.checkpointMs = Number.POSITIVE_INFINITY;
      this.#planCheckpoint(lease, nowMs);
    }
    if (leases.length >= spreadFromCount) spread(leases);
    for (const lease of leases) this.#schedule(lease, lease.expiryMs);
  }

  /**
   * Keeps leases from expiring, because this member is a replica. Which leases have the source's
   * TTL is not stored, so each one is treated as if it got its first key at the store's `revision`.
   */
  hold(revision: number): void {
    this.#held = {};
    for (const lease of this.#leases.values()) lease.firstKeyRevision = revision;
  }

  demote(): void {
    if (this.#held !== undefined) this.#held = {};
    this.#isPrimary = false;
    this.#heap.clear();
    this.#checkpointHeap.clear();
    for (const lease of this.#leases.values()) {
      lease.expiryMs = Number.POSITIVE_INFINITY;
      lease.noticeMs = Number.POSITIVE_INFINITY;
      lease.heapMs = Number.POSITIVE_INFINITY;
      lease.checkpointMs = Number.POSITIVE_INFINITY;
    }
  }

  /**
   * While the lessor is paused, no lease is reported as expired. A lease is extended by the longest
   * pause since its last renewal, so it survives a hang of any length. Extending it by the sum of
   * the pauses would keep a dead client's lease alive for as long as a disk is slow.
   */
  setPaused(isPaused: boolean, nowMs: number): void {
    this.#pauses.set(isPaused, nowMs);
  }

  #expiryOf(lease: Lease, nowMs: number): number {
    return lease.expiryMs + this.#pauses.longestMs(lease.renewedMs, nowMs);
  }

  /**
   * Renews the lease and returns its TTL in seconds. Returns 'expired' if it is already due for
   * revocation. Returns 'checkpointed' if other members hold a shorter remaining TTL, which must be
   * cleared through the log first.
   */
  renew(id: bigint, nowMs: number): RenewResult {
    if (!this.#isPrimary) return 'not-primary';
    const lease = this.#leases.get(id);
    if (lease === undefined) return 'unknown';
    if (this.#expiryOf(lease, nowMs) <= nowMs) return 'expired';
    const sendsCheckpoints = this.#checkpoints.intervalMs !== undefined;
    if (sendsCheckpoints && lease.checkpointSeconds > 0) return 'checkpointed';
    lease.checkpointSeconds = 0;
    lease.renewedMs = nowMs;
    lease.expiryMs = nowMs + lease.ttlSeconds * 1000;
    this.#schedule(lease, lease.expiryMs);
    this.counts.renewed += 1;
    return lease.ttlSeconds;
  }

  /** Returns up to `limit` expired leases. Each is reported again only after `retryMs`. */
  expired(nowMs: number, limit: number, retryMs: number): readonly bigint[] {
    if (this.#pauses.isPaused) return [];
    const ids: bigint[] = [];
    while (ids.length < limit) {
      const next = this.#heap.peek();
      if (next === undefined || next.atMs > nowMs) break;
      this.#heap.pop();
      const lease = this.#leases.get(next.id);
      if (lease === undefined || lease.heapMs !== next.atMs) continue;
      lease.heapMs = Number.POSITIVE_INFINITY;
      const dueMs = Math.max(lease.noticeMs, this.#expiryOf(lease, nowMs));
      if (dueMs > nowMs) {
        this.#schedule(lease, dueMs);
        continue;
      }
      ids.push(lease.id);
      this.#schedule(lease, nowMs + retryMs);
    }
    return ids;
  }

  /**
   * Returns up to `limit` due checkpoints, rounded up to whole seconds. Each lease is due again one
   * interval later, even if the proposal fails, unless an applied checkpoint shows that it expires
   * before then.
   */
  dueCheckpoints(nowMs: number, limit: number): readonly DueCheckpoint[] {
    const due: DueCheckpoint[] = [];
    while (due.length < limit) {
      const next = this.#checkpointHeap.peek();
      if (next === undefined || next.atMs > nowMs) break;
      this.#checkpointHeap.pop();
      const lease = this.#leases.get(next.id);
      if (lease === undefined || lease.checkpointMs !== next.atMs) continue;
      lease.checkpointMs = Number.POSITIVE_INFINITY;
      const remainingTTL = Math.ceil((this.#expiryOf(lease, nowMs) - nowMs) / 1000);
      if (remainingTTL <= 0) continue;
      if (remainingTTL < lease.ttlSeconds) due.push({ ID: lease.id, remainingTTL });
      this.#planCheckpoint(lease, nowMs);
    }
    return due;
  }

  // The methods below are called only by the applier.

  /** Throws LeaseNotFound (id 0), LeaseTTLTooLarge or LeaseExist; returns the effective TTL. */
  grant(txn: WriteTxn, id: bigint, ttlSeconds: number, nowMs: number): number {
    if (id === 0n) throw new EtcdError('LeaseNotFound');
    if (ttlSeconds > limits.leaseTtlSecondsMax) throw new EtcdError('LeaseTTLTooLarge');
    if (this.#leases.has(id)) throw new EtcdError('LeaseExist');
    const lease = this.#add(id, Math.max(ttlSeconds, this.#minTtlSeconds), 0);
    this.#persist(txn, lease);
    this.counts.granted += 1;
    this.#granted(lease.ttlSeconds);
    if (this.#isPrimary) {
      lease.renewedMs = nowMs;
      lease.expiryMs = nowMs + lease.ttlSeconds * 1000;
      this.#schedule(lease, lease.expiryMs);
      this.#planCheckpoint(lease, nowMs);
    }
    return lease.ttlSeconds;
  }

  /**
   * Grants the lease, or changes its TTL. Use it only while the lessor is held, because it does not
   * move the lease's expiry.
   */
  grantOrChange(txn: WriteTxn, { ID, TTL }: GrantedLease, askedRevision: number): void {
    const before = this.#leases.get(ID);
    if (before === undefined) this.grant(txn, ID, TTL, 0);
    else this.#persist(txn, this.#add(ID, Math.max(TTL, this.#minTtlSeconds), 0));
    const firstKeyRevision = before?.firstKeyRevision ?? 1;
    Object.assign(this.#leases.get(ID) as Lease, { askedRevision, firstKeyRevision });
  }

  /**
   * Notes that a lease without keys has got one. The source may have revoked the lease and granted
   * the same ID again, with another TTL.
   */
  noteFirstKey(id: bigint, revision: number): void {
    (this.#leases.get(id) as Lease).firstKeyRevision = revision;
  }

  /** Ends `hold`. Every lease starts with its full TTL. */
  release(txn: WriteTxn, nowMs: number): void {
    const { extendMs } = this.#held ?? {};
    this.#held = undefined;
    for (const { id: ID, checkpointSeconds } of this.#leases.values()) {
      if (checkpointSeconds > 0) this.checkpoint(txn, { ID, remainingTTL: 0 }, true, nowMs);
    }
    if (extendMs !== undefined) this.promote(extendMs, nowMs);
  }

  /** Forgets the lease; the applier deletes its keys. Throws LeaseNotFound. */
  revoke(txn: WriteTxn, id: bigint): void {
    if (!this.#leases.delete(id)) throw new EtcdError('LeaseNotFound');
    txn.delete('lease', leaseIdBytes(id));
    this.counts.revoked += 1;
  }

  /**
   * Records the remaining TTL for the next primary; 0 means the full TTL. Unknown leases are
   * ignored.
   */
  checkpoint(txn: WriteTxn, told: DueCheckpoint, isStored: boolean, nowMs: number): void {
    const lease = this.#leases.get(told.ID);
    if (lease === undefined) return;
    lease.checkpointSeconds = told.remainingTTL;
    if (isStored) this.#persist(txn, lease);
    if (this.#isPrimary) this.#planCheckpoint(lease, nowMs);
  }

  /** Schedules at most one checkpoint per lease, and only if the lease outlives the interval. */
  #planCheckpoint(lease: Lease, nowMs: number): void {
    const { intervalMs } = this.#checkpoints;
    if (intervalMs === undefined) return;
    if (secondsLeft(lease) * 1000 <= intervalMs) {
      lease.checkpointMs = Number.POSITIVE_INFINITY;
      return;
    }
    if (lease.checkpointMs < Number.POSITIVE_INFINITY) return;
    lease.checkpointMs = nowMs + intervalMs;
    this.#checkpointHeap.push({ id: lease.id, atMs: lease.checkpointMs });
    // Revoked leases leave stale entries behind, as they do in the heap of expiries.
    if (this.#checkpointHeap.size <= 2 * this.#leases.size + 64) return;
    this.#checkpointHeap.clear();
    for (const { id, checkpointMs: atMs } of this.#leases.values()) {
      if (atMs < Number.POSITIVE_INFINITY) this.#checkpointHeap.push({ id, atMs });
    }
  }

  /** For tests: entries in both heaps. */
  get plannedCount(): number {
    return this.#heap.size + this.#checkpointHeap.size;
  }

  #add(id: bigint, ttlSeconds: number, checkpointSeconds: number): Lease {
    const never = Number.POSITIVE_INFINITY;
    const times = { expiryMs: never, noticeMs: never, heapMs: never, checkpointMs: never };
    const revisions = { askedRevision: 0, firstKeyRevision: 1 };
    const lease = { id, ttlSeconds, checkpointSeconds, renewedMs: 0, ...times, ...revisions };
    this.#leases.set(id, lease);
    return lease;
  }

  #persist(txn: WriteTxn, lease: Lease): void {
    const record = { ID: lease.id, TTL: lease.ttlSeconds, RemainingTTL: lease.checkpointSeconds };
    txn.put('lease', leaseIdBytes(lease.id), encodeLease(record));
  }

  #statusOf(lease: Lease, nowMs: number): LeaseStatus {
    const remainingSeconds = this.#isPrimary
      ? Math.trunc((this.#expiryOf(lease, nowMs) - nowMs) / 1000)
      : lease.ttlSeconds;
    return { id: lease.id, ttlSeconds: lease.ttlSeconds, remainingSeconds };
  }

  /** Postponing is free: the existing heap entry is rescheduled when it comes due. */
  #schedule(lease: Lease, atMs: number): void {
    lease.noticeMs = atMs;
    if (atMs >= lease.heapMs) return;
    this.#addToHeap(lease);
    // Revoked and rescheduled leases leave stale entries. Rebuild once they are half of the heap.
    if (this.#heap.size <= 2 * this.#leases.size + 64) return;
    this.#heap.clear();
    for (const each of this.#leases.values()) this.#addToHeap(each);
  }

  #addToHeap(lease: Lease): void {
    const { id, noticeMs } = lease;
    assert(noticeMs < Number.POSITIVE_INFINITY, 'a primary has scheduled every lease');
    lease.heapMs = noticeMs;
    this.#heap.push({ id, atMs: noticeMs });
  }
}

/** The TTL that a new primary grants. */
function secondsLeft({ checkpointSeconds, ttlSeconds }: Lease): number {
  return checkpointSeconds > 0 ? checkpointSeconds : ttlSeconds;
}

/** Delays expiries so that any second has at most `expiriesPerSecond` of them. */
function spread(leases: Lease[]): void {
  leases.sort((a, b) => a.expiryMs - b.expiryMs);
  for (let i = expiriesPerSecond; i < leases.length; i++) {
    const lease = leases[i] as Lease;
    const earliestMs = (leases[i - expiriesPerSecond] as Lease).expiryMs + 1000;
    lease.expiryMs = Math.max(lease.expiryMs, earliestMs);
  }
}

function compareIds(a: bigint, b: bigint): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
