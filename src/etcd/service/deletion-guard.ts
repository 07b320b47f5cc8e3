import type { Log } from '../../base/log.ts';
import { checkOpAllowed } from '../auth/request-permission.ts';
import { limits } from '../config/limits.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { Code, EtcdError, StatusError } from '../errors.ts';
import { type Census, RangeCensus } from '../mvcc/range-census.ts';
import { type KeyRange, keyRange } from '../mvcc/read-point.ts';
import type { MvccStore } from '../mvcc/store.ts';
import type { PutRequest, RequestOp } from '../proto/generated/etcdserverpb.ts';
import { formatPaddedId } from '../proto/ids.ts';
import type { Access, ServiceCall } from './access.ts';
import { LeaseRoom } from './lease-room.ts';

type DeletionGuardOptions = {
  readonly consensus: Pick<Consensus, 'readBarrier'>;
  readonly access: Access;
  readonly store: () => Pick<MvccStore, 'advanceCensus' | 'isAttached'>;
  /** The container's limit; undefined if there is none. */
  readonly memoryLimitBytes: number | undefined;
  readonly yieldToLoop: () => Promise<void>;
  readonly log: Log;
};

/** To be called when an admitted request has ended. */
export type Release = () => void;

/**
 * Keeps a deletion out of the log if it cannot fit into the memory limit. A deletion is one
 * transaction of the store. Once committed it cannot be refused, so it would kill every member, and
 * again at each start. The end of a lease is a deletion that nothing can refuse, so the guard
 * refuses keys to a lease that is full.
 */
export class DeletionGuard {
  readonly #options: DeletionGuardOptions;
  /** The memory for one deletion; infinite without a limit. */
  readonly #weightMax: number;
  readonly #leaseWeightMax: number;
  readonly #leases: LeaseRoom;

  constructor(options: DeletionGuardOptions) {
    const { otherBytes, lease } = limits.deletionMemory;
    this.#options = options;
    this.#weightMax = Math.max((options.memoryLimitBytes ?? Infinity) - otherBytes, 2 ** 20);
    this.#leaseWeightMax = lease.share * this.#weightMax;
    this.#leases = new LeaseRoom({
      weightMax: this.#leaseWeightMax,
      weigh: deletionBytes,
      count: (census, weightMax) => this.#count(census, weightMax),
    });
  }

  /**
   * Returns undefined for most requests. Otherwise it counts keys between other work, and rejects
   * if they are too many. Both branches of a transaction count.
   */
  admit(request: Partial<RequestOp>, call: ServiceCall): Promise<Release> | undefined {
    const { memoryLimitBytes, store } = this.#options;
    if (memoryLimitBytes === undefined) return undefined;
    const { ranges, leasedPuts } = partsOf(request, { ranges: [], leasedPuts: [] });
    const puts = leasedPuts.filter(
      ({ lease, key }) => this.#leases.mustAsk(lease, key) && !store().isAttached(lease, key),
    );
    const isSmall = ranges.length === 0 || this.#isSmall(ranges);
    if (isSmall && puts.length === 0) return undefined;
    const admitPuts = (): Promise<Release> => this.#admitPuts(request, call, puts);
    return isSmall ? admitPuts() : this.#admitRanges(request, call, ranges).then(admitPuts);
  }

  #isSmall(ranges: readonly KeyRange[]): boolean {
    const census = new RangeCensus(ranges, deletionBytes);
    this.#options.store().advanceCensus(census);
    return census.isComplete && census.weight <= this.#weightMax;
  }

  async #admitRanges(
    request: Partial<RequestOp>,
    call: ServiceCall,
    ranges: readonly KeyRange[],
  ): Promise<void> {
    // A follower may not know the latest keys and permissions yet.
    await this.#options.consensus.readBarrier(call.signal);
    await this.#checkAllowed(request, call);
    const census = new RangeCensus(ranges, deletionBytes);
    await this.#count(census, this.#weightMax, call);
    if (census.weight <= this.#weightMax) return;
    const keysMax = Math.floor((census.keys * this.#weightMax) / census.weight);
    this.#warn('refused a deletion that does not fit into the memory limit', keysMax);
    const what = `no memory to delete more than ${keysMax} of these keys at once`;
    throw this.#refusal(what, 'delete the range in parts');
  }

  async #admitPuts(
    request: Partial<RequestOp>,
    call: ServiceCall,
    puts: readonly PutRequest[],
  ): Promise<Release> {
    const releases: Release[] = [];
    const releaseAll = (): void => {
      for (const release of releases) release();
    };
    try {
      for (const [lease, own] of Map.groupBy(puts, (put) => put.lease)) {
        releases.push(await this.#admitToLease(request, call, lease, own));
      }
      return releaseAll;
    } catch (error) {
      releaseAll();
      throw error;
    }
  }

  async #admitToLease(
    request: Partial<RequestOp>,
    call: ServiceCall,
    lease: bigint,
    puts: readonly PutRequest[],
  ): Promise<Release> {
    const keys = puts.map(({ key }) => key);
    const wasFull = this.#leases.isFull(lease);
    const release = await this.#leases.take(lease, keys);
    if (release !== undefined) return release;
    const id = formatPaddedId(lease);
    const keysMax = Math.floor(this.#leaseWeightMax / deletionBytes(keys[0] as Uint8Array));
    if (!wasFull) this.#warn('refused a key to a full lease', keysMax, { 'lease-id': id });
    await this.#checkAllowed(request, call);
    const what = `lease ${id} is full: it takes about ${keysMax} such keys, so that its end fits`;
    throw this.#refusal(what, 'attach further keys to another lease');
  }

  /** Counts to the end, or until the keys do not fit. */
  async #count(census: Census, weightMax: number, call?: ServiceCall): Promise<Census> {
    for (;;) {
      this.#options.store().advanceCensus(census);
      if (census.isComplete || census.weight > weightMax) return census;
      await this.#options.yieldToLoop();
      if (call?.signal?.aborted === true) throw new EtcdError('Canceled');
    }
  }

  #warn(message: string, keysMax: number, more: Readonly<Record<string, string>> = {}): void {
    const { log, memoryLimitBytes = 0 } = this.#options;
    log.warn(message, { ...more, 'keys-max': keysMax, 'memory-limit-bytes': memoryLimitBytes });
  }

  #refusal(what: string, advice: string): StatusError {
    const limitMib = Math.floor((this.#options.memoryLimitBytes ?? 0) / 2 ** 20);
    return new StatusError(
      Code.resourceExhausted,
      `etcdserver: ${what} under the member's limit of ${limitMib} MiB: ${advice}, ` +
        'or raise the limit; nothing was changed',
    );
  }

  /** A client without permission must not learn the size of a range or lease. */
  async #checkAllowed(request: Partial<RequestOp>, call: ServiceCall): Promise<void> {
    const { access } = this.#options;
    if (access.isEnabled) checkOpAllowed(await access.asking(call), request);
  }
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
