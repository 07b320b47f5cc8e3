import { getHeapStatistics } from 'node:v8';
import type { KubernetesObject } from '@kubernetes/client-node';
import { apiVersion, clusterKind } from '../api/etcd-cluster.ts';
import { oncePer } from '../resources/memoize.ts';
import { heapBytes } from './heap-bytes.ts';

/**
 * A holder of cached objects: a cache, or a list call in progress. On eviction it must drop all
 * objects of the namespace.
 */
export type EvictableCache = { readonly evict: (namespace: string) => void };

type Account = { bytes: number; readonly held: Map<EvictableCache, number> };

/**
 * The memory that a cached object causes besides its own: its entries in the indexes and the work
 * queue and, for an EtcdCluster, the state of its reconciler.
 */
const OVERHEAD_BYTES = { object: 1_024, cluster: 32 * 1_024 };

/** Estimates what the operator holds because of a cached object. */
export const cachedBytes = oncePer((object: KubernetesObject): number => {
  // Objects of the operator's own kinds are also kept in validated form.
  const copies = object.apiVersion === apiVersion ? 2 : 1;
  const overhead = object.kind === clusterKind ? OVERHEAD_BYTES.cluster : OVERHEAD_BYTES.object;
  return copies * heapBytes(object) + overhead;
});

/**
 * Divides a part of the heap among the namespaces' cached objects. No namespace may hold more than
 * remains free, so a single namespace gets at most half. If that is exceeded, the largest namespace
 * loses its largest kind of object from the cache, even if another namespace has grown.
 */
export class CacheBudget {
  readonly #bytesMax: number;
  readonly #accounts = new Map<string, Account>();
  #bytes = 0;

  constructor(bytesMax = getHeapStatistics().heap_size_limit / 2) {
    this.#bytesMax = bytesMax;
  }

  /** Negative `bytes` free memory. Nodes have no namespace, and are not counted. */
  charge(holder: EvictableCache, namespace: string, bytes: number): void {
    if (namespace === '') return;
    const account: Account = this.#accounts.get(namespace) ?? { bytes: 0, held: new Map() };
    const held = (account.held.get(holder) ?? 0) + bytes;
    account.bytes += bytes;
    this.#bytes += bytes;
    if (held > 0) account.held.set(holder, held);
    else account.held.delete(holder);
    if (account.held.size > 0) this.#accounts.set(namespace, account);
    else this.#accounts.delete(namespace);
  }

  release(holder: EvictableCache, namespace: string): void {
    this.charge(holder, namespace, -(this.#accounts.get(namespace)?.held.get(holder) ?? 0));
  }

  /** Evicts until everything fits. A holder calls this after its own change is complete. */
  enforce(): void {
    while (2 * this.#bytes > this.#bytesMax) {
      const [namespace, account] = largest(this.#accounts, ({ bytes }) => bytes);
      if (account.bytes <= this.#bytesMax - this.#bytes) return;
      const [holder] = largest(account.held, (bytes) => bytes);
      this.release(holder, namespace);
      holder.evict(namespace);
    }
  }
}

function largest<K, V>(map: ReadonlyMap<K, V>, sizeOf: (value: V) => number): readonly [K, V] {
  return [...map].reduce((best, next) => (sizeOf(next[1]) > sizeOf(best[1]) ? next : best));
}
