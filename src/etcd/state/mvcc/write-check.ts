import { emptyBytes } from '../../../base/bytes.ts';
import { Budget } from '../../../base/steps.ts';
import { DamageError } from '../../../proto/errors.ts';
import {
  Compare_CompareTarget,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import type { Backend, ReadTxn } from '../../storage/backend/backend.ts';
import { keyName, pastHistory } from '../../storage/backend/checksums/damage.ts';
import { attachedKeys, isAttached } from '../../storage/backend/lease-keys.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { IndexHead } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { findKeyValue } from './live-version.ts';
import { shortKeyBytesMax } from './long-keys.ts';
import { PrefetchKeys, type Request } from './prefetch-keys.ts';
import type { ReadAhead } from './read-ahead.ts';
import { keyRange } from './read-point.ts';
import type { ReadBounds } from './sliced-read.ts';

type Keys = { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array };

export type CheckDepth = {
  /**
   * Set while the store has known damage. The check then also reads the ranges that the response
   * needs, and the tables that the request writes to.
   */
  readonly isThorough: boolean;
  /**
   * Whether the table of tombstones (`graves`) has a damaged part. The deletion of a live key can
   * then fail when it writes its tombstone.
   */
  readonly hasHoleInGraves: boolean;
  /**
   * With authentication, the permission check of a put reads the keys that its lease already has.
   */
  readonly hasAuth: boolean;
};

/** A set of keys that a request does not name one by one. `from` advances as they are checked. */
type Span = {
  from: Uint8Array;
  readonly to: Uint8Array | undefined;
  /** If set, the span consists of the keys that are attached to this lease. */
  readonly lease: bigint | undefined;
  readonly hasValues: boolean;
  /**
   * Names the span in an error. The caller's permissions have not been checked yet, so it mentions
   * only what the caller has sent.
   */
  readonly subject: string;
};

const scratchHead = new IndexHead();
const scratchPlace = new ValueRef();
const scratchValue = new ValueRef({ isRequired: true });

/**
 * Reads the records that a write will need, before the write is proposed. A committed entry that
 * needs a damaged record would stop the member at every start. Both branches of a transaction are
 * checked, because the entries that are applied before it may change which branch it takes.
 */
export function checkWrite(
  { backend, index, bounds }: { backend: Backend; index: KeyIndex; bounds: ReadBounds },
  request: Request,
  depth: CheckDepth,
  ahead: Pick<ReadAhead, 'isWorthwhile' | 'all' | 'query'>,
  nextTurn: () => Promise<void>,
): Promise<void> | undefined {
  const check = new WriteCheck(index, depth);
  const step = (keysMax = bounds.keysMax): void =>
    backend.read((txn) => check.step(txn, new Budget(keysMax, bounds.bytesMax)));
  const rest = async (): Promise<void> => {
    for (let span = check.next; span !== undefined; span = check.next) {
      const asked = { key: span.from, rangeEnd: span.to ?? Uint8Array.of(0), keysOnly: true };
      const isCold = ahead.isWorthwhile && span.lease === undefined;
      const loaded = isCold ? await ahead.query(asked) : undefined;
      await nextTurn();
      step(loaded?.keys);
    }
  };
  if (ahead.isWorthwhile) {
    const { keys, valued, leases } = new PrefetchKeys([request]);
    return ahead.all(keys, valued, [], leases).then(async () => {
      await nextTurn();
      backend.read((txn) => check.begin(txn, request));
      await rest();
    });
  }
  backend.read((txn) => check.begin(txn, request));
  if (check.next !== undefined) step();
  return check.next && rest();
}

/**
 * Every write appends to the history, the table of all versions by revision. Throws DamageError if
 * its last page or key is damaged.
 */
export function checkEndOfHistory(backend: Backend): void {
  try {
    backend.read((txn) => txn.get('history', pastHistory));
  } catch (error) {
    throw error instanceof DamageError ? error.about('the end of its history') : error;
  }
}

class WriteCheck {
  readonly #index: KeyIndex;
  readonly #isThorough: boolean;
  readonly #hasAuth: boolean;
  readonly #hasHoleInGraves: boolean;
  #spans: Span[] | undefined;

  constructor(index: KeyIndex, { isThorough, hasAuth, hasHoleInGraves }: CheckDepth) {
    this.#hasHoleInGraves = hasHoleInGraves;
    this.#hasAuth = hasAuth;
    this.#index = index;
    this.#isThorough = isThorough;
  }

  /** Where the next `step` continues, or undefined when everything is checked. */
  get next(): Pick<Span, 'from' | 'to' | 'lease'> | undefined {
    return this.#spans?.at(-1);
  }

  /**
   * Checks the keys that the request names, and leaves its ranges to `step`. Throws DamageError.
   */
  begin(txn: ReadTxn, request: Request): void {
    const { put, deleteRange, leaseRevoke, replay } = request;
    if (put !== undefined) return this.#put(txn, put);
    if (request.txn !== undefined) return this.#txn(txn, request.txn);
    if (deleteRange !== undefined) return this.#op(txn, { requestDeleteRange: deleteRange });
    for (const change of replay?.revision?.changes ?? []) this.#keys(txn, change, false);
    if (leaseRevoke === undefined) return;
    const subject = 'the keys of that lease';
    this.#add({
      from: emptyBytes,
      to: undefined,
      lease: leaseRevoke.ID,
      hasValues: false,
      subject,
    });
  }

  /** Checks the request's ranges until the budget is spent. Throws DamageError. */
  step(txn: ReadTxn, budget: Budget): void {
    for (let span = this.#spans?.at(-1); span && !budget.isSpent; span = this.#spans?.at(-1)) {
      try {
        const next = this.#some(txn, span, budget);
        if (next === undefined) this.#spans?.pop();
        else span.from = new Uint8Array(next);
      } catch (error) {
        throw error instanceof DamageError ? error.about(span.subject) : error;
      }
    }
  }

  #txn(txn: ReadTxn, { compare, success, failure }: TxnRequest): void {
    for (const one of compare) this.#keys(txn, one, one.target === Compare_CompareTarget.VALUE);
    for (const op of success) this.#op(txn, op);
    for (const op of failure) this.#op(txn, op);
  }

  #op(txn: ReadTxn, op: Partial<RequestOp>): void {
    const { requestPut, requestRange: range, requestDeleteRange: deletion, requestTxn } = op;
    if (requestPut !== undefined) this.#put(txn, requestPut);
    else if (requestTxn !== undefined) this.#txn(txn, requestTxn);
    else if (deletion !== undefined) {
      const isRead = this.#isThorough || deletion.rangeEnd.length === 0;
      this.#keys(txn, deletion, deletion.prevKv && isRead);
    } else if (range !== undefined && this.#isThorough) {
      this.#keys(txn, range, !range.keysOnly && !range.countOnly);
    }
  }

  #put(txn: ReadTxn, put: PutRequest): void {
    const { key, lease, ignoreValue, prevKv } = put;
    this.#key(txn, key, ignoreValue || prevKv);
    if (lease !== 0n && this.#hasAuth) attachedKeys(txn, lease, emptyBytes, 2);
    if (lease !== 0n && this.#isThorough) isAttached(txn, lease, key);
  }

  #keys(txn: ReadTxn, { key, rangeEnd = emptyBytes }: Keys, hasValues: boolean): void {
    if (rangeEnd.length === 0) return this.#key(txn, key, hasValues);
    const range = keyRange(key, rangeEnd);
    const subject = `the range from ${keyName(key)}`;
    if (range !== undefined) this.#add({ ...range, lease: undefined, hasValues, subject });
  }

  #key(txn: ReadTxn, key: Uint8Array, hasValue: boolean): void {
    if (key.length === 0) return;
    try {
      const isFound = this.#index.find(txn, key, scratchPlace);
      if (isFound && (hasValue || this.#isThorough)) {
        this.#record(txn, key, scratchPlace.view(), hasValue);
      }
    } catch (error) {
      throw error instanceof DamageError ? error.about(keyName(key)) : error;
    }
  }

  /** Returns the length of the value that it has read. */
  #record(txn: ReadTxn, key: Uint8Array, record: Uint8Array, hasValue: boolean): number {
    scratchHead.read(record);
    const { main, sub, tombstone } = scratchHead;
    if (this.#isThorough) {
      const lease = scratchHead.leaseIn(record);
      if (lease !== 0n) isAttached(txn, lease, key);
      // A live key has no record in `graves`, so only a damaged part of that table can make its
      // deletion fail.
      const needsGrave = tombstone || this.#hasHoleInGraves;
      if (needsGrave && key.length <= shortKeyBytesMax) txn.get('graves', key);
    }
    if (!hasValue || tombstone) return 0;
    findKeyValue(txn, main, sub, scratchValue);
    return scratchValue.end - scratchValue.start;
  }

  /** Returns the key at which it has stopped, or undefined at the span's end. */
  #some(txn: ReadTxn, span: Span, budget: Budget): Uint8Array | undefined {
    const { from, to, lease, hasValues } = span;
    if (lease !== undefined) {
      const count = Math.ceil(budget.keys);
      const keys = attachedKeys(txn, lease, from, count + 1);
      const next = keys.length > count ? keys.pop() : undefined;
      for (const key of keys) this.#key(txn, key, false);
      budget.spend(keys.length);
      return next;
    }
    const isDeep = hasValues || this.#isThorough;
    for (const [key, record] of this.#index.range(txn, from, to, { isBorrowed: true })) {
      if (budget.isSpent) return key;
      budget.spend(1, isDeep ? this.#record(txn, key, record, hasValues) : 0);
    }
    return undefined;
  }

  #add(span: Span): void {
    (this.#spans ??= []).push(span);
  }
}
