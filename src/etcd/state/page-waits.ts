import type { Clock } from '../../base/clock.ts';
import { rewrittenBytes } from '../backend/prepare-file.ts';
import { limits } from '../config/limits.ts';

type PageFacts = {
  readonly faultCount: () => number;
  readonly storeBytes: () => number;
  readonly freeMemoryBytes: () => number;
};

export function processPageFacts(storeBytes: () => number): PageFacts {
  return {
    storeBytes,
    faultCount: () => process.resourceUsage().majorPageFault,
    freeMemoryBytes: () => process.availableMemory(),
  };
}

/**
 * Detects that the store is being read from disk, as happens when it is larger than memory. lmdb's
 * file is mapped, so reading an absent page blocks, and only the kernel's count of major faults
 * shows it. Most pages are assumed absent at startup, unless the start has read them all.
 */
export class PageWaits {
  readonly #clock: Clock;
  readonly #facts: PageFacts;
  #seen: number;
  #sampledMs: number;
  #slowUntilMs: number;

  constructor(clock: Clock, facts: PageFacts) {
    this.#clock = clock;
    this.#facts = facts;
    this.#seen = facts.faultCount();
    this.#sampledMs = clock.monotonicMs();
    const isRead = facts.storeBytes() <= rewrittenBytes;
    this.#slowUntilMs = this.#sampledMs + (isRead ? 0 : limits.pageWaits.keptMs);
  }

  /** Stays true for a while after the last faults. Resamples even within one event-loop turn. */
  get areFrequent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sampledMs >= limits.pageWaits.sampleMs) this.#sample(nowMs);
    return nowMs < this.#slowUntilMs;
  }

  /**
   * The count includes pages of the program itself. Where the store fits into memory, a few faults
   * therefore buy only a moment of prefetching, which halves the rate of writes.
   */
  #sample(nowMs: number): void {
    const { faultsMin, keptMs, keptMsPerFault } = limits.pageWaits;
    const { faultCount, storeBytes, freeMemoryBytes } = this.#facts;
    const faults = faultCount() - this.#seen;
    this.#seen += faults;
    this.#sampledMs = nowMs;
    if (faults < faultsMin) return;
    const moreMs = storeBytes() < freeMemoryBytes() ? faults * keptMsPerFault : keptMs;
    this.#slowUntilMs = Math.min(Math.max(this.#slowUntilMs, nowMs) + moreMs, nowMs + keptMs);
  }
}
