/** The keys and values that all scenarios use: `key-` and twelve digits, and 256 bytes. */
import { utf8Bytes } from '../../src/base/bytes.ts';
import {
  decodeTxnResponse,
  encodePutRequest,
  encodeTxnRequest,
  type PutRequestInit,
} from '../../src/proto/generated/etcdserverpb.ts';
import { type Requests, runUnaryLoad, type Shape } from './load/unary-load.ts';
import type { Target } from './target.ts';

export const putPath = '/etcdserverpb.KV/Put';
export const rangePath = '/etcdserverpb.KV/Range';
export const txnPath = '/etcdserverpb.KV/Txn';

const keyDigits = 12;
const valueBytes = 256;
const putsPerTxn = 100;
/** A request must fit into a stream's window, which is 64 KiB with Go. */
const txnBytes = 60_000;

export function keyAt(index: number): Uint8Array {
  return utf8Bytes(`key-${String(index).padStart(keyDigits, '0')}`);
}

/** Text that does not compress to nothing and differs from key to key. */
export function valueAt(index: number, bytes = valueBytes): Uint8Array {
  const word = (Math.imul(index + 1, 2_654_435_761) >>> 0).toString(36).padEnd(8, '-');
  return utf8Bytes(word.repeat(Math.ceil(bytes / word.length)).slice(0, bytes));
}

/** Keys in an order that visits all of them and looks random: neighbours are far apart. */
export class KeyWalk {
  readonly #count: number;
  readonly #step: number;
  #at = 0;

  constructor(count: number) {
    this.#count = count;
    this.#step = stepFor(count);
  }

  next(): number {
    this.#at = (this.#at + this.#step) % this.#count;
    return this.#at;
  }
}

/** About the golden ratio of the count, without a common divisor. */
function stepFor(count: number): number {
  let step = Math.max(1, Math.floor(count * 0.618));
  while (greatestDivisor(step, count) !== 1) step += 1;
  return step;
}

function greatestDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestDivisor(b, a % b);
}

/** More requests than a load has under way, or waiting for a window. */
const requestsReused = 16_384;

/**
 * Puts over the first `keyCount` keys. Sending costs the client little: it changes the key's digits
 * in requests that are encoded once.
 */
export function putRequests(keyCount: number, more: Omit<PutRequestInit, 'key'> = {}): Requests {
  const walk = new KeyWalk(keyCount);
  const encoded: Uint8Array[] = [];
  // The key is the first field, after its tag and length.
  const keyEnd = 2 + keyAt(0).length;
  let sent = 0;
  return {
    next: () => {
      const index = walk.next();
      const turn = sent++ % Math.min(keyCount, requestsReused);
      encoded[turn] ??= encodePutRequest({ key: keyAt(index), value: valueAt(index), ...more });
      const request = encoded[turn];
      for (let at = keyEnd - 1, rest = index; at >= keyEnd - keyDigits; at -= 1) {
        request[at] = 0x30 + (rest % 10);
        rest = Math.floor(rest / 10);
      }
      return request;
    },
  };
}

/** Runs puts (or anything that makes one revision each) and checks that so many revisions came. */
export async function runWrites(
  target: Target,
  endpoints: readonly string[],
  path: string,
  shape: Shape,
  total: number,
  requests: Requests,
): ReturnType<typeof runUnaryLoad> {
  const before = await target.revision();
  const result = await runUnaryLoad(endpoints, path, shape, total, requests);
  const advanced = (await target.revision()) - before;
  if (advanced !== total) throw new Error(`${total} writes made ${advanced} revisions`);
  return result;
}

/** Writes keys `from` to `keyCount` once, up to 100 in a transaction, and checks that they are there. */
export async function loadKeys(
  target: Pick<Target, 'endpoint' | 'client'>,
  keyCount: number,
  { bytes = valueBytes, from: first = 0 } = {},
): Promise<void> {
  const perTxn = Math.max(1, Math.min(putsPerTxn, Math.floor(txnBytes / bytes)));
  const shape = { connections: 4, streams: perTxn === 1 ? 1 : 4 };
  let at = first;
  await runUnaryLoad([target.endpoint], txnPath, shape, Math.ceil((keyCount - first) / perTxn), {
    next: () => {
      const success = [];
      for (let i = 0; i < perTxn && at < keyCount; i += 1, at += 1) {
        success.push({ requestPut: { key: keyAt(at), value: valueAt(at, bytes) } });
      }
      return encodeTxnRequest({ success });
    },
    check: (_, answer, from, to) => {
      const { succeeded } = decodeTxnResponse(answer.subarray(from, to));
      if (!succeeded) throw new Error('loading: a transaction did not succeed');
    },
  });
  const all = { key: keyAt(0), rangeEnd: utf8Bytes('key.'), countOnly: true };
  const { count } = await target.client.range(all);
  if (count !== keyCount) throw new Error(`loaded ${keyCount} keys, ${count} are there`);
}

/** The versions of the first keys, in key order. */
export async function versionsOf(target: Target, keyCount: number): Promise<number[]> {
  const { kvs } = await target.client.range({ key: keyAt(0), rangeEnd: keyAt(keyCount) });
  if (kvs.length !== keyCount) throw new Error(`${kvs.length} of ${keyCount} keys`);
  return kvs.map((kv) => kv.version);
}
