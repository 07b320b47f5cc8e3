import type { Clock } from '../../../base/clock.ts';
import type { History } from '../../../base/page/member-page-data.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { limits } from '../../config/limits.ts';

/** Running totals since startup, except for the size. */
export type Counts = {
  readonly writes: number;
  readonly reads: number;
  readonly events: number;
  readonly databaseBytes: number;
};

const { stepMs, stepsMax } = limits.page;

/**
 * The last few minutes of a member's figures, sampled every five seconds for its page. Sampling
 * runs even when the page is closed, because people open it after something has happened.
 */
export class RecentHistory {
  readonly #clock: Clock;
  readonly #read: () => Counts;
  readonly #writes: number[] = [];
  readonly #reads: number[] = [];
  readonly #events: number[] = [];
  readonly #databaseBytes: number[] = [];
  #stop = (): void => {};
  #last: Counts = { writes: 0, reads: 0, events: 0, databaseBytes: 0 };
  #lastMs = 0;

  constructor(clock: Clock, read: () => Counts) {
    this.#clock = clock;
    this.#read = read;
  }

  open(): void {
    this.#last = this.#read();
    this.#lastMs = this.#clock.monotonicMs();
    this.#stop = everyShared(this.#clock, stepMs, () => this.#step());
  }

  shown(): History {
    return {
      stepMs,
      writesPerSecond: this.#writes,
      readsPerSecond: this.#reads,
      eventsPerSecond: this.#events,
      databaseBytes: this.#databaseBytes,
    };
  }

  close(): void {
    this.#stop();
  }

  #step(): void {
    const nowMs = this.#clock.monotonicMs();
    const seconds = (nowMs - this.#lastMs) / 1_000;
    // A late tick is followed by an early one, too short to give meaningful rates.
    if (seconds * 1_000 < stepMs / 2) return;
    const now = this.#read();
    const rate = (total: number, before: number): number =>
      // Round to keep the response short. Installing a snapshot may reset the counters.
      Math.max(0, Math.round(((total - before) / seconds) * 10) / 10);
    keep(this.#writes, rate(now.writes, this.#last.writes));
    keep(this.#reads, rate(now.reads, this.#last.reads));
    keep(this.#events, rate(now.events, this.#last.events));
    keep(this.#databaseBytes, now.databaseBytes);
    this.#last = now;
    this.#lastMs = nowMs;
  }
}

function keep(values: number[], value: number): void {
  values.push(value);
  if (values.length > stepsMax) values.shift();
}
