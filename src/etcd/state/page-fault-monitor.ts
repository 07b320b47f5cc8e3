import type { Clock } from '../../base/clock.ts';
import { cFunction } from '../../base/system/c-library.ts';
import { readIfThere } from '../../base/system/read-if-there.ts';
import { limits } from '../config/limits.ts';
import { pageBytes, rewrittenBytes } from '../storage/backend/lmdb/prepare-file.ts';
import { cachedStoreBytesMax } from '../storage/backend/prefetch/page-cache.ts';
import { loaderReadCount } from '../storage/backend/prefetch/page-loader.ts';

type PageFacts = {
  /** Major page faults, and the reads by which a prefetch has avoided them. */
  readonly faultCount: () => number;
  /** The total time that the event loop had work but was waiting, for the disk or a lock. */
  readonly blockedMs: () => number;
  readonly storeBytes: () => number;
  readonly freeMemoryBytes: () => number;
};

export function processPageStats(storeBytes: () => number): PageFacts {
  return {
    storeBytes,
    faultCount,
    blockedMs: blockedTimer(),
    freeMemoryBytes: () => Math.min(process.availableMemory(), cachedStoreBytesMax()),
  };
}

/**
 * Without mincore, a prefetch also reads pages that are already in memory. Counting those reads
 * would keep the prefetching on for as long as a load lasts. So the pages that came from the disk
 * are counted instead.
 */
function faultCount(): number {
  const { majorPageFault, fsRead: sectors } = process.resourceUsage();
  const isExact = cFunction('mincore') !== undefined;
  return majorPageFault + (isExact ? loaderReadCount() : (sectors * 512) / pageBytes);
}

/**
 * Measures how long the event loop was blocked: its active time, minus the time that Linux reports
 * it as running or waiting for a core. Without those figures, all active time counts as blocked.
 * They are read again only after enough activity to contain a wait that matters.
 */
function blockedTimer(): () => number {
  let [readAtActiveMs, blockedMs] = [Number.NEGATIVE_INFINITY, 0];
  return () => {
    const activeMs = performance.eventLoopUtilization().active;
    if (activeMs - readAtActiveMs < limits.pageWaits.blockedMs) return blockedMs;
    const [runNs = 0, queuedNs = 0] = (readIfThere('/proc/thread-self/schedstat') ?? '').split(' ');
    readAtActiveMs = activeMs;
    blockedMs = activeMs - (Number(runNs) + Number(queuedNs)) / 1e6;
    return blockedMs;
  };
}

/**
 * Detects that the store is being read from disk, as happens when it is larger than memory. lmdb's
 * file is mapped, so reading an absent page blocks, and only the kernel's count of major faults
 * shows it. Most pages are assumed absent at startup, unless the start has read them all.
 */
export class PageFaultMonitor {
  readonly #clock: Clock;
  readonly #facts: PageFacts;
  #seen: number;
  #seenBlockedMs: number;
  #sampledMs: number;
  #slowUntilMs: number;

  constructor(clock: Clock, facts: PageFacts) {
    this.#clock = clock;
    this.#facts = facts;
    this.#seen = facts.faultCount();
    this.#seenBlockedMs = facts.blockedMs();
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
   * Prefetching lowers the write rate by a third. If the store fits into memory, faults are
   * transient, or concern the program's own pages. They then start the prefetching only if they
   * have blocked the event loop, which they do not on a fast disk, and each fault keeps it on for
   * only a moment.
   */
  #sample(nowMs: number): void {
    const { faultsMin, keptMs, keptMsPerFault } = limits.pageWaits;
    const { faultCount, blockedMs, storeBytes, freeMemoryBytes } = this.#facts;
    const faults = faultCount() - this.#seen;
    const blocked = blockedMs() - this.#seenBlockedMs;
    const wasSlow = this.#sampledMs < this.#slowUntilMs;
    this.#seen += faults;
    this.#seenBlockedMs += blocked;
    this.#sampledMs = nowMs;
    if (faults < faultsMin) return;
    const fits = storeBytes() < freeMemoryBytes();
    if (fits && !wasSlow && blocked < limits.pageWaits.blockedMs) return;
    const moreMs = fits ? faults * keptMsPerFault : keptMs;
    this.#slowUntilMs = Math.min(Math.max(this.#slowUntilMs, nowMs) + moreMs, nowMs + keptMs);
  }
}
