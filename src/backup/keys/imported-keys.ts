import { emptyBytes, equalBytes } from '../../base/bytes.ts';
import { quoted } from '../../base/text/go-text.ts';
import { hasEtcdError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { KeyTable } from '../../etcd/db/inspect/key-table.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  type CompareInit,
  Compare_CompareResult as result,
  Compare_CompareTarget as target,
} from '../../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';
import { pagesOf } from './export.ts';
import { type ExportedLease, NewLeases } from './key-leases.ts';
import type { KeyToImport } from './keys-file.ts';

export type Comparison = {
  created: number;
  changed: number;
  same: number;
  /** Of the keys that are written, those that get a new lease. */
  leased: number;
  /** Keys that need a new lease, whose TTL is not known. */
  leftOut: number;
  firstLeftOut: Uint8Array;
  firstChanged: Uint8Array;
};

type Found = {
  readonly wanted: KeyToImport;
  readonly current: KeyValue | undefined;
  /** Undefined if the file's key has no lease, or the cluster's has one that it can keep. */
  readonly newLease: ExportedLease | undefined;
};

type ImportSettings = {
  readonly operationsMax: number;
  /** For leases whose TTL the file lacks; with 0 their keys are left out. */
  readonly leaseTtlSeconds: number;
  readonly stop: AbortSignal;
};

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
  readonly #leaseTtlSeconds: number;
  readonly #leases: NewLeases;
  readonly #stop: AbortSignal;
  readonly #known = new KeyTable();

  constructor(connection: Connection, { operationsMax, leaseTtlSeconds, stop }: ImportSettings) {
    this.#connection = connection;
    this.#operationsMax = operationsMax;
    this.#leaseTtlSeconds = leaseTtlSeconds;
    this.#leases = new NewLeases(connection);
    this.#stop = stop;
  }

  async compare(keys: AsyncIterable<KeyToImport>): Promise<Comparison> {
    const sum = { created: 0, changed: 0, same: 0, leased: 0, leftOut: 0 };
    const comparison: Comparison = { ...sum, firstChanged: emptyBytes, firstLeftOut: emptyBytes };
    for await (const batch of this.#batches(keys)) {
      for (const found of await this.#find(batch)) {
        const { wanted } = found;
        if (this.#known.isNewest(wanted.key, placeholder)) {
          throw new Error(`line ${wanted.line}: the file has the key ${quoted(wanted.key)} twice`);
        }
        this.#known.note(wanted.key, placeholder, false);
        addTo(comparison, found);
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
      const current = responses[i]?.responseRange?.kvs[0];
      const lease = current?.lease ? undefined : wanted.lease;
      const newLease = lease && { ...lease, ttlSeconds: lease.ttlSeconds || this.#leaseTtlSeconds };
      return { wanted, current, newLease };
    });
  }

  /** Writes the batch atomically, and only if none of its keys changed since they were read. */
  async #writeBatch(batch: readonly KeyToImport[], overwrites: boolean): Promise<void> {
    for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
      const found = (await this.#find(batch)).filter((one) => !isSame(one) && !lacksTtl(one));
      const changed = found.find(({ current }) => current !== undefined);
      if (changed !== undefined && !overwrites) throw changedMeanwhile(changed.wanted.key);
      if (found.length === 0) return;
      const compare = found.map(({ wanted, current }): CompareInit => {
        const modRevision = current?.modRevision ?? 0;
        return { key: wanted.key, target: target.MOD, result: result.EQUAL, modRevision };
      });
      const leases = found.flatMap(({ newLease }) => newLease ?? []);
      await this.#leases.grant(leases);
      const success = found.map(({ wanted, current, newLease }) => {
        const lease = newLease ? this.#leases.idOf(newLease) : wanted.lease && current?.lease;
        return { requestPut: { key: wanted.key, value: wanted.value, lease: lease ?? 0n } };
      });
      try {
        const deadline = Date.now() + callMs;
        const answer = await this.#connection.call(methods.KV.Txn, { compare, success }, deadline);
        if (answer.succeeded) return;
      } catch (error) {
        // The lease of an earlier batch has expired during a long import.
        if (!hasEtcdError(error, 'LeaseNotFound') || attempt === attemptsMax) throw error;
        this.#leases.forget(leases);
      }
    }
    throw changedMeanwhile(batch[0]?.key ?? Buffer.alloc(0));
  }
}

function isSame({ wanted, current }: Found): boolean {
  return current !== undefined && equalBytes(current.value, wanted.value);
}

function lacksTtl({ newLease }: Found): boolean {
  return newLease?.ttlSeconds === 0;
}

function addTo(comparison: Comparison, found: Found): void {
  const { wanted, current, newLease } = found;
  if (isSame(found)) comparison.same += 1;
  else if (lacksTtl(found)) {
    if (comparison.leftOut === 0) comparison.firstLeftOut = wanted.key;
    comparison.leftOut += 1;
  } else {
    if (newLease !== undefined) comparison.leased += 1;
    if (current !== undefined && comparison.changed === 0) comparison.firstChanged = wanted.key;
    comparison[current === undefined ? 'created' : 'changed'] += 1;
  }
}

function changedMeanwhile(key: Uint8Array): Error {
  const words = 'changed during the import: import the file again';
  return new Error(`the key ${quoted(key)} ${words}`);
}
