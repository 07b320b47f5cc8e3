/** Reads and writes many single keys, in transactions that etcd's default limits allow. */
import type { Connection } from '../../client/connection.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  Compare_CompareResult as result,
  Compare_CompareTarget as target,
} from '../../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';

/** etcd's default for `--max-txn-ops`. */
export const operationsMaxDefault = 128;
/** Stays below etcd's request limit of 1.5 MiB. */
const batchBytesMax = 1024 * 1024;
const callMs = 60_000;

export const operationsMaxFlag: Flag = {
  name: 'max-txn-ops',
  type: 'integer',
  initial: `${operationsMaxDefault}`,
  about: 'Maximum number of changes per transaction',
};

export function operationsMaxOf(flags: FlagValues): number {
  const count = flags.number(operationsMaxFlag.name);
  if (count < 1) throw badArguments('--max-txn-ops must be at least 1');
  return count;
}

/** A put, or a deletion if `value` is absent. */
export type KeyWrite = {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly lease?: bigint;
  /** The key's mod revision when it was read; 0 if it did not exist. */
  readonly modRevision: number;
};

export async function* batchesOf<T extends Pick<KeyWrite, 'key' | 'value'>>(
  items: AsyncIterable<T> | Iterable<T>,
  operationsMax: number,
): AsyncGenerator<readonly T[]> {
  let batch: T[] = [];
  let bytes = 0;
  for await (const one of items) {
    // The key counts twice, because it is also in the transaction's compare.
    const more = 2 * one.key.length + (one.value?.length ?? 0);
    if (batch.length === operationsMax || (bytes + more > batchBytesMax && bytes > 0)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(one);
    bytes += more;
  }
  if (batch.length > 0) yield batch;
}

/** The cluster's entry for each key of a batch, in its order. */
export async function readBatch(
  connection: Connection,
  batch: readonly Pick<KeyWrite, 'key'>[],
): Promise<{ readonly revision: number; readonly entries: readonly (KeyValue | undefined)[] }> {
  const success = batch.map(({ key }) => ({ requestRange: { key } }));
  const answer = await connection.call(methods.KV.Txn, { success }, Date.now() + callMs);
  const entries = answer.responses.map(({ responseRange }) => responseRange?.kvs[0]);
  return { revision: answer.header?.revision ?? 0, entries };
}

/**
 * Writes the batch and returns its revision. If one of its keys has changed, writes nothing and
 * returns undefined.
 */
export async function writeIfUnchanged(
  connection: Connection,
  batch: readonly KeyWrite[],
): Promise<number | undefined> {
  const compare = batch.map(({ key, modRevision }) => {
    return { key, target: target.MOD, result: result.EQUAL, modRevision };
  });
  const success = batch.map(({ key, value, lease = 0n }) =>
    value === undefined ? { requestDeleteRange: { key } } : { requestPut: { key, value, lease } },
  );
  const answer = await connection.call(methods.KV.Txn, { compare, success }, Date.now() + callMs);
  return answer.succeeded ? (answer.header?.revision ?? 0) : undefined;
}
