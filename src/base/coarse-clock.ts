import type { Clock } from './clock.ts';

/** The number of calls that one clock reading may serve. */
const asksPerReading = 64;

const now = Promise.resolve();

/** Uses a microtask: an immediate would add noticeable cost to a single small request. */
function afterThisCallback(work: () => void): void {
  void now.then(work);
}

/**
 * A cheap monotonic clock: one reading serves up to 64 calls within one event-loop callback.
 * Reading the real clock is a significant share of a small request's cost. The result can be as old
 * as the work done since the reading, so long-running work should use the exact time.
 */
export class CoarseClock {
  readonly #clock: Clock;
  readonly #afterThis: (work: () => void) => void;
  readonly #forget = (): void => {
    this.#asksLeft = 0;
    this.#isWatched = false;
  };
  #nowMs = 0;
  #asksLeft = 0;
  #isWatched = false;

  constructor(clock: Clock, afterThis: (work: () => void) => void = afterThisCallback) {
    this.#clock = clock;
    this.#afterThis = afterThis;
  }

  nowMs(): number {
    if (this.#asksLeft === 0) return this.exactMs();
    this.#asksLeft -= 1;
    return this.#nowMs;
  }

  exactMs(): number {
    this.#nowMs = this.#clock.monotonicMs();
    this.#asksLeft = asksPerReading;
    if (!this.#isWatched) {
      this.#isWatched = true;
      this.#afterThis(this.#forget);
    }
    return this.#nowMs;
  }
}
