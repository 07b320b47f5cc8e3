import type { Clock } from './clock.ts';

type PaceParts = {
  readonly clock: Clock;
  /** Gives sockets and timers one turn. */
  readonly yieldToLoop: () => Promise<void>;
  /** A counter of client writes. */
  readonly writes: () => number;
  /** Milliseconds of rest per millisecond of work while clients are writing. */
  readonly restPerWork: number;
  readonly restMsMax: number;
};

/** Clients count as active for this long after a write. */
const writingMs = 100;
/** The resolution of a timer. */
const restMsMin = 1;

/**
 * Throttles background work. After each step it rests in proportion to the step's duration,
 * including disk waits, since those delay the write-ahead log too. When no client is writing, it
 * only yields to the event loop.
 */
export class Pace {
  readonly #parts: PaceParts;
  #stepMs: number;
  #writes: number;
  #wroteMs = Number.NEGATIVE_INFINITY;
  #restedMs = 0;

  constructor(parts: PaceParts) {
    this.#parts = parts;
    this.#writes = parts.writes();
    this.#stepMs = parts.clock.monotonicMs();
  }

  /** Starts a step now, so that the time before does not count as work. */
  begin(): void {
    this.#stepMs = this.#parts.clock.monotonicMs();
  }

  /**
   * Runs a pause of `ms` that the caller wants for its own reasons. The pause does not count as
   * work. Time that `rest` has already slept counts towards the pause, but only once, and `sleep`
   * is called with what remains.
   */
  async pause(ms: number, sleep: (ms: number) => Promise<void>): Promise<void> {
    const { clock } = this.#parts;
    const startMs = clock.monotonicMs();
    const restedMs = Math.min(ms, this.#restedMs);
    this.#restedMs -= restedMs;
    await sleep(ms - restedMs);
    this.#stepMs += clock.monotonicMs() - startMs;
  }

  /** Ends a step; the next one begins when it resolves. Rejects only when `signal` is aborted. */
  async rest(signal?: AbortSignal): Promise<void> {
    const { clock, yieldToLoop, writes, restPerWork, restMsMax } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (writes() !== this.#writes) {
      this.#writes = writes();
      this.#wroteMs = nowMs;
    }
    if (nowMs - this.#wroteMs > writingMs) {
      await yieldToLoop();
    } else {
      const restMs = (nowMs - this.#stepMs) * restPerWork;
      await clock.after(Math.min(Math.max(restMs, restMsMin), restMsMax), signal);
      this.#restedMs += clock.monotonicMs() - nowMs;
    }
    this.begin();
  }
}
