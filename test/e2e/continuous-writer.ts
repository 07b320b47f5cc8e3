import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Pod } from '@kubernetes/client-node';
import { Ledger } from '../faults/crash/ledger.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { LedgerWriter } from '../support/ledger-writer.ts';
import { type Cluster, clientEndpointAt, podsOf } from './kubernetes.ts';

/** The most unanswered writes. */
const OUTSTANDING_MAX = 200;
const FIND_EVERY_MS = 400;
const WRITE_TIMEOUT_MS = 2_000;
/** How often clients reload their credentials, as an application would. */
const RENEW_EVERY_MS = 5_000;
const VALUE_BYTES = 100;

type Connect = (pod: V1Pod, timeoutMs: number) => Promise<EtcdClient>;

/**
 * A client outside the cluster that never stops writing: every write has a key of its own, goes to
 * one member, and is in the ledger once acknowledged. It finds the members by their pods, as they
 * come and go; a write to a member that is down simply fails.
 */
export class ContinuousWriter {
  readonly ledger = new Ledger('e2e/');
  /** The interval between writes, which go to the members in turn. */
  everyMs = 40;
  readonly #cluster: Cluster;
  readonly #connect: Connect | undefined;
  readonly #clients = new Map<string, EtcdClient>();
  readonly #writer = new LedgerWriter(this.ledger);
  readonly #loops: Promise<void>[] = [];
  readonly #refusals = new Map<string, number>();
  /** The errors of the writes that `failuresDuring` watches. */
  #watched: Promise<readonly string[]>[] | undefined;
  #isStopping = false;
  #seen = '';
  #renewedMs = 0;
  #next = 0;
  #lastMs = performance.now();
  #longestGapMs = 0;

  /** With `connect`, clients are recreated regularly to match each pod's current security. */
  constructor(cluster: Cluster, connect?: Connect) {
    this.#cluster = cluster;
    this.#connect = connect;
  }

  get isWriting(): boolean {
    return this.#loops.length > 0 && !this.#isStopping;
  }

  async start(): Promise<void> {
    this.#isStopping = false;
    await this.#find();
    this.#lastMs = performance.now();
    this.#loops.push(this.#findLoop());
    if (this.#isStopping) return;
    this.#writer.start({
      nextClient: () => [...this.#clients.values()][this.#next++ % this.#clients.size],
      valueBytes: () => VALUE_BYTES,
      pauseMs: () => this.everyMs,
      outstandingMax: OUTSTANDING_MAX,
      onSent: (write) => this.#watch(write),
    });
  }

  /** The longest time without an acknowledged write since the last call. */
  takeLongestGapMs(): number {
    const gap = Math.max(this.#longestGapMs, performance.now() - this.#lastMs);
    this.#longestGapMs = 0;
    return Math.round(gap);
  }

  /** Why writes were not acknowledged, most frequent first. */
  refusals(): string {
    const counts = [...this.#refusals].sort(([, a], [, b]) => b - a);
    return counts.map(([why, count]) => `${count} × ${why}`).join('; ');
  }

  /** The errors of the writes that were sent while `body` ran. */
  async failuresDuring(body: () => Promise<unknown>): Promise<readonly string[]> {
    const watched: Promise<readonly string[]>[] = [];
    this.#watched = watched;
    await body();
    this.#watched = undefined;
    return watched.length === 0 ? ['no write was sent'] : (await Promise.all(watched)).flat();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all([...this.#loops, this.#writer.stop()]);
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #watch(write: Promise<void>): void {
    const sent = new Date().toISOString();
    this.#watched?.push(
      write.then(
        () => [],
        (error: Error) => [`${sent} ${error.message}`],
      ),
    );
    write
      .then(() => {
        const nowMs = performance.now();
        this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - this.#lastMs);
        this.#lastMs = nowMs;
      })
      .catch((error: Error) => {
        const why = error.message
          .replace(/[0-9.]+:[0-9]+/g, 'ADDRESS')
          .replace(/ after .*/, '')
          .slice(0, 80);
        this.#refusals.set(why, (this.#refusals.get(why) ?? 0) + 1);
      });
  }

  async #findLoop(): Promise<void> {
    while (!this.#isStopping) {
      await sleep(FIND_EVERY_MS);
      await this.#find().catch(() => undefined);
    }
  }

  async #find(): Promise<void> {
    const pods = await podsOf(this.#cluster);
    if (this.#connect !== undefined) return await this.#renew(pods, this.#connect);
    const found = new Set(pods.flatMap(endpointOf));
    for (const [endpoint, client] of this.#clients) {
      if (found.delete(endpoint)) continue;
      client.close();
      this.#clients.delete(endpoint);
    }
    for (const endpoint of found) {
      this.#clients.set(endpoint, new EtcdClient(endpoint, WRITE_TIMEOUT_MS));
    }
  }

  async #renew(pods: readonly V1Pod[], connect: Connect): Promise<void> {
    const reachable = pods.filter((pod) => endpointOf(pod).length > 0);
    const seen = reachable.map(({ metadata }) => metadata?.uid).join();
    const nowMs = performance.now();
    if (seen === this.#seen && nowMs - this.#renewedMs < RENEW_EVERY_MS) return;
    this.#seen = seen;
    this.#renewedMs = nowMs;
    const made = await Promise.all(
      reachable.map(
        async (pod) => [endpointOf(pod)[0] ?? '', await connect(pod, WRITE_TIMEOUT_MS)] as const,
      ),
    );
    const before = [...this.#clients.values()];
    this.#clients.clear();
    for (const [endpoint, client] of made) this.#clients.set(endpoint, client);
    // By then their writes have been answered or have timed out.
    void sleep(2 * WRITE_TIMEOUT_MS).then(() => {
      for (const client of before) client.close();
    });
  }
}

export function endpointOf(pod: V1Pod): readonly string[] {
  const address = pod.status?.podIP;
  return address === undefined || address === '' ? [] : [clientEndpointAt(address)];
}
