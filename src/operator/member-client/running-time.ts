import type { Clock } from '../../base/clock.ts';

/** How often the time is read while it matters. */
export const TICK_MS = 100;
/** A longer gap between two readings means that the process was stopped, starved or busy. */
const GAP_MS_MAX = 150;

/**
 * A clock that advances only while this process runs, so that a stall of the operator is not
 * mistaken for a member's silence.
 */
export class RunningTime {
  readonly #clock: Clock;
  #lookedMs: number;
  #passedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lookedMs = clock.monotonicMs();
  }

  read(): number {
    const nowMs = this.#clock.monotonicMs();
    this.#passedMs += Math.min(nowMs - this.#lookedMs, GAP_MS_MAX);
    this.#lookedMs = nowMs;
    return this.#passedMs;
  }
}

/** Resolves to the work's result, and to how long this process was stalled during the work. */
export async function withStalls<T>(clock: Clock, work: () => Promise<T>) {
  const [running, startedMs] = [new RunningTime(clock), clock.monotonicMs()];
  const result = await work().finally(clock.every(TICK_MS, () => running.read()));
  return { result, stalledMs: clock.monotonicMs() - startedMs - running.read() };
}
