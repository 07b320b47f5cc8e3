import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { hasStatus } from '../kubernetes-client/kubernetes-client.ts';
import {
  microTime,
  type ObjectName,
  type Resource,
  resources,
} from '../kubernetes-client/resources.ts';

/** coordination.k8s.io/v1, as plain JSON. */
export type Lease = KubernetesObject & {
  readonly spec?: {
    readonly holderIdentity?: string;
    readonly leaseDurationSeconds?: number;
    readonly acquireTime?: string;
    readonly renewTime?: string;
    readonly leaseTransitions?: number;
  };
};

export interface LeaseClient {
  get(resource: Resource, name: ObjectName, signal?: AbortSignal): Promise<Lease | undefined>;
  create(resource: Resource, lease: Lease, signal?: AbortSignal): Promise<Lease>;
  replace(resource: Resource, lease: Lease, signal?: AbortSignal): Promise<Lease>;
}

export type LeaderElectionOptions = {
  readonly lease: ObjectName;
  /** Unique to each process, even across restarts of one pod. */
  readonly identity: string;
  /** Others take over after this long without a renewal. */
  readonly leaseMs: number;
  /** The holder gives up when it could not renew for this long; less than `leaseMs`. */
  readonly renewDeadlineMs: number;
  readonly retryMs: number;
  /**
   * Whether this pod asks the holder to hand the lease over. It is called while this pod is
   * passive, which means without the lease.
   */
  readonly asksForLease?: (() => boolean) | undefined;
};

export const leaderElectionTimes = Object.freeze({
  leaseMs: 15_000,
  renewDeadlineMs: 10_000,
  retryMs: 2_000,
});

export type LeaseEnd = 'lost' | 'aborted' | 'yielded';

/**
 * An annotation on the Lease, which names the passive pod that asks for it. Each renewal clears it.
 */
const successorNote = 'etcd-ts.dev/successor';
/**
 * A pod that got the lease by asking keeps it at least this long, so that two pods cannot keep
 * passing it back and forth.
 */
const TENURE_MS_MIN = 600_000;

/** The timeout for a release at shutdown; an unreleased lease simply expires. */
const RELEASE_MS_MAX = 3_000;

/**
 * One acting operator among several pods, by a Lease object.
 *
 * passive --acquired--> leading --not renewed in time, or taken--> lost (for ever: end the process)
 *
 * Clocks of different machines are never compared: a lease counts as abandoned when this process
 * has seen it unchanged for `leaseMs` of its own time. The holder measures its deadline from
 * before the renewal was sent, so it always stops acting before another may begin.
 */
export class LeaderElection {
  readonly #options: LeaderElectionOptions;
  readonly #client: LeaseClient;
  readonly #clock: Clock;
  readonly #log: Log;
  #renewedMs = 0;
  #keptUntilMs = -Infinity;
  #successor = '';
  #isLeading = false;
  #seen: { readonly holder: string; readonly text: string; readonly atMs: number } | undefined;

  constructor(options: LeaderElectionOptions, client: LeaseClient, clock: Clock, log: Log) {
    this.#options = options;
    this.#client = client;
    this.#clock = clock;
    this.#log = log;
  }

  /** Whether this pod may act now. It reads the clock, so late timers cannot extend a lease. */
  get isLeading(): boolean {
    return this.#isLeading && this.#sinceRenewalMs() < this.#options.renewDeadlineMs;
  }

  /** Reads the lease without taking it, so that an abandoned lease starts to expire now. */
  async observe(signal: AbortSignal): Promise<void> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(this.#options.retryMs)]);
    try {
      const lease = await this.#client.get(resources.lease, this.#options.lease, limit);
      if (lease !== undefined) this.#mayTake(lease);
    } catch {
      // acquire() reads the lease again and reports the error.
    }
  }

  /** Resolves when the lease is ours; rejects with the signal's reason. */
  async acquire(signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      if (await this.#attempt(signal)) {
        this.#isLeading = true;
        const { identity } = this.#options;
        this.#log.info('has the lease', { identity, lease: this.#leaseName });
        return;
      }
      await this.#clock.after(this.#options.retryMs, signal);
    }
  }

  /** Renews until the lease is lost or asked for, or the signal is aborted. */
  async hold(signal: AbortSignal): Promise<LeaseEnd> {
    const { retryMs, renewDeadlineMs } = this.#options;
    let waitMs = retryMs;
    while (!signal.aborted) {
      try {
        await this.#clock.after(waitMs, signal);
      } catch {
        break;
      }
      const leftMs = renewDeadlineMs - this.#sinceRenewalMs();
      const renewed = await this.#attempt(signal, leftMs);
      waitMs = renewed ? retryMs : retryMs / 4;
      if (renewed && this.#successor !== '') {
        this.#log.warn('yielding the lease to an operator pod that reaches the members', {
          successor: this.#successor,
        });
        return 'yielded';
      }
      if (renewed) continue;
      if (signal.aborted) break;
      if (this.isLeading) continue;
      this.#isLeading = false;
      this.#log.error('lost the lease', { lease: this.#leaseName });
      return 'lost';
    }
    return 'aborted';
  }

  /** Lets another pod take over at once instead of after the lease's duration. */
  async release(): Promise<void> {
    if (!this.isLeading) return;
    this.#isLeading = false;
    try {
      const signal = AbortSignal.timeout(RELEASE_MS_MAX);
      const lease = await this.#client.get(resources.lease, this.#options.lease, signal);
      if (lease?.spec?.holderIdentity !== this.#options.identity) return;
      const spec = { ...lease.spec, holderIdentity: this.#successor, leaseDurationSeconds: 1 };
      await this.#client.replace(resources.lease, { ...lease, spec }, signal);
    } catch (error) {
      this.#log.warn('could not release the lease; it will expire', { error });
    }
  }

  /**
   * Reads the lease and takes or renews it if allowed. An error or a timeout is a failed attempt;
   * the timeout leaves time to retry on a new connection.
   */
  async #attempt(ended: AbortSignal, leftMs = Infinity): Promise<boolean> {
    const beganMs = this.#clock.monotonicMs();
    const limitMs = Math.min(leftMs, this.#options.renewDeadlineMs / 2);
    const limit = AbortSignal.timeout(Math.max(1, Math.floor(limitMs)));
    const signal = AbortSignal.any([ended, limit]);
    try {
      const lease = await this.#client.get(resources.lease, this.#options.lease, signal);
      if (lease === undefined) {
        await this.#client.create(resources.lease, this.#leaseOf(undefined), signal);
      } else {
        if (!this.#mayTake(lease)) return await this.#ask(lease, signal);
        this.#noteRequest(lease);
        // The resourceVersion makes this a compare-and-swap: if two pods try, one is refused.
        await this.#client.replace(resources.lease, this.#leaseOf(lease), signal);
      }
      this.#renewedMs = beganMs;
      return true;
    } catch (error) {
      const isRace = hasStatus(error, 409);
      if (!isRace && !ended.aborted) this.#log.warn('lease could not be renewed', { error });
      return false;
    }
  }

  async #ask(lease: Lease, signal: AbortSignal): Promise<false> {
    const { asksForLease, identity } = this.#options;
    const { annotations } = lease.metadata ?? {};
    if (annotations?.[successorNote] || !asksForLease?.()) return false;
    const metadata = {
      ...lease.metadata,
      annotations: { ...annotations, [successorNote]: identity },
    };
    await this.#client.replace(resources.lease, { ...lease, metadata }, signal);
    this.#keptUntilMs = this.#clock.monotonicMs() + TENURE_MS_MIN;
    return false;
  }

  #noteRequest({ metadata }: Lease): void {
    const mayYield = this.#isLeading && this.#clock.monotonicMs() >= this.#keptUntilMs;
    this.#successor = (mayYield && metadata?.annotations?.[successorNote]) || '';
  }

  #mayTake({ spec }: Lease): boolean {
    const holder = spec?.holderIdentity ?? '';
    if (holder === this.#options.identity) return true;
    // Another pod has taken our lease, so there is nothing left to renew.
    if (this.#isLeading) {
      this.#isLeading = false;
      return false;
    }
    if (holder === '') return true;
    const text = `${holder} ${spec?.renewTime ?? ''} ${spec?.leaseTransitions ?? 0}`;
    const nowMs = this.#clock.monotonicMs();
    if (this.#seen?.text !== text) {
      // Log once per holder, not once per renewal.
      if (this.#seen?.holder !== holder) {
        this.#log.info('another operator has the lease', { holder, lease: this.#leaseName });
      }
      this.#seen = { holder, text, atMs: nowMs };
    }
    const durationMs = (spec?.leaseDurationSeconds ?? 0) * 1_000;
    return nowMs - this.#seen.atMs > Math.max(durationMs, this.#options.leaseMs);
  }

  #leaseOf(before: Lease | undefined): Lease {
    const { identity, lease, leaseMs } = this.#options;
    const isOurs = before?.spec?.holderIdentity === identity;
    const { [successorNote]: _, ...annotations } = before?.metadata?.annotations ?? {};
    const now = microTime(this.#clock.wallMs());
    const { apiVersion, kind } = resources.lease;
    return {
      apiVersion,
      kind,
      metadata: before?.metadata
        ? { ...before.metadata, annotations }
        : { namespace: lease.namespace, name: lease.name },
      spec: {
        ...before?.spec,
        holderIdentity: identity,
        leaseDurationSeconds: Math.round(leaseMs / 1_000),
        acquireTime: isOurs ? (before.spec?.acquireTime ?? now) : now,
        renewTime: now,
        leaseTransitions: (before?.spec?.leaseTransitions ?? -1) + (isOurs ? 0 : 1),
      },
    };
  }

  get #leaseName(): string {
    const { namespace, name } = this.#options.lease;
    return `${namespace}/${name}`;
  }

  #sinceRenewalMs(): number {
    return this.#clock.monotonicMs() - this.#renewedMs;
  }
}
