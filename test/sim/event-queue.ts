/** Simulated time: one queue of events under one seed, and the processes that run on it. */
import type { Clock } from '../../src/base/clock.ts';
import type { Turns } from '../../src/base/end-of-turn.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';

type Event = { readonly atMs: number; readonly order: number; run: (() => void) | undefined };
type Line = readonly [atMs: number, who: string, what: string, fields: object | undefined];

/** Node runs all promises between two immediates, and a batch of them costs one turn of its loop. */
const eventsPerTurn = 200;
/** 2027-01-01. */
const wallStartMs = 1_798_761_600_000;

export class World implements Random {
  nowMs = 0;
  /** The first broken promise. It ends the run. */
  violation: string | undefined;
  readonly story: Line[] = [];
  /** How often each rare thing happened, which shows what the runs reach. */
  readonly reached = new Map<string, number>();
  readonly below: Random['below'];
  readonly #heap: Event[] = [];
  #order = 0;

  constructor(seed: number) {
    const random = seededRandom(seed);
    this.below = (limit) => random.below(limit);
  }

  between(least: number, most: number): number {
    return least + ((most - least) * this.below(2 ** 20)) / 2 ** 20;
  }

  chance(share: number): boolean {
    return this.below(2 ** 20) < share * 2 ** 20;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  tell(who: string, what: string, fields?: object): void {
    this.story.push([this.nowMs, who, what, fields]);
  }

  count(what: string): void {
    this.reached.set(what, (this.reached.get(what) ?? 0) + 1);
  }

  violate(what: string): void {
    if (this.violation !== undefined) return;
    this.violation = what;
    this.tell('VIOLATION', what);
  }

  /** Events of the same time run in the order of their calls. Returns a function to cancel. */
  at(atMs: number, run: () => void): () => void {
    const heap = this.#heap;
    const event: Event = { atMs, order: this.#order++, run };
    let at = heap.length;
    for (let up = (at - 1) >> 1; at > 0 && isBefore(event, heap[up] as Event); up = (at - 1) >> 1) {
      heap[at] = heap[up] as Event;
      at = up;
    }
    heap[at] = event;
    return () => {
      event.run = undefined;
    };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.at(this.nowMs + ms, resolve));
  }

  /** Runs events until the script ends or a promise is broken. A throw anywhere is a violation. */
  async run(script: () => Promise<void>): Promise<void> {
    let isDone = false;
    const crash = (error: unknown): void =>
      this.violate(`uncaught: ${error instanceof Error ? error.stack : String(error)}`);
    const isOver = (): boolean => isDone || this.violation !== undefined;
    const step = (): void => {
      if (isOver()) return;
      const event = this.#next();
      if (event === undefined) return this.violate('nothing is left to happen');
      this.nowMs = event.atMs;
      event.run?.();
    };
    process.on('uncaughtException', crash);
    script().then(() => {
      isDone = true;
    }, crash);
    while (!isOver()) {
      for (let i = 0; i < eventsPerTurn; i += 1) setImmediate(step);
      await new Promise((resolve) => setImmediate(resolve));
    }
    process.off('uncaughtException', crash);
  }

  #next(): Event | undefined {
    const heap = this.#heap;
    while (heap.length > 0) {
      const first = heap[0] as Event;
      const last = heap.pop() as Event;
      let at = 0;
      for (let down = 1; down < heap.length; down = 2 * at + 1) {
        const right = heap[down + 1];
        if (right !== undefined && isBefore(right, heap[down] as Event)) down += 1;
        if (isBefore(last, heap[down] as Event)) break;
        heap[at] = heap[down] as Event;
        at = down;
      }
      if (heap.length > 0) heap[at] = last;
      if (first.run !== undefined) return first;
    }
    return undefined;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

/**
 * One life of a program. All that it waits for goes through `later`, so a dead one never runs again
 * and a paused one runs everything late.
 */
export class Process {
  isDead = false;
  pausedUntilMs = 0;
  /** The time of one turn of the event loop. */
  turnMs = 0.05;
  readonly clock: Clock;
  readonly turns: Turns;
  readonly #world: World;

  constructor(world: World, wallSkewMs: number) {
    this.#world = world;
    this.turns = {
      atEndOfTurn: (work) => void this.later(this.turnMs, work),
      yieldToLoop: () => this.sleep(this.turnMs),
    };
    this.clock = {
      wallMs: () => Math.floor(wallStartMs + wallSkewMs + world.nowMs),
      monotonicMs: () => world.nowMs,
      after: (ms, signal) => this.sleep(Math.max(ms, 1), signal),
      timeout: (ms) => {
        const expiry = new AbortController();
        this.later(ms, () => expiry.abort(new DOMException('the time is up', 'TimeoutError')));
        return expiry.signal;
      },
      every: (ms, run) => {
        const tick = (): void => {
          cancel = this.later(ms, tick);
          run();
        };
        let cancel = this.later(ms, tick);
        return () => cancel();
      },
    };
  }

  later(ms: number, run: () => void): () => void {
    const world = this.#world;
    const due = (): void => {
      if (this.isDead) return;
      if (world.nowMs < this.pausedUntilMs) cancel = world.at(this.pausedUntilMs, due);
      else run();
    };
    let cancel = world.at(world.nowMs + ms, due);
    return () => cancel();
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) return reject(signal.reason as Error);
      const abort = (): void => {
        cancel();
        reject(signal?.reason as Error);
      };
      const cancel = this.later(ms, () => {
        signal?.removeEventListener('abort', abort);
        resolve();
      });
      signal?.addEventListener('abort', abort, { once: true });
    });
  }
}
