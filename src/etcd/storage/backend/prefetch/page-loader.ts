import type { Clock } from '../../../../base/clock.ts';
import { StepSize } from '../../../../base/step-size.ts';
import { limits } from '../../../config/limits.ts';

export type PageRun = { readonly page: number; readonly count: number };

/** The kernel's cache of one file. A run is a sequence of adjacent pages, at most `runPagesMax`. */
export interface PageCache {
  /** The run from its first to its last page that is not in memory; undefined if all are. */
  missing(run: PageRun): PageRun | undefined;
  /** Starts to read the run, and does not wait. */
  start(run: PageRun): void;
  /**
   * Resolves when the run has been read. It occupies a thread of Node's pool, and never rejects.
   */
  await(run: PageRun): Promise<void>;
}

/** 128 KiB, which Linux reads on `posix_fadvise` whatever the disk's readahead setting. */
export const runPagesMax = 32;
/**
 * A disk that does 3,000 operations and 125 MB a second moves this many pages in the time of one
 * operation.
 */
const pagesPerOperation = 10;
/**
 * A single page that was found in memory is not checked again for a while. These are mostly pages
 * of the trees, which every request passes, and the kernel evicts a page in use last.
 */
const resident = { trustedMs: 1_000, pagesMax: 16_384 };

type Load = { readonly runs: PageRun[]; readonly loaded: () => void };

let startedReads = 0;

/** The reads that this process's loaders have started. They take the place of major page faults. */
export function loaderReadCount(): number {
  return startedReads;
}

/**
 * Brings pages into memory with many reads in flight. Reads go to the disk in batches, one batch at
 * a time. A batch is only as large as the disk serves in a few milliseconds, because a WAL write
 * can queue behind it. Loads take turns within a batch, so a get does not wait for a list.
 */
export class PageLoader {
  readonly #cache: PageCache;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #batchOperations = new StepSize(limits.diskReadBatch);
  readonly #loads: Load[] = [];
  readonly #residentPages = new Set<number>();
  #residentUntilMs = 0;
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(cache: PageCache, clock: Pick<Clock, 'monotonicMs'>) {
    this.#cache = cache;
    this.#clock = clock;
  }

  /** `readsAround` widens a missing run to a whole block, for a file that will stay in memory. */
  async load(wanted: readonly PageRun[], readsAround = false): Promise<void> {
    if (this.#isClosed) return;
    const missing = this.#missingOf(wanted);
    if (missing.length === 0) return;
    const runs = readsAround ? joined(missing.map(blockAround)) : missing;
    await new Promise<void>((loaded) => {
      this.#loads.push({ runs: runs.reverse(), loaded });
      this.#running ??= this.#run();
    });
  }

  /** Ends all loads, and resolves when the file is no longer used. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running;
  }

  #missingOf(wanted: readonly PageRun[]): PageRun[] {
    const known = this.#residentPages;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#residentUntilMs) {
      known.clear();
      this.#residentUntilMs = nowMs + resident.trustedMs;
    }
    const missing: PageRun[] = [];
    for (const run of joined(wanted.filter(({ page, count }) => count > 1 || !known.has(page)))) {
      const rest = this.#cache.missing(run);
      if (rest !== undefined) missing.push(rest);
      else if (run.count === 1 && known.size < resident.pagesMax) known.add(run.page);
    }
    return missing;
  }

  async #run(): Promise<void> {
    // Loads of the same turn share the first batch.
    await Promise.resolve();
    while (this.#loads.length > 0 && !this.#isClosed) {
      const { runs, operations, ended } = this.#takeBatch();
      const startMs = this.#clock.monotonicMs();
      for (const run of runs) this.#cache.start(run);
      startedReads += runs.length;
      // When the last run has arrived, most others have too, and need no trip to a thread.
      for (const run of runs.reverse()) {
        const rest = this.#cache.missing(run);
        if (rest !== undefined) await this.#cache.await(rest);
      }
      this.#batchOperations.took(operations, this.#clock.monotonicMs() - startMs);
      for (const { loaded } of ended) loaded();
    }
    for (const { loaded } of this.#loads.splice(0)) loaded();
    this.#running = undefined;
  }

  #takeBatch(): { runs: PageRun[]; operations: number; ended: Load[] } {
    const batch = { runs: [] as PageRun[], operations: 0, ended: [] as Load[] };
    while (batch.operations < this.#batchOperations.count) {
      const load = this.#loads.shift();
      if (load === undefined) break;
      const run = load.runs.pop() as PageRun;
      batch.runs.push(run);
      batch.operations += Math.ceil(run.count / pagesPerOperation);
      (load.runs.length > 0 ? this.#loads : batch.ended).push(load);
    }
    return batch;
  }
}

function blockAround({ page, count }: PageRun): PageRun {
  const first = page - (page % runPagesMax);
  return { page: first, count: Math.ceil((page + count - first) / runPagesMax) * runPagesMax };
}

/** The same pages in file order, each once, in the fewest runs. */
function joined(runs: readonly PageRun[]): PageRun[] {
  const result: { page: number; count: number }[] = [];
  let end = -1;
  for (const run of runs.toSorted((a, b) => a.page - b.page)) {
    for (let page = Math.max(run.page, end); page < run.page + run.count; page = end) {
      if (page !== end || result.at(-1)?.count === runPagesMax) result.push({ page, count: 0 });
      const last = result.at(-1) as { count: number };
      const added = Math.min(runPagesMax - last.count, run.page + run.count - page);
      last.count += added;
      end = page + added;
    }
  }
  return result;
}
