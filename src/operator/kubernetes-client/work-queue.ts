import type { Clock } from '../../base/clock.ts';
import { inPass } from '../pass-log.ts';
import { namespaceOf } from './resources.ts';

export type WorkQueueOptions = {
  /** The most keys that are worked on at the same time. */
  readonly workersMax: number;
  /**
   * The most workers for one namespace, so that a namespace that hangs does not block the others.
   */
  readonly perNamespaceMax: number;
  readonly retryMs?: typeof RETRY_MS;
};

/** Resolves to the delay before another run; if undefined, the key runs when it is added again. */
type Work = (key: string) => Promise<number | undefined>;

/** The wait after a first failure. It doubles with each further failure, up to `longest`. */
const RETRY_MS = { first: 250, longest: 30_000 };

/**
 * Objects that contradict each other can make every reconcile pass undo the previous pass, and so
 * queue the next. After this many reruns in a row, the key pauses.
 */
const SPINNING = { reruns: 32, pauseMs: 100 };

/** While no worker is free, a key whose timer has expired lets keys with a change go first. */
const YIELDING = { timesMax: 15, pauseMs: 1_000 };

type Entry = {
  isRunning: boolean;
  /** Whether the key was added while running, or is waiting for a worker. */
  isWanted: boolean;
  failures: number;
  /** The number of consecutive runs during which the key was added again. */
  reruns: number;
  timer: AbortController | undefined;
  dueMs: number;
};

/**
 * A deduplicating queue of keys, which are grouped by their leading `namespace/`. A key never runs
 * twice at once; if it is added while running, it runs again afterwards. A failing key backs off,
 * but `add` (something has changed) skips the back-off. Each key has at most one entry, so the set
 * of keys bounds the queue.
 */
export class WorkQueue {
  readonly #options: WorkQueueOptions;
  readonly #clock: Clock;
  readonly #work: Work;
  readonly #onError: (key: string, error: unknown) => void;
  readonly #entries = new Map<string, Entry>();
  /** The groups take turns, each with its keys in the order of arrival. */
  #waiting = new Map<string, string[]>();
  /** The number of running keys in each non-empty group. */
  readonly #busy = new Map<string, number>();
  #running = 0;
  #closed = false;
  readonly #idle = Promise.withResolvers<void>();

  constructor(
    options: WorkQueueOptions,
    clock: Clock,
    work: Work,
    onError: (key: string, error: unknown) => void,
  ) {
    this.#options = options;
    this.#clock = clock;
    this.#work = work;
    this.#onError = onError;
  }

  /** Keys that wait for a worker now. */
  get depth(): number {
    return [...this.#waiting.values()].reduce((sum, keys) => sum + keys.length, 0);
  }

  add(key: string): void {
    if (this.#closed) return;
    const entry = this.#entryOf(key);
    this.#disarm(entry);
    if (entry.isWanted) return;
    entry.isWanted = true;
    if (entry.isRunning) return;
    this.#enqueue(key);
    this.#dispatch();
  }

  /** Adds the keys ahead of all waiting keys. The groups still take turns. */
  addFirst(keys: readonly string[]): void {
    for (const key of keys) this.add(key);
    const isFirst = new Set(keys);
    const waiting = [...this.#waiting.values()].flat();
    waiting.sort((a, b) => Number(isFirst.has(b)) - Number(isFirst.has(a)));
    this.#waiting = Map.groupBy(waiting, namespaceOf);
  }

  /** Adds the key after `ms`. If this is called several times, the earliest time counts. */
  addAfter(key: string, ms: number, yields = 0): void {
    if (this.#closed) return;
    if (ms <= 0) return this.add(key);
    const entry = this.#entryOf(key);
    const dueMs = this.#clock.monotonicMs() + ms;
    if (entry.isWanted || (entry.timer !== undefined && entry.dueMs <= dueMs)) return;
    this.#disarm(entry);
    const timer = new AbortController();
    entry.timer = timer;
    entry.dueMs = dueMs;
    this.#clock.after(ms, timer.signal).then(
      () => {
        if (entry.timer !== timer) return;
        const isBusy =
          this.#running >= this.#options.workersMax || this.#waiting.has(namespaceOf(key));
        if (!isBusy || yields >= YIELDING.timesMax) return this.add(key);
        entry.timer = undefined;
        this.addAfter(key, YIELDING.pauseMs, yields + 1);
      },
      () => undefined,
    );
  }

  /** Stops starting keys, and resolves when the running ones have finished. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#waiting.clear();
    for (const entry of this.#entries.values()) this.#disarm(entry);
    if (this.#running > 0) await this.#idle.promise;
  }

  #enqueue(key: string): void {
    const group = namespaceOf(key);
    if (!this.#waiting.get(group)?.push(key)) this.#waiting.set(group, [key]);
  }

  #dispatch(): void {
    const { workersMax, perNamespaceMax } = this.#options;
    for (const [group, keys] of this.#waiting) {
      if (this.#running >= workersMax) return;
      const busy = this.#busy.get(group) ?? 0;
      if (busy >= perNamespaceMax) continue;
      const key = keys.shift() as string;
      this.#waiting.delete(group);
      if (keys.length > 0) this.#waiting.set(group, keys);
      this.#running += 1;
      this.#busy.set(group, busy + 1);
      const entry = this.#entryOf(key);
      entry.isRunning = true;
      entry.isWanted = false;
      void inPass(() => this.#run(key, entry));
    }
  }

  async #run(key: string, entry: Entry): Promise<void> {
    let againAfterMs: number | undefined;
    try {
      againAfterMs = await this.#work(key);
      entry.failures = 0;
    } catch (error) {
      const { first, longest } = this.#options.retryMs ?? RETRY_MS;
      againAfterMs = Math.min(first * 2 ** entry.failures, longest);
      entry.failures += 1;
      this.#onError(key, error);
    }
    entry.isRunning = false;
    this.#running -= 1;
    const group = namespaceOf(key);
    const busy = (this.#busy.get(group) ?? 0) - 1;
    if (busy > 0) this.#busy.set(group, busy);
    else this.#busy.delete(group);
    if (this.#closed) {
      if (this.#running === 0) this.#idle.resolve();
      return;
    }
    entry.reruns = entry.isWanted ? entry.reruns + 1 : 0;
    if (entry.reruns > SPINNING.reruns) {
      entry.isWanted = false;
      this.addAfter(key, SPINNING.pauseMs);
    } else if (entry.isWanted) this.#enqueue(key);
    else if (againAfterMs !== undefined) this.addAfter(key, againAfterMs);
    else if (entry.timer === undefined) this.#entries.delete(key);
    this.#dispatch();
  }

  #entryOf(key: string): Entry {
    const known = this.#entries.get(key);
    if (known !== undefined) return known;
    const entry: Entry = {
      isRunning: false,
      isWanted: false,
      failures: 0,
      reruns: 0,
      timer: undefined,
      dueMs: 0,
    };
    this.#entries.set(key, entry);
    return entry;
  }

  #disarm(entry: Entry): void {
    entry.timer?.abort();
    entry.timer = undefined;
  }
}
