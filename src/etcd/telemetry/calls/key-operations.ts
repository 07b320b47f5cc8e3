/** What a request does to keys. Values are never passed on, only their sizes. */
import { emptyBytes } from '../../../base/bytes.ts';
import { VarintReader } from '../../../proto/fields.ts';
import type {
  DeleteRangeRequest,
  PutRequest,
  RequestOp,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { OpTag } from '../../../proto/kv-response.ts';
import { truncatedKey } from './names.ts';

export type KeyOperation = {
  readonly kind: 'range' | 'put' | 'delete' | 'compare';
  /** Truncated keys; see names.ts. */
  readonly key: string;
  readonly rangeEnd: string;
  /** The size of the key and the value. */
  readonly bytes: number;
  readonly lease: bigint;
};

type Branches = {
  readonly kind: 'txn';
  readonly compare: readonly KeyOperation[];
  readonly success: readonly Plan[];
  readonly failure: readonly Plan[];
};

/** The operations that a request may run. */
export type Plan = KeyOperation | Branches | undefined;

type Keys = Pick<DeleteRangeRequest, 'key' | 'rangeEnd'>;

export function planOf(method: string, request: unknown): Plan {
  if (method === 'Put') return put(request as PutRequest);
  if (method === 'Txn') return branches(request as TxnRequest);
  if (method === 'DeleteRange') return over('delete', request as Keys);
  return method === 'Range' || method === 'Watch' ? over('range', request as Keys) : undefined;
}

/** Whether `operationsOf` needs more than the start of the response. */
export function isNested(plan: Plan): boolean {
  return (
    plan?.kind === 'txn' && [...plan.success, ...plan.failure].some((one) => one?.kind === 'txn')
  );
}

export function isWrite({ kind }: KeyOperation): boolean {
  return kind === 'put' || kind === 'delete';
}

/**
 * The operations that ran according to the response. Without a response, all operations of the
 * plan.
 */
export function operationsOf(plan: Plan, response: Uint8Array | undefined): KeyOperation[] {
  if (plan === undefined) return [];
  if (plan.kind !== 'txn') return [plan];
  const found: KeyOperation[] = [];
  collect(plan, response, found);
  return found;
}

function collect(txn: Branches, response: Uint8Array | undefined, found: KeyOperation[]): void {
  const { success, failure } = txn;
  const ran = response && (numberIn(response, SUCCEEDED_TAG) === 1 ? success : failure);
  let responses: Uint8Array[] | undefined;
  for (const [at, one] of (ran ?? [...success, ...failure]).entries()) {
    if (one?.kind === 'txn') {
      responses ??= messagesIn(response ?? emptyBytes, RESPONSES_TAG);
      collect(one, messagesIn(responses[at] ?? emptyBytes, OpTag.txn)[0], found);
    } else if (one !== undefined) found.push(one);
  }
  for (const one of txn.compare) found.push(one);
}

function put({ key, value, lease }: PutRequest): KeyOperation {
  return {
    kind: 'put',
    key: truncatedKey(key),
    rangeEnd: '',
    bytes: key.length + value.length,
    lease,
  };
}

function over(kind: KeyOperation['kind'], { key, rangeEnd }: Keys): KeyOperation {
  return {
    kind,
    key: truncatedKey(key),
    rangeEnd: truncatedKey(rangeEnd),
    bytes: key.length,
    lease: 0n,
  };
}

function branches({ compare, success, failure }: TxnRequest): Branches {
  return {
    kind: 'txn',
    compare: compare.map((one) => over('compare', one)),
    success: success.map(planOfOp),
    failure: failure.map(planOfOp),
  };
}

function planOfOp({ requestPut, requestRange, requestDeleteRange, requestTxn }: RequestOp): Plan {
  if (requestPut !== undefined) return put(requestPut);
  if (requestRange !== undefined) return over('range', requestRange);
  if (requestDeleteRange !== undefined) return over('delete', requestDeleteRange);
  return requestTxn && branches(requestTxn);
}

/** TxnResponse.succeeded and .responses */
const SUCCEEDED_TAG = 0x10;
const RESPONSES_TAG = 0x1a;
const LENGTH_DELIMITED = 2;

/** Reads one numeric field from one of our own encoded responses, without decoding its keys. */
export function numberIn(message: Uint8Array, wantedTag: number): number {
  const reader = new VarintReader();
  for (reader.start(message, 0); reader.at < message.length; ) {
    const tag = reader.next();
    if (tag > wantedTag) break;
    const value = reader.next();
    if (tag === wantedTag) return value;
    if ((tag & 7) === LENGTH_DELIMITED) reader.at += value;
  }
  return 0;
}

function messagesIn(message: Uint8Array, wantedTag: number): Uint8Array[] {
  const found: Uint8Array[] = [];
  const reader = new VarintReader();
  for (reader.start(message, 0); reader.at < message.length; ) {
    const tag = reader.next();
    const length = reader.next();
    if (tag === wantedTag) found.push(message.subarray(reader.at, reader.at + length));
    if ((tag & 7) === LENGTH_DELIMITED) reader.at += length;
  }
  return found;
}
