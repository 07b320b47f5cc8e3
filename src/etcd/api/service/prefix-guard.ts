import { latin1Text } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { quotaBytesPerKey } from '../../../base/reports/prefix-quotas.ts';
import { binaryBytes } from '../../../base/text/human-bytes.ts';
import { PrefixQuotaError } from '../../../proto/errors.ts';
import type { PutRequest, RequestOp, TxnRequest } from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Consensus, DecodedRequest } from '../../consensus/consensus.ts';
import { checkPendingLimits } from '../../consensus/too-many-requests.ts';
import type { Release } from '../../scheduling/fair-gate.ts';
import { putCost } from '../../state/alarm/quota.ts';
import { checkOpAllowed } from '../../state/auth/request-permission.ts';
import type { PrefixCount } from '../../state/mvcc/prefix-usage.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';
import type { VersionScan } from '../../state/mvcc/version-scan.ts';
import type { Access, ServiceCall } from './access.ts';
import type { PrefixQuotas } from './prefix-quotas.ts';
import { waitingBound } from './space-guard.ts';

type PrefixGuardParts = {
  readonly quotas: PrefixQuotas;
  readonly consensus: Pick<Consensus, 'readBarrier'>;
  readonly access: Access;
  readonly store: () => Pick<MvccStore, 'valueBytesOf' | 'holdsBytes'>;
  readonly isReplica: () => boolean;
  readonly backendQuotaBytes: number | undefined;
  readonly clock: Clock;
};

type Branch = readonly RequestOp[];

/** The bytes written in one second to a prefix whose history is limited, in total and by key. */
type Window = { readonly second: number; bytes: number; readonly byKey: Map<string, number> };

/**
 * Refuses puts to a key prefix before they reach the log, and raises no alarm. A prefix is refused
 * if it is full (has reached its quota), or if its old revisions, its history, fill the store.
 *
 * A full prefix still accepts small writes up to a total, its allowance. Writes in flight reserve
 * space only from that allowance, so they can take a prefix that is not yet full beyond its quota.
 */
export class PrefixGuard {
  readonly #parts: PrefixGuardParts;
  readonly #windows = new WeakMap<PrefixCount, Window>();
  /**
   * The bytes written to each prefix while it was in doubt, that is, while its history was still
   * being counted in a nearly full store.
   */
  readonly #doubtfulBytes = new WeakMap<VersionScan, number>();
  /** What the admitted writes will take from a full prefix's allowance once they are applied. */
  readonly #reserved = new WeakMap<PrefixCount, number>();
  #waiting = 0;
  #waitingBytes = 0;

  constructor(parts: PrefixGuardParts) {
    this.#parts = parts;
  }

  /**
   * Returns undefined if no quota restricts the write. Otherwise it returns a promise, which
   * rejects if the write is refused, or resolves to a function that must be called once the write
   * has ended.
   */
  admit(request: DecodedRequest, bytes: number, call: ServiceCall): Promise<Release> | undefined {
    const { quotas, isReplica } = this.#parts;
    if (!quotas.mayRefuse || !somePut(request, this.#isRestricted)) return undefined;
    return isReplica() ? undefined : this.#judge(request, bytes, call);
  }

  readonly #isRestricted = ({ key }: PutRequest): boolean => {
    const count = this.#enforcedFor(key);
    if (count === undefined) return false;
    const { quotas } = this.#parts;
    return count.isFull || quotas.isHistoryLimited(count) || quotas.isInDoubt(count);
  };

  #enforcedFor(key: Uint8Array): PrefixCount | undefined {
    const count = this.#parts.quotas.usage?.find(key);
    return count?.quota.mode === 'Enforce' ? count : undefined;
  }

  /**
   * The read barrier keeps a lagging member from refusing a write after the prefix has been cleaned
   * up. Permissions are checked before the quota, so that a client without them can neither learn a
   * prefix's usage nor spend its allowance.
   */
  async #judge(request: DecodedRequest, bytes: number, call: ServiceCall): Promise<Release> {
    const { consensus, access } = this.#parts;
    checkPendingLimits(waitingBound, this.#waiting, this.#waitingBytes, bytes);
    this.#waiting += 1;
    this.#waitingBytes += bytes;
    try {
      await consensus.readBarrier(call.signal);
    } finally {
      this.#waiting -= 1;
      this.#waitingBytes -= bytes;
    }
    if (access.isEnabled) {
      const asking = await access.asking(call);
      checkOpAllowed(asking, { requestPut: request.put, requestTxn: request.txn });
    }
    const taken: [PrefixCount, number][] = [];
    const release = (): void => {
      for (const [count, growth] of taken.splice(0)) this.#reserve(count, -growth);
    };
    const used = new Set<RequestOp>();
    try {
      somePut(request, (put, branch) => {
        const count = this.#isRestricted(put) ? this.#enforcedFor(put.key) : undefined;
        if (count === undefined) return false;
        const growth = this.#checkPut(put, count, () => this.#isMarker(put, count, branch, used));
        this.#reserve(count, growth);
        taken.push([count, growth]);
        return false;
      });
    } catch (error) {
      release();
      throw error;
    }
    return release;
  }

  #reserve(count: PrefixCount, bytes: number): void {
    this.#reserved.set(count, (this.#reserved.get(count) ?? 0) + bytes);
  }

  /**
   * Whether the put is a marker that replaces deleted keys: it is small, and a deletion in the same
   * branch of the Txn frees more of the prefix than the put adds. A deletion makes room for only
   * one put, so `used` holds the deletions that have been counted already.
   */
  #isMarker(put: PutRequest, count: PrefixCount, branch: Branch, used: Set<RequestOp>): boolean {
    if (put.key.length + put.value.length > limits.fullPrefix.leasedKeyBytesMax) return false;
    const deletion = branch.find((op) => {
      const { key, rangeEnd } = op.requestDeleteRange ?? {};
      if (!key || !rangeEnd || used.has(op) || this.#enforcedFor(key) !== count) return false;
      const isOwn = (one: Uint8Array): boolean => this.#enforcedFor(one) === count;
      return this.#parts.store().holdsBytes(key, rangeEnd, newKeyBytes(put), isOwn);
    });
    if (deletion !== undefined) used.add(deletion);
    return deletion !== undefined;
  }

  /** Returns what the put takes from the allowance of a full prefix. */
  #checkPut(put: PutRequest, count: PrefixCount, isMarker: () => boolean): number {
    const { quotas, store } = this.#parts;
    const { quota, usedBytes, history } = count;
    const valueBytes = store().valueBytesOf(put.key);
    // With `ignore_value`, the store writes the present value again.
    const bytes = putCost(put) + (put.ignoreValue ? (valueBytes ?? 0) : 0);
    let cause: string;
    const fits = count.isFull && fitsAllowance(put, valueBytes, count, this.#reserved.get(count));
    if (count.isFull && !fits && !isMarker()) {
      cause = `uses ${binaryBytes(usedBytes)} of its ${binaryBytes(quota.sizeBytes)}`;
    } else if (quotas.isHistoryLimited(count) && !this.#takesRenewal(put, bytes, count)) {
      cause = `has ${binaryBytes(history.bytes)} of history in a nearly full store: compact it`;
    } else if (quotas.isInDoubt(count) && !this.#takesInDoubt(put, bytes, count)) {
      cause = 'is still being counted in a nearly full store: try again';
    } else if (!fits || put.ignoreValue) {
      return 0;
    } else {
      return valueBytes === undefined
        ? newKeyBytes(put)
        : Math.max(0, put.value.length - valueBytes);
    }
    quotas.noteRefusal(count);
    throw new PrefixQuotaError(quota.prefix, cause);
  }

  /**
   * A member that has just started does not know yet whose history fills the store. Until it knows,
   * it bounds what each prefix may write. Otherwise a prefix that the other members refuse would
   * fill the rest of the store through this member.
   */
  #takesInDoubt(put: PutRequest, bytes: number, count: PrefixCount): boolean {
    const { quotas } = this.#parts;
    // The caller has already charged this write with `#takesRenewal`.
    if (quotas.isHistoryLimited(count)) return true;
    const taken = this.#doubtfulBytes.get(count.scan) ?? 0;
    if (taken >= quotas.doubtfulBytesMax) return this.#takesRenewal(put, bytes, count);
    this.#doubtfulBytes.set(count.scan, taken + bytes);
    return true;
  }

  /**
   * Admits a small write, such as a leader's renewal, if it fits into the prefix's budget for this
   * second, and charges it. A single key may use only a part of that budget.
   */
  #takesRenewal(put: PutRequest, bytes: number, count: PrefixCount): boolean {
    const { quotas, clock, backendQuotaBytes = 0 } = this.#parts;
    const { keyBytesMax, bytesMin, backendShare } = limits.limitedHistory;
    const second = Math.floor(clock.monotonicMs() / 1_000);
    let window = this.#windows.get(count);
    if (window?.second !== second) {
      window = { second, bytes: 0, byKey: new Map() };
      this.#windows.set(count, window);
    }
    if (bytes > keyBytesMax || !quotas.hasRoomForRenewals(count)) return false;
    const name = latin1Text(put.key);
    const keyBytes = bytes + (window.byKey.get(name) ?? 0);
    const budget = Math.max(bytesMin, backendShare * backendQuotaBytes);
    if (keyBytes > keyBytesMax || window.bytes > partFor(bytes / keyBytesMax) * budget)
      return false;
    window.bytes += bytes;
    window.byKey.set(name, keyBytes);
    return true;
  }
}

/**
 * Whether a full prefix still accepts the put. `valueBytes` is undefined for a new key. Some small
 * writes must pass: Kubernetes begins a deletion with an update that enlarges the object, leaders
 * renew their claim with updates, and locks are small keys with a lease.
 */
function fitsAllowance(
  put: PutRequest,
  valueBytes: number | undefined,
  count: PrefixCount,
  reservedBytes = 0,
) {
  const { growthBytesMax, leasedKeyBytesMax, allowanceShare, allowanceBytesMin } =
    limits.fullPrefix;
  const isNew = valueBytes === undefined;
  // If the key does not exist, the store answers `ignore_value` and `ignore_lease` with etcd's own
  // error.
  if (put.ignoreValue || (isNew && put.ignoreLease)) return true;
  if (isNew && put.lease === 0n) return false;
  const share = isNew
    ? (put.key.length + put.value.length) / leasedKeyBytesMax
    : (put.value.length - valueBytes) / growthBytesMax;
  if (share <= 0) return true;
  const { usedBytes, smallWriteBytes } = count;
  const allowance = Math.max(allowanceBytesMin, allowanceShare * (usedBytes - smallWriteBytes));
  return share <= 1 && smallWriteBytes + reservedBytes <= partFor(share) * allowance;
}

function newKeyBytes({ key, value }: PutRequest): number {
  return key.length + value.length + quotaBytesPerKey;
}

/**
 * Returns the fraction of a budget that a write may use. `share` is the write's size divided by the
 * largest allowed size. The smallest writes may use the whole budget, and the largest half of it.
 * So a flood of writes always leaves room for smaller writes.
 */
function partFor(share: number): number {
  return 1 - share / 2;
}

/** Visits both branches and all nested transactions, whichever will run. */
function somePut(
  { put, txn }: { put?: PutRequest | undefined; txn?: TxnRequest | undefined },
  holds: (put: PutRequest, branch: Branch) => boolean,
  branch: Branch = [],
): boolean {
  if (txn === undefined) return put !== undefined && holds(put, branch);
  return [txn.success, txn.failure].some((ops) =>
    ops.some((op) => somePut({ put: op.requestPut, txn: op.requestTxn }, holds, ops)),
  );
}
