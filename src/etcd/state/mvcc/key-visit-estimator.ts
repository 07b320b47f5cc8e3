import { emptyBytes } from '../../../base/bytes.ts';
import { unlessDamaged } from '../../../proto/errors.ts';
import type {
  InternalRaftRequest,
  RequestOp,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { Compare_CompareTarget } from '../../../proto/generated/etcdserverpb.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { attachedKeys } from '../../storage/backend/lease-keys.ts';
import type { KeyIndex } from './key-index.ts';
import type { RangeQuery } from './read-point.ts';
import { keyRange } from './read-point.ts';

export type Write = Partial<
  Pick<InternalRaftRequest, 'txn' | 'deleteRange' | 'range' | 'leaseRevoke'>
>;

/** Reading a key's value counts as visiting this many keys, because the value may be large. */
const keysPerValue = 16;

/**
 * Counts the keys that a request may visit, in both branches of a transaction, and stops just past
 * `keysMax`. The count decides only whether a request is spread over several turns of the event
 * loop, and never affects the request's result.
 */
export class KeyVisitEstimator {
  readonly #txn: ReadTxn;
  readonly #index: KeyIndex;
  readonly #keysMax: number;
  readonly #isAnswered: boolean;
  #keys = 0;

  /** With `isAnswered`, the count includes the keys that are read only for the response. */
  constructor(txn: ReadTxn, index: KeyIndex, keysMax: number, isAnswered: boolean) {
    this.#txn = txn;
    this.#index = index;
    this.#keysMax = keysMax;
    this.#isAnswered = isAnswered;
  }

  of(request: Write): number {
    return unlessDamaged(() => this.#count(request)) ?? this.#keys;
  }

  #count({ txn, deleteRange, range, leaseRevoke }: Write): number {
    if (leaseRevoke !== undefined) {
      return attachedKeys(this.#txn, leaseRevoke.ID, emptyBytes, this.#keysMax + 1).length;
    }
    if (txn !== undefined) this.#addTxn(txn);
    else if (deleteRange ?? range)
      this.#addOp({ requestDeleteRange: deleteRange, requestRange: range });
    return this.#keys;
  }

  #addTxn({ compare, success, failure }: TxnRequest): void {
    for (const one of compare) this.#add(one, one.target === Compare_CompareTarget.VALUE);
    for (const op of success) this.#addOp(op);
    for (const op of failure) this.#addOp(op);
  }

  #addOp({ requestRange, requestDeleteRange: deletion, requestTxn }: Partial<RequestOp>): void {
    if (requestTxn !== undefined) this.#addTxn(requestTxn);
    else if (deletion !== undefined) this.#add(deletion, deletion.prevKv && this.#isAnswered);
    else if (requestRange !== undefined && this.#isAnswered) this.#add(requestRange, true);
    else this.#keys += 1;
  }

  #add({ key, rangeEnd }: Pick<RangeQuery, 'key' | 'rangeEnd'>, hasValues: boolean): void {
    this.#keys += 1;
    const range = rangeEnd.length === 0 ? undefined : keyRange(key, rangeEnd);
    if (range === undefined || this.#keys > this.#keysMax) return;
    for (const _ of this.#index.range(this.#txn, range.from, range.to, { isBorrowed: true })) {
      this.#keys += hasValues ? keysPerValue : 1;
      if (this.#keys > this.#keysMax) return;
    }
  }
}
