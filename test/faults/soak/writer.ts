/**
 * The one writer of a soak. Each transaction ends with a put of the counter, and runs only if the
 * counter's version is that of the last acknowledged one. So it is safe to repeat, and a write that
 * was lost shows at the next. The counter's value is a checksum of the transaction's events.
 */
import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { hasEtcdError } from '../../../src/client/call-error.ts';
import type { Connection } from '../../../src/client/connection.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { type Change, operationOf } from '../../bench/age/population.ts';
import { appPrefix, persistently } from './production-cluster.ts';

export const counterKey = Buffer.from(`${appPrefix}counter`);
/** Events get a new lease this often, and expire with it. */
const leaseUseMs = 10_000;
const leaseSeconds = 20;

/** Adds a put, or without a value a deletion, to the checksum of a transaction's events. */
export function withEvent(checksum: number, key: Uint8Array, valueChecksum?: number): number {
  return crc32(String(valueChecksum), crc32(key, checksum));
}

export class Writer {
  /** The checksum of each object's acknowledged value. */
  readonly objects = new Map<string, number>();
  /** The time before which each lease must not end. */
  readonly leaseEndsMs = new Map<bigint, number>();
  transactions = 0;
  changes = 0;
  readonly #connection: Connection;
  #lease = 0n;
  #leaseMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async write(changes: readonly Change[]): Promise<void> {
    const counter = { key: counterKey, value: Buffer.from(String(this.#record(changes))) };
    const send = async (deadline: number) => {
      const request = {
        compare: [{ key: counterKey, version: this.transactions }],
        success: [...changes, counter].map((change) => operationOf(change, this.#lease)),
        failure: [{ requestRange: { key: counterKey } }],
      };
      return await this.#connection.call(methods.KV.Txn, request, deadline);
    };
    if (performance.now() > this.#leaseMs + leaseUseMs) await this.#grant();
    const { succeeded, responses } = await persistently(this.#connection, send).catch(
      async (error: unknown) => {
        // A stalled machine can outlast a lease.
        if (!hasEtcdError(error, 'LeaseNotFound')) throw error;
        assert.ok(performance.now() > this.#leaseMs + leaseSeconds * 1_000, 'a lease ended early');
        await this.#grant();
        return await persistently(this.#connection, send);
      },
    );
    this.transactions += 1;
    this.changes += changes.length;
    if (succeeded) return;
    const version = responses[0]?.responseRange?.kvs[0]?.version;
    assert.equal(version, this.transactions, 'an acknowledged transaction is lost');
  }

  /** Returns the checksum of the events. */
  #record(changes: readonly Change[]): number {
    let checksum = 0;
    for (const { key, value, isEvent } of changes) {
      const valueChecksum = value && crc32(value);
      if (valueChecksum === undefined && !this.objects.delete(key.toString())) continue;
      if (valueChecksum !== undefined && !isEvent) this.objects.set(key.toString(), valueChecksum);
      checksum = withEvent(checksum, key, valueChecksum);
    }
    return checksum;
  }

  async #grant(): Promise<void> {
    this.#leaseMs = performance.now();
    const { ID } = await persistently(this.#connection, (deadline) =>
      this.#connection.call(methods.Lease.LeaseGrant, { TTL: leaseSeconds }, deadline),
    );
    this.#lease = ID;
    this.leaseEndsMs.set(ID, this.#leaseMs + leaseSeconds * 1_000);
  }
}
