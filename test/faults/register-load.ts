import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { utf8Bytes, utf8Text } from '../../src/base/bytes.ts';
import type { Random } from '../../src/base/random.ts';
import {
  decodeTxnResponse,
  encodeTxnRequest,
  type RangeResponse,
  type TxnRequestInit,
} from '../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { linearizabilityComplaints, type Operation } from '../support/member/linearizability.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { until } from '../support/until.ts';

export type RegisterLoadOptions = {
  readonly random: Random;
  readonly clientsPerMember?: number;
  /** Between a client's requests; 1 unless given. */
  readonly pauseMs?: number;
  /** The canary: sends serializable reads but records them as linearizable. */
  readonly serializable?: boolean;
  /** For members with TLS. */
  readonly security?: ChannelCredentials | undefined;
};

/** Few keys, so that reads and swaps hit fresh writes. */
const keyCount = 4;
/** Longer than an election, shorter than a test waits for a paused member. */
const requestTimeoutMs = 4_000;

/**
 * Clients that put unique values, read and compare-and-swap a few keys. Each stays with one member
 * through all faults and records its history, which `assertLinearizable` checks.
 */
export class RegisterLoad {
  readonly history: Operation[] = [];
  readonly #random: Random;
  readonly #options: RegisterLoadOptions;
  readonly #clients: EtcdClient[] = [];
  readonly #running: Promise<void>[] = [];
  #valueCount = 0;
  #isStopping = false;

  constructor(options: RegisterLoadOptions) {
    this.#random = options.random;
    this.#options = options;
  }

  /** The load stops when the test ends, even if it fails. */
  start(t: TestContext, members: readonly Pick<MemberProcess, 'endpoint'>[]): this {
    t.after(() => this.stop());
    for (const member of members) {
      for (let i = 0; i < (this.#options.clientsPerMember ?? 3); i += 1) {
        const client = new EtcdClient(member.endpoint, requestTimeoutMs, this.#options.security);
        this.#clients.push(client);
        this.#running.push(this.#run(client));
      }
    }
    return this;
  }

  get acknowledgedWrites(): number {
    let count = 0;
    for (const { kind, revision } of this.history) {
      if (kind === 'write' && revision !== undefined) count += 1;
    }
    return count;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
    for (const client of this.#clients) client.close();
  }

  /** Reads every key again through `member` to expose lost writes, then checks the history. */
  async assertLinearizable(t: TestContext, member: MemberProcess): Promise<void> {
    await this.stop();
    const client = new EtcdClient(member.endpoint, undefined, this.#options.security);
    try {
      for (let i = 0; i < keyCount; i += 1) {
        await until('a last read', async () => {
          await this.#read(client, `r/${i}`);
          return true;
        });
      }
    } finally {
      client.close();
    }
    assert.deepEqual(linearizabilityComplaints(this.history).slice(0, 5), []);
    t.diagnostic(`${this.history.length} operations, ${this.acknowledgedWrites} acked writes`);
  }

  async #run(client: EtcdClient): Promise<void> {
    /** The revision that this client last saw for each key, which its swaps expect. */
    const seen = new Map<string, number>();
    while (!this.#isStopping) {
      const key = `r/${this.#random.below(keyCount)}`;
      const choice = this.#random.below(10);
      try {
        if (choice < 4) seen.set(key, await this.#read(client, key));
        else if (choice < 7) seen.set(key, await this.#put(client, key));
        else seen.set(key, await this.#swap(client, key, seen.get(key) ?? 0));
        // Leave CPU to the servers: this checks order, not throughput.
        await sleep(this.#options.pauseMs ?? 1);
      } catch {
        await sleep(20);
      }
    }
  }

  async #put(client: EtcdClient, key: string): Promise<number> {
    const value = this.#nextValue();
    const startMs = performance.now();
    let revision: number | undefined;
    try {
      revision = (await client.put(key, value)).header?.revision;
      return revision ?? 0;
    } finally {
      const endMs = performance.now();
      this.history.push({ kind: 'write', key, value, revision, startMs, endMs });
    }
  }

  async #read(client: EtcdClient, key: string): Promise<number> {
    const startMs = performance.now();
    const { serializable = false } = this.#options;
    const answer = await client.range({ key: utf8Bytes(key), serializable });
    return this.#noteRead(key, answer, answer.header?.revision ?? 0, startMs);
  }

  async #swap(client: EtcdClient, key: string, expected: number): Promise<number> {
    const value = this.#nextValue();
    const startMs = performance.now();
    let revision: number | undefined;
    let isRefused = false;
    try {
      const bytes = encodeTxnRequest(swapRequest(key, value, expected));
      const answer = await client.call('/etcdserverpb.KV/Txn', bytes, decodeTxnResponse);
      const at = answer.header?.revision ?? 0;
      isRefused = !answer.succeeded;
      if (isRefused) {
        const range = answer.responses[0]?.responseRange;
        assert.ok(range !== undefined, 'a refused swap brings what is there');
        return this.#noteRead(key, range, at, startMs);
      }
      revision = at;
      return at;
    } finally {
      const endMs = performance.now();
      if (!isRefused) {
        const replaces = expected;
        this.history.push({ kind: 'write', key, value, revision, startMs, endMs, replaces });
      }
    }
  }

  #noteRead(key: string, answer: RangeResponse, revision: number, startMs: number): number {
    const [kv] = answer.kvs;
    const found =
      kv === undefined ? undefined : { value: utf8Text(kv.value), modRevision: kv.modRevision };
    const endMs = performance.now();
    this.history.push({ kind: 'read', key, revision, found, startMs, endMs });
    return found?.modRevision ?? 0;
  }

  #nextValue(): string {
    this.#valueCount += 1;
    return `value-${this.#valueCount}`;
  }
}

function swapRequest(key: string, value: string, expected: number): TxnRequestInit {
  const bytes = utf8Bytes(key);
  return {
    // EQUAL to the mod revision; 0 stands for a key that does not exist.
    compare: [{ result: 0, target: 2, key: bytes, modRevision: expected }],
    success: [{ requestPut: { key: bytes, value: utf8Bytes(value) } }],
    failure: [{ requestRange: { key: bytes } }],
  };
}
