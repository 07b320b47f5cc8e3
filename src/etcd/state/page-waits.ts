import type { Clock } from '../../base/clock.ts';
import { limits } from '../config/limits.ts';

/**
 * Detects that the store is being read from disk, as happens when it is larger than memory. lmdb's
 * file is mapped, so reading an absent page blocks, and only the kernel's count of major faults
 * shows it. Most pages are assumed absent at startup.
 */
export class PageWaits {
  readonly #clock: Clock;
  readonly #faultCount: () => number;
  #seen: number;
  #sampledMs: number;
  #slowUntilMs: number;

  constructor(clock: Clock, faultCount = () => process.resourceUsage().majorPageFault) {
    this.#clock = clock;
    this.#faultCount = faultCount;
    this.#seen = faultCount();
    this.#sampledMs = clock.monotonicMs();
    this.#slowUntilMs = this.#sampledMs + limits.pageWaits.keptMs;
  }

  /** Stays true for a while after the last faults. Resamples even within one event-loop turn. */
  get areFrequent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const { sampleMs, faultsMin, keptMs } = limits.pageWaits;
    if (nowMs - this.#sampledMs >= sampleMs) {
      const count = this.#faultCount();
      if (count - this.#seen >= faultsMin) this.#slowUntilMs = nowMs + keptMs;
      this.#seen = count;
      this.#sampledMs = nowMs;
    }
    return nowMs < this.#slowUntilMs;
  }
}
