/**
 * Locks and elections, compatible with etcd's client library. Each contender puts a key under a
 * common prefix and keeps its lease alive. The oldest key holds the lock.
 */

import { bytesOf } from '../../base/text/go-text.ts';
import type { Connection } from '../../client/connection.ts';
import { renewals } from '../../client/keep-alive.ts';
import { Watcher } from '../../client/watcher.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  RangeRequest_SortOrder as order,
  Compare_CompareResult as result,
  RangeRequest_SortTarget as sortTarget,
  Compare_CompareTarget as target,
} from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';
import { prefixRange } from '../keys/key-range.ts';

export class Contender {
  readonly key: string;
  /** Resolves when the lease is gone, and the key with it. */
  readonly expired: Promise<void>;
  readonly #connection: Connection;
  readonly #prefix: string;
  readonly #lease: bigint;
  #revision = 0;

  static async take(connection: Connection, name: string, ttlSeconds: number, value = '') {
    const { ID } = await connection.call(methods.Lease.LeaseGrant, { TTL: ttlSeconds }, Infinity);
    const place = new Contender(connection, `${name}/`, ID);
    await place.#enter(bytesOf(value));
    return place;
  }

  private constructor(connection: Connection, prefix: string, lease: bigint) {
    this.#connection = connection;
    this.#prefix = prefix;
    this.#lease = lease;
    this.key = `${prefix}${formatId(lease)}`;
    this.expired = this.#renew();
  }

  /** Resolves with a revision at which this key was the oldest. */
  async turn(): Promise<number> {
    for (;;) {
      const before = await this.#connection.call(
        methods.KV.Range,
        {
          ...prefixRange(this.#prefix),
          maxCreateRevision: this.#revision - 1,
          sortTarget: sortTarget.CREATE,
          sortOrder: order.DESCEND,
          limit: 1,
        },
        Infinity,
      );
      const revision = before.header?.revision ?? 0;
      const [next] = before.kvs;
      if (next === undefined) return revision;
      await deleted(this.#connection, next.key, revision);
    }
  }

  /** Deletes the key only if it is the one created here; the name may have been reused. */
  async leave(): Promise<void> {
    const key = bytesOf(this.key);
    const compare = [
      { key, target: target.CREATE, result: result.EQUAL, createRevision: this.#revision },
    ];
    const success = [{ requestDeleteRange: { key } }];
    await this.#connection.call(methods.KV.Txn, { compare, success }, Infinity);
  }

  async #renew(): Promise<void> {
    for await (const _ of renewals(this.#connection, this.#lease));
  }

  async #enter(value: Uint8Array): Promise<void> {
    const requestPut = { key: bytesOf(this.key), value, lease: this.#lease };
    const request = { success: [{ requestPut }] };
    const { header } = await this.#connection.call(methods.KV.Txn, request, Infinity);
    this.#revision = header?.revision ?? 0;
  }
}

async function deleted(connection: Connection, key: Uint8Array, revision: number): Promise<void> {
  const watcher = new Watcher(connection);
  try {
    await new Promise<void>((resolve, reject) => {
      const request = { key, startRevision: revision };
      const watching = watcher.watch(request, (news) => {
        const lost = (why: string): void => reject(new Failure(exitCodes.error, why));
        if (news.kind === 'lost') lost(news.reason.message);
        else if (news.kind === 'over') lost('lost watcher waiting for delete');
        else if (news.response.events.some(({ type }) => type === 1)) resolve();
      });
      watching.catch(reject);
    });
  } finally {
    watcher.close();
  }
}
