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

/** What a prefix with limited history has written in one second. */
type Window = { readonly second: number; bytes: number; readonly byKey: Map<string, number> };

/**
 * Refuses puts to a prefix that is full, or whose history fills the store, before they reach the
 * log. Only the allowance of a full prefix is reserved, so the writes in flight can overshoot its
 * size. It raises no alarm.
 */
export class PrefixGuard {
  readonly #parts: PrefixGuardParts;
  readonly #windows = new WeakMap<PrefixCount, Window>();
  /** What each prefix has written while it was in doubt. */
  readonly #doubtfulBytes = new WeakMap<VersionScan, number>();
  /** What the admitted writes will take from a full prefix's allowance once they are applied. */
  readonly #reserved = new WeakMap<PrefixCount, number>();
  #waiting = 0;
  #waitingBytes = 0;

  constructor(parts: PrefixGuardParts) {
    this.#parts = parts;
  }

  /**
   * Returns undefined if no quota is in the way. Otherwise it rejects if the write is refused, or
   * resolves to a function that must be called once the write has ended.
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
   * Without the barrier, a member that lags would refuse after a clean-up. Permissions come before
   * the quota, so that a stranger neither learns a prefix's usage nor spends its allowance.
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
   * Whether the put is small, and a deletion in its branch frees more of the prefix than it adds.
   * `used` has the deletions that have made room for a put, because each does so for one only.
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
   * A member that has just started does not know yet whose history fills the store. Without this
   * bound, a prefix that the other members refuse would fill the rest through this one.
   */
  #takesInDoubt(put: PutRequest, bytes: number, count: PrefixCount): boolean {
    const { quotas } = this.#parts;
    // Its renewal has been charged already.
    if (quotas.isHistoryLimited(count)) return true;
    const taken = this.#doubtfulBytes.get(count.scan) ?? 0;
    if (taken >= quotas.doubtfulBytesMax) return this.#takesRenewal(put, bytes, count);
    this.#doubtfulBytes.set(count.scan, taken + bytes);
    return true;
  }

  /** Charges a small write to this second's budget. One key gets only a part of that. */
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
 * Whether a full prefix takes the put; `valueBytes` is undefined for a new key. Kubernetes deletes
 * by an update that enlarges the object, leaders renew by updates, and locks are small leased keys.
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
  // On a missing key, either flag gets etcd's own error.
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
 * The part of a budget that is open to a write with this share of the largest size: all of it to
 * the smallest, and half to the largest. So a flood leaves room for writes smaller than its own.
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
