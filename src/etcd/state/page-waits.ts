import type { Clock } from '../../base/clock.ts';
import { limits } from '../config/limits.ts';

/**
 * Whether the store is read from the disk rather than from memory, as one that is larger than it.
 * lmdb's file is mapped: reading a page that is not in memory lasts until the disk has
 * brought it, and only the system can tell how often that was. At a start most of it is not.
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

  /** Stays for a while after the last ones. Looks anew also within a long turn of the event loop. */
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
