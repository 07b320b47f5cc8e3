import { EtcdError } from '../../proto/errors.ts';
import type { Client } from '../telemetry/calls/client.ts';
import type { Job } from './job.ts';
import type { Metered, Resource } from './meter.ts';

export type Waiter = {
  readonly job: Job;
  /** How much this waiter counts against the queue's bound. */
  readonly weight: number;
  /** Called if the job ends or is refused while it waits. The waiter is then never taken. */
  readonly drop: (reason: Error) => void;
};

type Place<T> = { readonly waiter: T; readonly weight: number; readonly sinceMs: number };

/**
 * A node in a tree of three levels: all clients, one client, and one connection of a client. Only a
 * connection's node holds waiters (`places`).
 */
class Flow<T> {
  /** The cost charged so far, on the parent's scale. */
  used = 0;
  /** The value of `used` at which a new child flow starts, so that idle time earns no credit. */
  floor = 0;
  /** The number of waiters in this flow and its children, and their total weight. */
  size = 0;
  weight = 0;
  /** The number of child flows that have waiters. */
  busyCount = 0;
  /**
   * The child flows, in the order of their turns. An idle child is kept for as long as it has used
   * more than the floor.
   */
  readonly below = new Map<string, Flow<T>>();
  readonly places: Place<T>[] = [];

  child(name: string): Flow<T> {
    const flow = this.below.get(name) ?? new Flow<T>();
    this.below.set(name, flow);
    if (flow.size === 0) flow.used = Math.max(flow.used, this.floor);
    return flow;
  }

  /** Returns the first ready waiter of the flow that has used the least. */
  next(isReady: (waiter: T) => boolean): Place<T> | undefined {
    let best = this.places.find(({ waiter }) => isReady(waiter));
    let leastUsed = Number.POSITIVE_INFINITY;
    for (const [name, flow] of this.below) {
      if (flow.size === 0 && flow.used <= this.floor) this.below.delete(name);
      const place = flow.size > 0 && flow.used < leastUsed ? flow.next(isReady) : undefined;
      if (place === undefined) continue;
      best = place;
      leastUsed = flow.used;
      if (leastUsed <= this.floor) break;
    }
    return best;
  }

  /** Returns the newest waiter of the child flow whose waiters weigh the most. */
  greediest(): Place<T> | undefined {
    let most: Flow<T> | undefined;
    for (const flow of this.below.values()) if (flow.weight > (most?.weight ?? 0)) most = flow;
    return most?.greediest() ?? this.places.findLast(({ weight }) => weight > 0);
  }
}

/** Even work that takes no measurable time ends its client's turn. */
const costMsMin = 0.01;

/**
 * Start-time fair queuing on two levels: among clients (the user, or else the host), and among the
 * connections of each client. The client that has been charged least goes next. So a client that
 * asks for little overtakes a client that asks for much, however many requests and connections the
 * latter has.
 */
export class FairQueue<T extends Waiter> {
  readonly #resource: Resource;
  readonly #weightMax: number;
  readonly #parts: Metered;
  readonly #all = new Flow<T>();

  constructor(resource: Resource, weightMax: number, parts: Metered) {
    this.#resource = resource;
    this.#weightMax = weightMax;
    this.#parts = parts;
  }

  get size(): number {
    return this.#all.size;
  }

  /**
   * If the queue exceeds its bound, the newest waiters of the client with the most weight are
   * dropped. Throws if the job has ended.
   */
  add(waiter: T): void {
    const { job } = waiter;
    job.throwIfEnded();
    const weight = job.isRefusable ? waiter.weight : 0;
    const place = { waiter, weight, sinceMs: this.#parts.clock.monotonicMs() };
    this.#count(place, 1).places.push(place);
    job.leave = (reason) => this.#remove(place).drop(reason);
    while (this.#all.weight > this.#weightMax && this.size > 1) {
      const refused = this.#remove(this.#all.greediest() as Place<T>);
      this.#parts.meter.refused(this.#resource, refused.job.client);
      refused.drop(new EtcdError('RequestTooManyRequests'));
    }
  }

  take(isReady: (waiter: T) => boolean = () => true): T | undefined {
    const place = this.size === 0 ? undefined : this.#all.next(isReady);
    if (place === undefined) return undefined;
    let parent = this.#all;
    for (const name of namesOf(place.waiter.job.client)) {
      const flow = parent.child(name);
      parent.floor = Math.max(parent.floor, flow.used);
      parent.below.delete(name);
      parent.below.set(name, flow);
      parent = flow;
    }
    this.charge(place.waiter.job.client, costMsMin);
    return this.#remove(place);
  }

  /** Charges the measured cost of work that `take` has returned. */
  charge(client: Client, ms: number): void {
    let parent = this.#all;
    for (const name of namesOf(client)) {
      const flow = parent.child(name);
      flow.used += ms;
      // Without this, a client that reconnects for each request would always be first.
      parent.floor += ms / (2 * (parent.busyCount + 1));
      parent = flow;
    }
  }

  #remove(place: Place<T>): T {
    const { waiter, sinceMs } = place;
    const { clock, meter } = this.#parts;
    const { places } = this.#count(place, -1);
    if (places.at(-1) === place) places.pop();
    else places.splice(places.indexOf(place), 1);
    waiter.job.leave = undefined;
    meter.waited(this.#resource, waiter.job.client, clock.monotonicMs() - sinceMs);
    return waiter;
  }

  /** Returns the flow of the place's connection. */
  #count({ waiter, weight }: Place<T>, sign: 1 | -1): Flow<T> {
    let flow = this.#all;
    flow.size += sign;
    flow.weight += sign * weight;
    for (const name of namesOf(waiter.job.client)) {
      const parent = flow;
      flow = parent.child(name);
      if (flow.size === 0 || flow.size + sign === 0) parent.busyCount += sign;
      flow.size += sign;
      flow.weight += sign * weight;
      if (flow.size === 0 && flow.used <= parent.floor) parent.below.delete(name);
    }
    return flow;
  }
}

function namesOf({ user, name, address }: Client): readonly string[] {
  return [user || name, address];
}
