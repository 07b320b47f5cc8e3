/** Puts of objects like a control plane's, through a member's port with mutual TLS. */
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { decodePutResponse, encodePutRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { keyAt, putPath, valueAt } from '../keyspace.ts';
import type { Target } from '../target.ts';
import { atRate } from './at-rate.ts';
import type { Span } from './go-client.ts';
import { Latencies } from './latencies.ts';
import { runUnaryLoad } from './unary-load.ts';

export type Objects = { readonly count: number; readonly bytes: Span };

/** Our own generator needs each request to fit into a stream's window, which is 64 KiB with Go. */
const generatorBytesMax = 60_000;

export class TlsPuts {
  readonly #target: Target;
  readonly #endpoint: string;
  readonly #objects: Objects;
  readonly #random: Random;
  readonly #noise: Uint8Array;

  /** `endpoint` is the member's plain one. */
  constructor(target: Target, endpoint: string, objects: Objects, seed: number) {
    this.#target = target;
    this.#endpoint = endpoint;
    this.#objects = objects;
    this.#random = seededRandom(seed);
    this.#noise = valueAt(seed, objects.bytes[1]);
  }

  /**
   * Each client sends its next put when it has the answer to the last one. Small puts come from our
   * own generator, because grpc-js fills a core at about 3,000 calls a second.
   */
  async inTurn(clients: number, isOver: () => boolean): Promise<Latencies> {
    if (this.#objects.bytes[1] <= generatorBytesMax) {
      const { host, tls } = this.#target.mutualPort(this.#endpoint);
      const shape = { connections: 1, streams: clients, tls };
      const requests = { next: () => this.#request(), isOver };
      const total = Number.MAX_SAFE_INTEGER;
      return (await runUnaryLoad([host], putPath, shape, total, requests)).latencies;
    }
    const [client, latencies] = [await this.#connect(), new Latencies()];
    const send = async (): Promise<void> => {
      while (!isOver()) latencies.add(await this.#put(client, performance.now()));
    };
    await Promise.all(Array.from({ length: clients }, send));
    return latencies;
  }

  async atRate(perSecond: number, isOver: () => boolean): Promise<Latencies> {
    const [client, latencies] = [await this.#connect(), new Latencies()];
    await atRate(perSecond, isOver, async (dueMs) => latencies.add(await this.#put(client, dueMs)));
    return latencies;
  }

  async #connect(): Promise<EtcdClient> {
    const client = this.#target.mutualClient(this.#endpoint);
    await client.status();
    return client;
  }

  /** Returns the milliseconds from `dueMs` to the answer. */
  async #put(client: EtcdClient, dueMs: number): Promise<number> {
    await client.call(putPath, this.#request(), decodePutResponse);
    return performance.now() - dueMs;
  }

  #request(): Uint8Array {
    const { count, bytes } = this.#objects;
    const value = this.#noise.subarray(0, bytes[0] + this.#random.below(bytes[1] - bytes[0] + 1));
    return encodePutRequest({ key: keyAt(this.#random.below(count)), value });
  }
}
