import { unrefusableJob } from '../../scheduling/job.ts';
import type { Scheduler } from '../../scheduling/scheduler.ts';
import type { Watcher } from './watcher.ts';

type FanOutsParts = {
  readonly scheduler: Scheduler;
  /**
   * The number of watchers that are handed to catch-up in one turn of the event loop (one slice).
   */
  readonly sliceSize: number;
  /**
   * True while a large entry is applied over several turns. Catch-up, which sends missed events
   * from the store, could then do nothing but hand the watchers back.
   */
  readonly isPaused: () => boolean;
  /** Takes a watcher that has got every event before `revision`. */
  readonly behind: (watcher: Watcher, revision: number) => void;
};

type FanOut = {
  readonly watchers: Set<Watcher>;
  /** The iterator is kept, because a new one would first step over all the deleted watchers. */
  readonly rest: Iterator<Watcher, undefined>;
  readonly revision: number;
};

/**
 * A large fan-out is the set of watchers of one key or range, if there are too many to visit in one
 * turn. A change detaches the whole set from the synced watchers, and the set then moves to
 * catch-up in slices. Until a watcher has moved, its state is still `synced`, so callers must also
 * check `has`.
 */
export class LargeFanOuts {
  readonly #parts: FanOutsParts;
  readonly #job = unrefusableJob('the catch-up of watchers');
  /**
   * Oldest first. There are few of them, because each began with more watchers than two slices
   * take.
   */
  readonly #fanOuts: FanOut[] = [];
  #isScheduled = false;

  constructor(parts: FanOutsParts) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#fanOuts.reduce((sum, { watchers }) => sum + watchers.size, 0);
  }

  /** The oldest revision that a large fan-out has missed. */
  get revision(): number {
    return this.#fanOuts[0]?.revision ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Takes over the set and returns true if it is a large fan-out. `revision` is the first that it
   * missed.
   */
  claim(watchers: Set<Watcher>, revision: number): boolean {
    if (watchers.size <= 2 * this.#parts.sliceSize) return false;
    this.#fanOuts.push({ watchers, rest: watchers.values(), revision });
    this.wake();
    return true;
  }

  has(watcher: Watcher): boolean {
    return this.#fanOuts.some(({ watchers }) => watchers.has(watcher));
  }

  /** Returns false if the watcher is in no large fan-out. */
  remove(watcher: Watcher): boolean {
    return this.#fanOuts.some(({ watchers }) => watchers.delete(watcher));
  }

  wake(): void {
    if (this.#isScheduled || this.#fanOuts.length === 0) return;
    this.#isScheduled = true;
    this.#parts.scheduler.later(this.#job, () => {
      this.#isScheduled = false;
      if (this.#parts.isPaused()) return;
      this.passOn(this.#parts.sliceSize);
      this.wake();
    });
  }

  passOn(countMax: number): void {
    for (let count = 0; count < countMax && this.#fanOuts.length > 0; count += 1) {
      const { watchers, rest, revision } = this.#fanOuts[0] as FanOut;
      const { value: watcher } = rest.next();
      if (watcher === undefined) {
        this.#fanOuts.shift();
      } else {
        watchers.delete(watcher);
        this.#parts.behind(watcher, revision);
      }
    }
  }
}
