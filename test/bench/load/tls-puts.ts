/** Puts of objects like a control plane's, through the leader's port with mutual TLS. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { decodePutResponse, encodePutRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { keyAt, putPath, valueAt } from '../keyspace.ts';
import type { Span } from './go-client.ts';
import { Latencies } from './latencies.ts';

export type Objects = { readonly count: number; readonly bytes: Span };

export class TlsPuts {
  readonly latencies = new Latencies();
  readonly #client: EtcdClient;
  readonly #objects: Objects;
  readonly #random: Random;
  readonly #noise: Uint8Array;

  constructor(client: EtcdClient, objects: Objects, seed: number) {
    this.#client = client;
    this.#objects = objects;
    this.#random = seededRandom(seed);
    this.#noise = valueAt(seed, objects.bytes[1]);
  }

  /** Each client sends its next put when it has the answer to the last one. */
  async inTurn(clients: number, isOver: () => boolean): Promise<void> {
    const send = async (): Promise<void> => {
      while (!isOver()) await this.#put(performance.now());
    };
    await Promise.all(Array.from({ length: clients }, send));
  }

  /** A latency counts from the moment that its put was due, so a stall cannot hide its victims. */
  async atRate(perSecond: number, isOver: () => boolean): Promise<void> {
    const startMs = performance.now();
    const puts: Promise<void>[] = [];
    while (!isOver()) {
      const dueMs = startMs + (puts.length * 1_000) / perSecond;
      const waitMs = dueMs - performance.now();
      if (waitMs > 0) await sleep(waitMs);
      puts.push(this.#put(Math.min(dueMs, performance.now())));
      puts.at(-1)?.catch(() => {}); // Awaited below.
    }
    await Promise.all(puts);
  }

  async #put(dueMs: number): Promise<void> {
    const { count, bytes } = this.#objects;
    const value = this.#noise.subarray(0, bytes[0] + this.#random.below(bytes[1] - bytes[0] + 1));
    const request = encodePutRequest({ key: keyAt(this.#random.below(count)), value });
    await this.#client.call(putPath, request, decodePutResponse);
    this.latencies.add(performance.now() - dueMs);
  }
}
