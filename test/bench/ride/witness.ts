import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import type { Method } from '../../../src/client/channel.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { keys, nameOf } from './applications.ts';
import type { RideCluster } from './cluster.ts';

const beatApartMs = 20;
const pollApartMs = 100;

/** What a trial itself writes and reads, through the member that always runs. */
export class Witness {
  readonly #client: EtcdClient;
  /** The keys that the standbys wait behind. */
  readonly #holders: readonly string[];

  constructor(cluster: RideCluster) {
    this.#client = cluster.node('witness').client;
    this.#holders = cluster.nodes.map(({ role }) => `${keys.queues}${nameOf('standby', role)}/0`);
  }

  /** Changes the busy key. No beat waits for the one before, so a lost one causes no silence. */
  beat(): Disposable {
    return setInterval(() => void this.#client.put(keys.busy, '').catch(() => {}), beatApartMs);
  }

  async takeStandbysLocks(): Promise<void> {
    await Promise.all(this.#holders.map((key) => this.#client.put(key, '')));
  }

  /** Compacts past every quiet watch. The busy ones have `marginMs` to get beyond that revision. */
  async compact(marginMs: number): Promise<void> {
    const { header } = await this.#client.put(keys.busy, '');
    await sleep(marginMs);
    await this.#call(methods.KV.Compact, { revision: header?.revision ?? 0 });
  }

  /** Gives every quiet watch an event and every standby its lock. They report it if this fails. */
  endQuiet(): void {
    const releases = this.#holders.map((key) =>
      this.#call(methods.KV.DeleteRange, { key: utf8Bytes(key) }),
    );
    void Promise.allSettled([this.#client.put(keys.quiet, ''), ...releases]);
  }

  /** The applications' keys. The read is serializable, because the cluster may have no quorum. */
  async lockKeys(prefix = keys.locks): Promise<readonly string[]> {
    const range = { key: utf8Bytes(prefix), rangeEnd: utf8Bytes(prefix.replace(/\/$/, '0')) };
    const { kvs } = await this.#client.range({ ...range, serializable: true });
    return kvs.map(({ key }) => utf8Text(key));
  }

  /** The time at which the application's keys were gone; Infinity if they outlast the signal. */
  async leaseEndMs(name: string, signal: AbortSignal): Promise<number> {
    for (; !signal.aborted; await sleep(pollApartMs)) {
      const left = await this.lockKeys(`${keys.locks}${name}/`).catch(() => undefined);
      if (left?.length === 0) return Date.now();
    }
    return Infinity;
  }

  #call<Q, R>(method: Method<Q, R>, request: NoInfer<Q>): Promise<R> {
    return this.#client.call(method.path, method.encodeRequest(request), method.decodeResponse);
  }
}
