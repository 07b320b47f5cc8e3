import { equalBytes } from '../../base/bytes.ts';
import { quoted } from '../../base/text/go-text.ts';
import type { Connection } from '../../client/connection.ts';
import { KeyTable } from '../../etcd/db/inspect/key-table.ts';
import { methods } from '../../etcd/proto/generated/descriptors.ts';
import {
  type CompareInit,
  Compare_CompareResult as result,
  Compare_CompareTarget as target,
} from '../../etcd/proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../etcd/proto/generated/mvccpb.ts';
import { pagesOf } from './export.ts';
import type { KeyToImport } from './keys-file.ts';

export type Comparison = {
  created: number;
  changed: number;
  same: number;
  leased: number;
  firstChanged: Uint8Array;
};

type Found = { readonly wanted: KeyToImport; readonly current: KeyValue | undefined };

/** Stays below etcd's request limit of 1.5 MiB. */
const batchBytesMax = 1024 * 1024;
const callMs = 60_000;
/** Bounds the attempts for a batch whose keys other clients keep changing. */
const attemptsMax = 10;
/** A placeholder revision: the key table needs one for each record. */
const placeholder = { main: 1, sub: 0 };

/** Compares the keys of a file with those of a cluster, and writes them. */
export class ImportedKeys {
  readonly #connection: Connection;
  readonly #operationsMax: number;
  readonly #stop: AbortSignal;
  readonly #known = new KeyTable();

  constructor(
    connection: Connection,
    { operationsMax, stop }: { readonly operationsMax: number; readonly stop: AbortSignal },
  ) {
    this.#connection = connection;
    this.#operationsMax = operationsMax;
    this.#stop = stop;
  }

  async compare(keys: AsyncIterable<KeyToImport>): Promise<Comparison> {
    const sum = { created: 0, changed: 0, same: 0, leased: 0, firstChanged: Buffer.alloc(0) };
    const comparison: Comparison = sum;
    for await (const batch of this.#batches(keys)) {
      for (const { wanted, current } of await this.#find(batch)) {
        if (this.#known.isNewest(wanted.key, placeholder)) {
          throw new Error(`line ${wanted.line}: the file has the key ${quoted(wanted.key)} twice`);
        }
        this.#known.note(wanted.key, placeholder, false);
        if (wanted.hasLease) comparison.leased += 1;
        if (current === undefined) comparison.created += 1;
        else if (equalBytes(current.value, wanted.value)) comparison.same += 1;
        else {
          if (comparison.changed === 0) comparison.firstChanged = wanted.key;
          comparison.changed += 1;
        }
      }
    }
    return comparison;
  }

  async write(keys: AsyncIterable<KeyToImport>, overwrites: boolean): Promise<void> {
    for await (const batch of this.#batches(keys)) await this.#writeBatch(batch, overwrites);
  }

  /** Counts the cluster's keys under the prefix that the file does not have. */
  async countOthers(prefix: Uint8Array): Promise<number> {
    let count = 0;
    for await (const keys of this.#others(prefix)) count += keys.length;
    return count;
  }

  async deleteOthers(prefix: Uint8Array): Promise<number> {
    let count = 0;
    for await (const keys of this.#others(prefix)) {
      for (let at = 0; at < keys.length; at += this.#operationsMax) {
        this.#stop.throwIfAborted();
        const some = keys.slice(at, at + this.#operationsMax);
        const success = some.map((key) => ({ requestDeleteRange: { key } }));
        await this.#connection.call(methods.KV.Txn, { success }, Date.now() + callMs);
        count += some.length;
      }
    }
    return count;
  }

  async *#others(prefix: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    for await (const { kvs } of pagesOf(this.#connection, prefix, 0, { keysOnly: true })) {
      yield kvs.map(({ key }) => key).filter((key) => !this.#known.isNewest(key, placeholder));
    }
  }

  async *#batches(keys: AsyncIterable<KeyToImport>): AsyncGenerator<readonly KeyToImport[]> {
    let batch: KeyToImport[] = [];
    let bytes = 0;
    for await (const one of keys) {
      const more = one.key.length + one.value.length;
      if (batch.length === this.#operationsMax || (bytes + more > batchBytesMax && bytes > 0)) {
        yield batch;
        [batch, bytes] = [[], 0];
      }
      batch.push(one);
      bytes += more;
    }
    if (batch.length > 0) yield batch;
  }

  async #find(batch: readonly KeyToImport[]): Promise<readonly Found[]> {
    this.#stop.throwIfAborted();
    const success = batch.map(({ key }) => ({ requestRange: { key } }));
    const { responses } = await this.#connection.call(
      methods.KV.Txn,
      { success },
      Date.now() + callMs,
    );
    return batch.map((wanted, i) => {
      return { wanted, current: responses[i]?.responseRange?.kvs[0] };
    });
  }

  /** Writes the batch atomically, and only if none of its keys changed since they were read. */
  async #writeBatch(batch: readonly KeyToImport[], overwrites: boolean): Promise<void> {
    for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
      const found = (await this.#find(batch)).filter(({ wanted, current }) => {
        return current === undefined || !equalBytes(current.value, wanted.value);
      });
      const changed = found.find(({ current }) => current !== undefined);
      if (changed !== undefined && !overwrites) throw changedMeanwhile(changed.wanted.key);
      if (found.length === 0) return;
      const compare = found.map(({ wanted, current }): CompareInit => {
        const modRevision = current?.modRevision ?? 0;
        return { key: wanted.key, target: target.MOD, result: result.EQUAL, modRevision };
      });
      const success = found.map(({ wanted: { key, value } }) => ({ requestPut: { key, value } }));
      const request = { compare, success };
      const { succeeded } = await this.#connection.call(
        methods.KV.Txn,
        request,
        Date.now() + callMs,
      );
      if (succeeded) return;
    }
    throw changedMeanwhile(batch[0]?.key ?? Buffer.alloc(0));
  }
}

function changedMeanwhile(key: Uint8Array): Error {
  const words = 'changed during the import: import the file again';
  return new Error(`the key ${quoted(key)} ${words}`);
}
