import { limits } from '../config/limits.ts';
import { LeaseCensus, lotOf } from '../mvcc/lease-census.ts';
import type { Census } from '../mvcc/range-census.ts';

type LeaseRoomOptions = {
  /** The weight of the keys that one lease may have. */
  readonly weightMax: number;
  readonly weigh: (key: Uint8Array) => number;
  /** Runs a census to its end, or until it exceeds the weight. */
  readonly count: (census: Census, weightMax: number) => Promise<Census>;
};

/** A lease with requests that wait for its count or are on their way into the store. */
type Busy = {
  requests: number;
  /** Estimated weights of all requests that were let in, and of those that have ended since. */
  admitted: number;
  ended: number;
  /** Resolves with the stored weight, less `ended` at the start: that part is certainly counted. */
  counting: Promise<number> | undefined;
};

/** The most leases that are remembered as full. A forgotten one is found by the next sample. */
const FULL_LEASES_MAX = 1_000;

/**
 * Decides whether a lease has room for more keys, without keeping a figure for every lease. A
 * sample of the new keys has its lease counted, and each of them stands for the unsampled keys that
 * are under way with it. A burst can therefore leave a lease about a quarter above or below
 * its limit.
 */
export class LeaseRoom {
  readonly #options: LeaseRoomOptions;
  /** The mean weight between two sampled keys. */
  readonly #gap: number;
  readonly #full = new Set<bigint>();
  readonly #busy = new Map<bigint, Busy>();

  constructor(options: LeaseRoomOptions) {
    this.#options = options;
    this.#gap = options.weightMax / limits.deletionMemory.lease.samples;
  }

  isFull(lease: bigint): boolean {
    return this.#full.has(lease);
  }

  /** Whether a new key has to pass `take`. */
  mustAsk(lease: bigint, key: Uint8Array): boolean {
    if (this.#sampleWeight(key) > 0 || this.#full.has(lease)) return true;
    return this.#busy.get(lease)?.counting !== undefined;
  }

  /** Resolves with undefined if there is no room, or with a function to call after the request. */
  async take(lease: bigint, keys: readonly Uint8Array[]): Promise<(() => void) | undefined> {
    const busy = this.#busy.get(lease) ?? {
      requests: 0,
      admitted: 0,
      ended: 0,
      counting: undefined,
    };
    this.#busy.set(lease, busy);
    busy.requests += 1;
    const leave = (weight = 0): void => {
      busy.ended += weight;
      busy.requests -= 1;
      if (busy.requests === 0) this.#busy.delete(lease);
    };
    busy.counting ??= this.#count(lease, busy);
    const stored = await busy.counting.catch((error: unknown) => {
      leave();
      throw error;
    });
    if (stored + busy.admitted > this.#options.weightMax) {
      if (this.#full.size >= FULL_LEASES_MAX) this.#full.clear();
      this.#full.add(lease);
      leave();
      return undefined;
    }
    this.#full.delete(lease);
    const weight = keys.reduce((sum, key) => sum + this.#sampleWeight(key), 0);
    busy.admitted += weight;
    return () => leave(weight);
  }

  async #count(lease: bigint, busy: Busy): Promise<number> {
    const { count, weigh, weightMax } = this.#options;
    const { ended } = busy;
    try {
      return (await count(new LeaseCensus(lease, weigh), weightMax)).weight - ended;
    } finally {
      busy.counting = undefined;
    }
  }

  /** The weight that a sampled key stands for; 0 for any other key. */
  #sampleWeight(key: Uint8Array): number {
    const weight = this.#options.weigh(key);
    return lotOf(key) * this.#gap < weight ? Math.max(weight, this.#gap) : 0;
  }
}
