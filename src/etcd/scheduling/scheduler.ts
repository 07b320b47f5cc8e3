import type { Turns } from '../../base/end-of-turn.ts';
import { afterPromises } from '../../base/end-of-turn.ts';
import { Budget, type Steps } from '../../base/steps.ts';
import { limits } from '../config/limits.ts';
import type { Waiter } from './fair-queue.ts';
import { FairQueue } from './fair-queue.ts';
import type { Job } from './job.ts';
import type { Metered } from './meter.ts';
import type { Threads } from './threads.ts';

export type SchedulerParts = Metered & Pick<Turns, 'atEndOfTurn'>;

/**
 * A slice is a few milliseconds of one job's work. With `isPassed`, `run` only resolves a promise,
 * and the work happens in the callbacks of that promise.
 */
type Slice = Waiter & { readonly run: () => void; readonly isPassed?: true };

/**
 * Divides the event loop's time fairly among clients. Work whose cost depends on data runs in
 * slices of a few milliseconds. In each turn of the loop, the first slices of arriving requests run
 * at once for up to `turnMs`, and queued slices get as much time at the end of the turn. Other work
 * (raft's messages, renewals, probes, small requests) never queues, and so waits for one turn at
 * most.
 */
export class Scheduler {
  /** Where heavy reads can run instead. Undefined on a machine without threads. */
  readonly threads: Threads | undefined;
  readonly #parts: SchedulerParts;
  readonly #queue: FairQueue<Slice>;
  /** The time that `now` has taken in this turn. */
  #spentMs = 0;
  #isDue = false;

  constructor(parts: SchedulerParts, threads?: Threads) {
    this.threads = threads;
    this.#parts = parts;
    this.#queue = new FairQueue('time', limits.sharing.waitingMax, parts);
  }

  /** Whether a first slice may run at once. */
  get hasTime(): boolean {
    return this.#spentMs < limits.sharing.turnMs;
  }

  /** Runs a slice at once, and counts it against `hasTime`. */
  now<T>(job: Job, work: () => T): T {
    const [startMs, spentMs] = [this.#parts.clock.monotonicMs(), this.#spentMs];
    try {
      return work();
    } finally {
      // Slices that ran nested in this one have been counted already.
      const ms = this.#ran(job, startMs + this.#spentMs - spentMs);
      this.#spentMs += ms;
      // Resetting `#spentMs` needs a callback at the end of the turn, so many short slices share
      // one.
      if (this.#spentMs > limits.sharing.turnMs / 4) this.#schedule();
    }
  }

  /**
   * Runs a slice at once, however busy the turn is, because every client waits for it. An example
   * is a slice of applying a committed entry.
   */
  first<T>(job: Job, work: () => T): T {
    const startMs = this.#parts.clock.monotonicMs();
    const result = work();
    this.#ran(job, startMs);
    return result;
  }

  /** Runs a slice when it is the client's turn. Rejects if the job ends or is refused first. */
  slice<T>(job: Job, work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const run = (): void => {
        try {
          resolve(work());
        } catch (error) {
          reject(error as Error);
        }
      };
      this.#add({ job, weight: 1, run, drop: reject });
    });
  }

  /** Runs a generator to its end, a slice at a time. The generator must not read the store. */
  async steps<T>(job: Job, begin: (budget: Budget) => Steps<T>): Promise<T> {
    const budget = new Budget();
    const steps = begin(budget);
    for (;;) {
      budget.renew(limits.readSlice.keysMax, limits.readSlice.bytesMax);
      const step = await this.slice(job, () => steps.next());
      if (step.done === true) return step.value;
    }
  }

  /** Like `slice`, but without a promise. The job must be unrefusable, and must never be ended. */
  later(job: Job, run: () => void): void {
    this.#add({ job, weight: 0, run, drop: () => {} });
  }

  /**
   * Like `slice`, for asynchronous code. The slice is whatever the caller does between this promise
   * and its next wait.
   */
  turn(job: Job): Promise<void> {
    return new Promise((run, drop) => this.#add({ job, weight: 1, run, drop, isPassed: true }));
  }

  #add(slice: Slice): void {
    this.#queue.add(slice);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#parts.atEndOfTurn(() => {
      this.#isDue = false;
      this.#spentMs = 0;
      this.#runQueued(this.#queue.size, this.#parts.clock.monotonicMs() + limits.sharing.turnMs);
    });
  }

  #runQueued(count: number, untilMs: number): void {
    const { clock } = this.#parts;
    for (let left = count; left > 0; left -= 1) {
      const slice = this.#queue.take();
      if (slice === undefined) return;
      const startMs = clock.monotonicMs();
      const charge = (): void =>
        this.#queue.charge(slice.job.client, this.#ran(slice.job, startMs));
      slice.run();
      if (slice.isPassed === true) afterPromises(charge);
      else charge();
      if (slice.isPassed === true || clock.monotonicMs() >= untilMs) break;
    }
    if (this.#queue.size > 0) this.#schedule();
  }

  #ran(job: Job, startMs: number): number {
    const { clock, meter } = this.#parts;
    const ms = clock.monotonicMs() - startMs;
    meter.used('time', job.client, ms);
    if (ms > limits.sharing.longSliceMs) meter.ranLong(job, ms);
    return ms;
  }
}
