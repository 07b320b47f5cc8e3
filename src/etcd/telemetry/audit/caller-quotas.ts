import type { Clock } from '../../../base/clock.ts';

/** About 300 ordinary lines. At this rate one caller needs a day to fill a file of 100 MB. */
const bytesPerPeriod = 64 * 1024;
const periodMs = 60_000;
/** Further callers share one quota, under the name `*`. */
const callersMax = 256;

type Usage = { bytes: number; suppressed: number };
type Summary = { readonly caller: string; readonly suppressed: number };

/** Limits the bytes that each caller adds to the audit log in a minute, and counts the rest. */
export class CallerQuotas {
  readonly #clock: Clock;
  readonly #report: (summary: Summary) => void;
  readonly #callers = new Map<string, Usage>();
  #endMs = Number.NEGATIVE_INFINITY;
  /** Set while a count waits for the end of the period. */
  #timer: AbortController | undefined;

  constructor(clock: Clock, report: (summary: Summary) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** Charges a line to its caller. False if it does not fit the quota. */
  take(caller: string, bytes: number): boolean {
    const usage = this.#usageOf(caller);
    if (usage.bytes + bytes > bytesPerPeriod) return false;
    usage.bytes += bytes;
    return true;
  }

  countSuppressed(caller: string): void {
    this.#usageOf(caller).suppressed += 1;
    if (this.#timer !== undefined) return;
    this.#timer = new AbortController();
    this.#clock.after(this.#endMs - this.#clock.monotonicMs(), this.#timer.signal).then(
      () => this.endPeriod(),
      () => {},
    );
  }

  /** Reports the counts, and renews every quota. */
  endPeriod(): void {
    this.#timer?.abort();
    this.#timer = undefined;
    for (const [caller, { suppressed }] of this.#callers) {
      if (suppressed > 0) this.#report({ caller, suppressed });
    }
    this.#callers.clear();
    this.#endMs = this.#clock.monotonicMs() + periodMs;
  }

  #usageOf(caller: string): Usage {
    if (this.#clock.monotonicMs() >= this.#endMs) this.endPeriod();
    const name = this.#callers.has(caller) || this.#callers.size < callersMax ? caller : '*';
    const usage = this.#callers.get(name) ?? { bytes: 0, suppressed: 0 };
    this.#callers.set(name, usage);
    return usage;
  }
}
