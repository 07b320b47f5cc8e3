import { yieldToLoop } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import { checkOpAllowed } from '../auth/request-permission.ts';
import { limits } from '../config/limits.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { Code, EtcdError, StatusError } from '../errors.ts';
import { LeaseCensus, lotOf } from '../mvcc/lease-census.ts';
import { type Census, RangeCensus } from '../mvcc/range-census.ts';
import { type KeyRange, keyRange } from '../mvcc/read-point.ts';
import type { MvccStore } from '../mvcc/store.ts';
import type { PutRequest, RequestOp } from '../proto/generated/etcdserverpb.ts';
import type { Access, ServiceCall } from './access.ts';

type DeletionGuardOptions = {
  readonly consensus: Pick<Consensus, 'readBarrier'>;
  readonly access: Access;
  readonly store: () => Pick<MvccStore, 'advanceCensus' | 'isAttached'>;
  /** The container's limit; undefined if there is none. */
  readonly memoryLimitBytes: number | undefined;
  readonly log: Log;
};

/**
 * Keeps a deletion out of the log if it cannot fit into the memory limit. A deletion is one
 * transaction of the store. Once committed it cannot be refused, so it would kill every member, and
 * again at each start. The end of a lease is a deletion that nothing can refuse, so a lease takes
 * no more keys than fit.
 */
export class DeletionGuard {
  readonly #options: DeletionGuardOptions;
  /** Leases that were full at their last count. Each took a memory's worth of keys to get here. */
  readonly #fullLeases = new Set<bigint>();
  /** The running counts of leases, which concurrent requests share. */
  readonly #counting = new Map<bigint, Promise<Census>>();

  constructor(options: DeletionGuardOptions) {
    this.#options = options;
  }

  /**
   * Returns undefined for most requests. Otherwise it counts keys between other work, and rejects
   * if they are too many. Both branches of a transaction count.
   */
  admit(request: Partial<RequestOp>, call: ServiceCall): Promise<void> | undefined {
    const { memoryLimitBytes: limitBytes } = this.#options;
    if (limitBytes === undefined) return undefined;
    const { ranges, leasedPuts } = partsOf(request, { ranges: [], leasedPuts: [] });
    const doubtful = leasedPuts.filter((put) => this.#needsCount(put, limitBytes));
    const isSmall = ranges.length === 0 || this.#isSmall(ranges, limitBytes);
    if (isSmall && doubtful.length === 0) return undefined;
    const admit = async (): Promise<void> => {
      if (!isSmall) await this.#admitRanges(request, call, ranges, limitBytes);
      for (const lease of new Set(doubtful.map((put) => put.lease))) {
        await this.#admitToLease(request, call, lease, limitBytes);
      }
    };
    return admit();
  }

  #isSmall(ranges: readonly KeyRange[], limitBytes: number): boolean {
    const census = new RangeCensus(ranges, deletionBytes);
    this.#options.store().advanceCensus(census);
    return census.isComplete && shareOf(census.weight, limitBytes) <= 1;
  }

  async #admitRanges(
    request: Partial<RequestOp>,
    call: ServiceCall,
    ranges: readonly KeyRange[],
    limitBytes: number,
  ): Promise<void> {
    // A follower may not know the latest keys and permissions yet.
    await this.#options.consensus.readBarrier(call.signal);
    await this.#checkAllowed(request, call);
    const census = await this.#count(new RangeCensus(ranges, deletionBytes), limitBytes, call);
    if (shareOf(census.weight, limitBytes) <= 1) return;
    const keysMax = keysThatFit(census, limitBytes);
    const fields = { 'keys-max': keysMax, 'memory-limit-bytes': limitBytes };
    this.#options.log.warn('refused a deletion that does not fit into the memory limit', fields);
    const what = `delete more than ${keysMax} of these keys at once`;
    throw refusal(what, limitBytes, 'delete the range in parts');
  }

  /**
   * A lease is counted for a sample of its new keys, and for every new key while it is full. The
   * sample needs no memory of the leases, and a small lease is counted at once.
   */
  #needsCount({ key, lease }: PutRequest, limitBytes: number): boolean {
    const chance = limits.deletionMemory.leaseCounts * shareOf(deletionBytes(key), limitBytes);
    if (lotOf(key) >= chance && !this.#fullLeases.has(lease)) return false;
    return !this.#options.store().isAttached(lease, key);
  }

  async #admitToLease(
    request: Partial<RequestOp>,
    call: ServiceCall,
    lease: bigint,
    limitBytes: number,
  ): Promise<void> {
    const census = await this.#countLease(lease, limitBytes);
    if (shareOf(census.weight, limitBytes) <= 1) return void this.#fullLeases.delete(lease);
    const [id, keysMax] = [leaseText(lease), keysThatFit(census, limitBytes)];
    if (!this.#fullLeases.has(lease)) {
      const fields = { 'lease-id': id, 'keys-max': keysMax, 'memory-limit-bytes': limitBytes };
      this.#options.log.warn('a lease takes no more keys: its end must fit into memory', fields);
    }
    this.#fullLeases.add(lease);
    await this.#checkAllowed(request, call);
    const what = `end lease ${id} with more than ${keysMax} keys`;
    throw refusal(what, limitBytes, 'attach further keys to another lease');
  }

  #countLease(lease: bigint, limitBytes: number): Promise<Census> {
    const counting =
      this.#counting.get(lease) ??
      this.#count(new LeaseCensus(lease, deletionBytes), limitBytes).finally(() =>
        this.#counting.delete(lease),
      );
    this.#counting.set(lease, counting);
    return counting;
  }

  /** Counts to the end, or until the keys do not fit. */
  async #count(census: Census, limitBytes: number, call?: ServiceCall): Promise<Census> {
    for (;;) {
      this.#options.store().advanceCensus(census);
      if (census.isComplete || shareOf(census.weight, limitBytes) > 1) return census;
      await yieldToLoop();
      if (call?.signal?.aborted === true) throw new EtcdError('Canceled');
    }
  }

  /** A client without permission must not learn the size of a range or lease. */
  async #checkAllowed(request: Partial<RequestOp>, call: ServiceCall): Promise<void> {
    const { access } = this.#options;
    if (access.isEnabled) checkOpAllowed(await access.asking(call), request);
  }
}

function refusal(what: string, limitBytes: number, advice: string): StatusError {
  return new StatusError(
    Code.resourceExhausted,
    `etcdserver: no memory to ${what} under the member's limit of ` +
      `${Math.floor(limitBytes / 2 ** 20)} MiB: ${advice}, or raise the limit; nothing was changed`,
  );
}

/** As etcdctl prints it. */
function leaseText(lease: bigint): string {
  return BigInt.asUintN(64, lease).toString(16).padStart(16, '0');
}

function keysThatFit({ keys, weight }: Census, limitBytes: number): number {
  return Math.floor(keys / shareOf(weight, limitBytes));
}

/** The memory that deleting the keys takes, as a share of what is available. */
function shareOf(weight: number, limitBytes: number): number {
  return weight / Math.max(limitBytes - limits.deletionMemory.otherBytes, 2 ** 20);
}

function deletionBytes({ length }: Uint8Array): number {
  const { bytesPerKey, keyCopies, longKey } = limits.deletionMemory;
  return bytesPerKey + length * (length < longKey.bytesMin ? keyCopies : longKey.copies);
}

type Parts = { readonly ranges: KeyRange[]; readonly leasedPuts: PutRequest[] };

/** Adds the ranges that an operation may delete, and its puts with a lease, to `found`. */
function partsOf(op: Partial<RequestOp>, found: Parts): Parts {
  const { requestPut: put, requestDeleteRange: deletion, requestTxn: txn } = op;
  if (put !== undefined && put.lease !== 0n) {
    found.leasedPuts.push(put);
  } else if (deletion !== undefined && deletion.rangeEnd.length > 0) {
    const range = keyRange(deletion.key, deletion.rangeEnd);
    if (range !== undefined) found.ranges.push(range);
  } else if (txn !== undefined) {
    for (const nested of txn.success) partsOf(nested, found);
    for (const nested of txn.failure) partsOf(nested, found);
  }
  return found;
}
