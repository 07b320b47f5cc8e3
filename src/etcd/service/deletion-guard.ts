import { yieldToLoop } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import { checkOpAllowed } from '../auth/request-permission.ts';
import { limits } from '../config/limits.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { Code, EtcdError, StatusError } from '../errors.ts';
import { RangeCensus } from '../mvcc/range-census.ts';
import { type KeyRange, keyRange } from '../mvcc/read-point.ts';
import type { MvccStore } from '../mvcc/store.ts';
import type { RequestOp } from '../proto/generated/etcdserverpb.ts';
import type { Access, ServiceCall } from './access.ts';

type DeletionGuardOptions = {
  readonly consensus: Pick<Consensus, 'readBarrier'>;
  readonly access: Access;
  readonly store: () => Pick<MvccStore, 'advanceCensus'>;
  /** The container's limit; undefined if there is none. */
  readonly memoryLimitBytes: number | undefined;
  readonly log: Log;
};

/**
 * Keeps a deletion out of the log if it cannot fit into the memory limit. A deletion is one
 * transaction of the store. Once committed it cannot be refused, so it would kill every member, and
 * again at each start.
 */
export class DeletionGuard {
  readonly #options: DeletionGuardOptions;

  constructor(options: DeletionGuardOptions) {
    this.#options = options;
  }

  /**
   * Returns undefined for a request that deletes few keys. Otherwise it counts them between other
   * work, and rejects if they are too many. Both branches of a transaction count.
   */
  admit(request: Partial<RequestOp>, call: ServiceCall): Promise<void> | undefined {
    const { memoryLimitBytes, store } = this.#options;
    if (memoryLimitBytes === undefined) return undefined;
    const ranges = deletedRanges(request, []);
    if (ranges.length === 0) return undefined;
    const census = new RangeCensus(ranges, deletionBytes);
    store().advanceCensus(census);
    if (census.isComplete && shareOf(census, memoryLimitBytes) <= 1) return undefined;
    return this.#admitLarge(
      request,
      call,
      new RangeCensus(ranges, deletionBytes),
      memoryLimitBytes,
    );
  }

  async #admitLarge(
    request: Partial<RequestOp>,
    call: ServiceCall,
    census: RangeCensus,
    limitBytes: number,
  ): Promise<void> {
    const { consensus, access, store, log } = this.#options;
    // A follower may not know the latest keys and permissions yet.
    await consensus.readBarrier(call.signal);
    // A client without permission must not learn the size of the range.
    if (access.isEnabled) checkOpAllowed(await access.asking(call), request);
    while (shareOf(census, limitBytes) <= 1) {
      if (census.isComplete) return;
      await yieldToLoop();
      if (call.signal?.aborted === true) throw new EtcdError('Canceled');
      store().advanceCensus(census);
    }
    const keysMax = Math.floor(census.keys / shareOf(census, limitBytes));
    const fields = { 'keys-max': keysMax, 'memory-limit-bytes': limitBytes };
    log.warn('refused a deletion that does not fit into the memory limit', fields);
    throw new StatusError(
      Code.resourceExhausted,
      `etcdserver: no memory to delete more than ${keysMax} of these keys at once under the ` +
        `member's limit of ${Math.floor(limitBytes / 2 ** 20)} MiB: delete the range in parts, ` +
        'or raise the limit; nothing was changed',
    );
  }
}

/** The memory that deleting the keys takes, as a share of what is available. */
function shareOf({ weight }: RangeCensus, limitBytes: number): number {
  return weight / Math.max(limitBytes - limits.deletionMemory.otherBytes, 2 ** 20);
}

function deletionBytes({ length }: Uint8Array): number {
  const { bytesPerKey, keyCopies, longKey } = limits.deletionMemory;
  return bytesPerKey + length * (length < longKey.bytesMin ? keyCopies : longKey.copies);
}

/** Adds the ranges that an operation may delete to `found`. Single keys are left out. */
function deletedRanges(op: Partial<RequestOp>, found: KeyRange[]): KeyRange[] {
  const { requestDeleteRange: deletion, requestTxn: txn } = op;
  if (deletion !== undefined && deletion.rangeEnd.length > 0) {
    const range = keyRange(deletion.key, deletion.rangeEnd);
    if (range !== undefined) found.push(range);
  } else if (txn !== undefined) {
    for (const nested of txn.success) deletedRanges(nested, found);
    for (const nested of txn.failure) deletedRanges(nested, found);
  }
  return found;
}
