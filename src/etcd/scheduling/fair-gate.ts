import { hostOf } from '../telemetry/calls/client.ts';
import type { Waiter } from './fair-queue.ts';
import { FairQueue } from './fair-queue.ts';
import type { Job } from './job.ts';
import type { Metered, Resource } from './meter.ts';

export type GateBounds = {
  /**
   * New work is admitted while the running work weighs less than this. The caller gives each piece
   * of work its weight.
   */
  readonly insideMax: number;
  readonly waitingMax: number;
  /**
   * If set, a host that has no running work is admitted even when the gate is full. Use it where
   * running work may wait for a slow reader, and so keep the gate full.
   */
  readonly admitsFirstOfHost?: boolean;
};

/** Must be called once, when the work has ended. */
export type Release = () => void;

/** Admits a bounded weight of work that runs off the event loop; the rest queues fairly. */
export class FairGate {
  readonly #resource: Resource;
  readonly #insideMax: number;
  readonly #parts: Metered;
  readonly #queue: FairQueue<Waiter & { readonly enter: () => void }>;
  #inside = 0;
  /** The hosts of the running work. Tracked only with `admitsFirstOfHost`. */
  readonly #hosts: string[] | undefined;

  constructor(resource: Resource, bounds: GateBounds, parts: Metered) {
    const { insideMax, waitingMax, admitsFirstOfHost } = bounds;
    this.#hosts = admitsFirstOfHost === true ? [] : undefined;
    this.#resource = resource;
    this.#insideMax = insideMax;
    this.#parts = parts;
    this.#queue = new FairQueue(resource, waitingMax, parts);
  }

  /**
   * Returns a promise only if the job has to wait. The promise rejects if the job ends or is
   * refused meanwhile.
   */
  enter(job: Job, weight: number, waitingWeight = weight): Release | Promise<Release> {
    job.throwIfEnded();
    if (this.#mayEnter(job)) return this.#admit(job, weight);
    return new Promise((resolve, drop) => {
      const enter = (): void => resolve(this.#admit(job, weight));
      this.#queue.add({ job, weight: waitingWeight, enter, drop });
    });
  }

  #mayEnter({ client }: Job): boolean {
    return this.#inside < this.#insideMax || this.#hosts?.includes(hostOf(client)) === false;
  }

  #admit({ client }: Job, weight: number): Release {
    const { clock, meter } = this.#parts;
    const startMs = clock.monotonicMs();
    this.#inside += weight;
    this.#hosts?.push(hostOf(client));
    return () => {
      const ms = (clock.monotonicMs() - startMs) * Math.min(1, weight / this.#insideMax);
      this.#inside -= weight;
      this.#hosts?.splice(this.#hosts.indexOf(hostOf(client)), 1);
      meter.used(this.#resource, client, ms);
      if (this.#queue.size > 0) this.#queue.charge(client, ms);
      while (this.#inside < this.#insideMax && this.#queue.size > 0) this.#queue.take()?.enter();
      if (this.#hosts !== undefined) this.#queue.take(({ job }) => this.#mayEnter(job))?.enter();
    };
  }
}
