/** A watcher that keeps a copy of all keys, and checks each transaction's events: see writer.ts. */
import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { utf8Text } from '../../../src/base/bytes.ts';
import { hasEtcdError } from '../../../src/client/call-error.ts';
import type { Connection } from '../../../src/client/connection.ts';
import { Watcher, type WatchUpdate } from '../../../src/client/watcher.ts';
import { type Event, Event_EventType } from '../../../src/proto/generated/mvccpb.ts';
import { prefixed } from '../../bench/bystander/application.ts';
import { appPrefix } from './production-cluster.ts';
import { counterKey, withEvent } from './writer.ts';

export class Informer {
  /** The checksum of each value that has no lease. */
  readonly objects = new Map<string, number>();
  readonly leased = new Map<string, bigint>();
  transactions = 0;
  events = 0;
  readonly #leaseEndsMs: ReadonlyMap<bigint, number>;
  #revision = 0;
  #checksum = 0;

  constructor(leaseEndsMs: ReadonlyMap<bigint, number>) {
    this.#leaseEndsMs = leaseEndsMs;
  }

  /** Watches from where it last stopped, until `signal` aborts. Rejects at a wrong event. */
  async follow(connection: Connection, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const watcher = new Watcher(connection);
      const ended = Promise.withResolvers<void>();
      let isOver = false;
      const end = (): void => ended.resolve();
      const tell = (update: WatchUpdate): void => {
        try {
          if (!isOver && !this.#take(update)) end();
        } catch (error) {
          isOver = true;
          ended.reject(error);
        }
      };
      signal.addEventListener('abort', end);
      const request = { ...prefixed(appPrefix), startRevision: this.#revision + 1 };
      watcher.watch(request, tell).catch(ended.reject);
      await ended.promise.finally(() => {
        isOver = true;
        signal.removeEventListener('abort', end);
        watcher.close();
      });
      if (!signal.aborted) await connection.leave();
    }
  }

  /** Returns false if the watch must be made again. */
  #take(update: WatchUpdate): boolean {
    if (update.kind === 'lost' && hasEtcdError(update.reason, 'NoLeader')) return false;
    if (update.kind === 'lost') throw update.reason;
    assert.ok(update.kind === 'response', 'a member cancelled a watch');
    const { events, compactRevision } = update.response;
    assert.equal(compactRevision, 0, `a watcher at revision ${this.#revision} was compacted`);
    this.check(events);
    return true;
  }

  /** Takes the events of one response. */
  check(events: readonly Event[]): void {
    const before = this.#revision;
    for (const { type, kv } of events) {
      assert.ok(kv !== undefined && kv.modRevision > before, 'a revision came twice');
      assert.ok(kv.modRevision >= this.#revision, 'events came out of order');
      this.#revision = kv.modRevision;
      this.events += 1;
      if (counterKey.equals(kv.key)) this.#endTransaction(kv.version, Number(utf8Text(kv.value)));
      else if (type === Event_EventType.DELETE) this.#delete(kv.key);
      else this.#put(kv.key, crc32(kv.value), kv.lease);
    }
  }

  #put(key: Uint8Array, valueChecksum: number, lease: bigint): void {
    if (lease === 0n) this.objects.set(utf8Text(key), valueChecksum);
    else this.leased.set(utf8Text(key), lease);
    this.#checksum = withEvent(this.#checksum, key, valueChecksum);
  }

  #delete(key: Uint8Array): void {
    const name = utf8Text(key);
    const lease = this.leased.get(name);
    if (lease === undefined) {
      this.objects.delete(name);
      this.#checksum = withEvent(this.#checksum, key);
      return;
    }
    this.leased.delete(name);
    const endMs = this.#leaseEndsMs.get(lease) ?? Number.POSITIVE_INFINITY;
    assert.ok(performance.now() >= endMs, `the lease of ${name} ended early`);
  }

  #endTransaction(version: number, checksum: number): void {
    this.transactions += 1;
    const where = `at revision ${this.#revision}`;
    assert.equal(version, this.transactions, `a watcher missed a transaction ${where}`);
    assert.equal(this.#checksum, checksum, `a watcher got wrong events ${where}`);
    this.#checksum = 0;
  }
}
