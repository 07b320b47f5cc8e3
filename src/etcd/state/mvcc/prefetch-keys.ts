import {
  Compare_CompareTarget,
  type InternalRaftRequest,
  type RequestOp,
  type TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { type KeyRange, keyRange } from './read-point.ts';

export type Request = Partial<InternalRaftRequest>;

/** The keys that requests will read, including both branches of each transaction. */
export class PrefetchKeys {
  readonly keys: Uint8Array[] = [];
  /** Keys whose values are needed as well. */
  readonly valued: Uint8Array[] = [];
  readonly ranges: KeyRange[] = [];
  readonly leases: bigint[] = [];

  constructor(requests: readonly Request[]) {
    for (const request of requests) this.#addRequest(request);
  }

  #addRequest(request: Request): void {
    const { put, range, deleteRange, txn, leaseRevoke, replay } = request;
    for (const { key } of replay?.revision?.changes ?? []) this.keys.push(key);
    if (txn !== undefined) this.#addTxn(txn);
    else if (leaseRevoke !== undefined) this.leases.push(leaseRevoke.ID);
    else {
      this.#addOp({ requestPut: put, requestRange: range, requestDeleteRange: deleteRange });
    }
  }

  #addTxn({ compare, success, failure }: TxnRequest): void {
    for (const { key, rangeEnd, target } of compare) {
      this.#add(key, rangeEnd, target === Compare_CompareTarget.VALUE);
    }
    for (const op of success) this.#addOp(op);
    for (const op of failure) this.#addOp(op);
  }

  #addOp({ requestPut, requestRange, requestDeleteRange, requestTxn }: Partial<RequestOp>): void {
    if (requestPut !== undefined) {
      const { key, prevKv, ignoreValue } = requestPut;
      (prevKv || ignoreValue ? this.valued : this.keys).push(key);
    } else if (requestRange !== undefined) {
      const { key, rangeEnd, keysOnly, countOnly } = requestRange;
      this.#add(key, rangeEnd, !keysOnly && !countOnly);
    } else if (requestDeleteRange !== undefined) {
      const { key, rangeEnd, prevKv } = requestDeleteRange;
      this.#add(key, rangeEnd, prevKv);
    } else if (requestTxn !== undefined) {
      this.#addTxn(requestTxn);
    }
  }

  #add(key: Uint8Array, rangeEnd: Uint8Array, hasValue: boolean): void {
    const range = hasValue && rangeEnd.length > 0 ? keyRange(key, rangeEnd) : undefined;
    if (range !== undefined) this.ranges.push(range);
    else (hasValue ? this.valued : this.keys).push(key);
  }
}
