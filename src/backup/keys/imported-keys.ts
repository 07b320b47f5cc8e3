import { emptyBytes, equalBytes } from '../../base/bytes.ts';
import { quoted } from '../../base/text/go-text.ts';
import { hasEtcdError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { KeyTable } from '../../etcd/db/inspect/key-table.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';
import { batchesOf, readBatch, writeIfUnchanged } from './key-batches.ts';
import { type ExportedLease, NewLeases } from './key-leases.ts';
import { pagesOf } from './key-pages.ts';
import type { KeyToImport } from './keys-file.ts';

export type Comparison = {
  created: number;
  changed: number;
  same: number;
  /** How many of the written keys get a new lease. */
  leased: number;
  /** Keys that need a new lease, whose TTL is not known. */
  leftOut: number;
  firstLeftOut: Uint8Array;
  firstChanged: Uint8Array;
};

type Found = {
  readonly wanted: KeyToImport;
  readonly current: KeyValue | undefined;
  /**
   * Undefined if the key in the file has no lease, or if the key in the cluster already has a lease
   * to keep.
   */
  readonly newLease: ExportedLease | undefined;
};

type ImportSettings = {
  readonly operationsMax: number;
  /** The TTL for leases that have none in the file. If it is 0, their keys are left out. */
  readonly leaseTtlSeconds: number;
  readonly stop: AbortSignal;
};

const callMs = 60_000;
/** Bounds the attempts for a batch whose keys other clients keep changing. */
const attemptsMax = 10;
/**
 * Read only one batch ahead, because a batch of short keys may fetch 128 large values from the
 * cluster.
 */
const batchesAheadMax = 1;
/**
 * `KeyTable` needs a revision for each key. It serves only as a set of keys here, so all get this
 * one.
 */
const placeholder = { main: 1, sub: 0 };

/** Compares the keys of a file with those of a cluster, and writes them. */
export class ImportedKeys {
  /** The cluster's revision at the latest read. */
  revision = 0;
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
    for await (const batch of this.#findAhead(keys)) {
      for (const found of batch) {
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
    for await (const batch of this.#findAhead(keys)) await this.#writeBatch(batch, overwrites);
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

  /**
   * The cluster reads the next batch while the caller works on the current one. That is safe,
   * because no key is in two batches.
   */
  async *#findAhead(keys: AsyncIterable<KeyToImport>): AsyncGenerator<readonly Found[]> {
    const asked: Promise<readonly Found[]>[] = [];
    for await (const batch of batchesOf(keys, this.#operationsMax)) {
      const finding = this.#find(batch);
      finding.catch(() => {}); // The error surfaces when this batch is awaited.
      if (asked.push(finding) > batchesAheadMax) yield* asked.splice(0, 1);
    }
    yield* asked;
  }

  async #find(batch: readonly KeyToImport[]): Promise<readonly Found[]> {
    this.#stop.throwIfAborted();
    const { entries, revision } = await readBatch(this.#connection, batch);
    this.revision = revision;
    return batch.map((wanted, i) => {
      const current = entries[i];
      const lease = current?.lease ? undefined : wanted.lease;
      const newLease = lease && { ...lease, ttlSeconds: lease.ttlSeconds || this.#leaseTtlSeconds };
      return { wanted, current, newLease };
    });
  }

  /** Writes the batch atomically, and only if none of its keys changed since they were read. */
  async #writeBatch(first: readonly Found[], overwrites: boolean): Promise<void> {
    this.#stop.throwIfAborted();
    const batch = first.map(({ wanted }) => wanted);
    for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
      const read = attempt === 1 ? first : await this.#find(batch);
      const found = read.filter((one) => !isSame(one) && !lacksTtl(one));
      const changed = found.find(({ current }) => current !== undefined);
      if (changed !== undefined && !overwrites) throw changedMeanwhile(changed.wanted.key);
      if (found.length === 0) return;
      const leases = found.flatMap(({ newLease }) => newLease ?? []);
      await this.#leases.grant(leases);
      const writes = found.map(({ wanted, current, newLease }) => {
        const lease = newLease ? this.#leases.idOf(newLease) : wanted.lease && current?.lease;
        const { key, value } = wanted;
        return { key, value, lease: lease ?? 0n, modRevision: current?.modRevision ?? 0 };
      });
      try {
        if ((await writeIfUnchanged(this.#connection, writes)) !== undefined) return;
      } catch (error) {
        // A lease that was granted for an earlier batch has expired during a long import. The next
        // attempt grants a new one.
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
