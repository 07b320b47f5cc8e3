import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import type { MemoryAccount, MemoryHold } from './memory-account.ts';
import type { Task, TaskRequest, ThreadMessage } from './thread-task.ts';

/** The machine's threads, each of which runs `serveTasks`. */
export interface ThreadSource {
  /** The cores that the process may use now. */
  cores(): number;
  /** `ended` is called when the thread has gone, for whatever reason. */
  start(replied: (value: unknown) => void, ended: (cause: unknown) => void): ThreadPort;
}

export interface ThreadPort {
  send(order: ThreadMessage<TaskRequest>): void;
  /** Resolves when the thread has exited. */
  stop(): Promise<unknown>;
}

export type ThreadsParts = {
  readonly source: ThreadSource;
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
  readonly memory: MemoryAccount;
  readonly log: Log;
};

/** One task's place on a thread. The task runs in short steps (slices), in order. */
export interface ThreadSlot<In, Out> {
  /** False while the thread starts, and once it has gone. */
  readonly isReady: boolean;
  /** Resolves with undefined if the thread has gone. Never rejects. */
  run(input: In, moved?: readonly ArrayBuffer[]): Promise<Out | undefined>;
  leave(): void;
}

type Thread = {
  readonly port: ThreadPort;
  readonly hold: MemoryHold;
  readonly stopChecks: () => void;
  /** The callbacks that await a reply, oldest first. */
  readonly waiting: ((value: unknown) => void)[];
  readonly slots: Set<number>;
  isReady: boolean;
  /** The number of checks since the thread last replied, or since it got work while it was idle. */
  quietChecks: number;
};

/**
 * The threads for heavy reads (docs/adr/0015-serving-threads.md). Nothing queues for a slot: work
 * that gets none, or loses its thread, goes on in the event loop's slices.
 */
export class Threads {
  /** For metrics. */
  readonly totals = { slices: 0, failures: 0 };
  readonly #parts: ThreadsParts;
  readonly #threads = new Set<Thread>();
  #lastId = 0;
  #startsFromMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ThreadsParts) {
    this.#parts = parts;
  }

  get count(): number {
    return this.#threads.size;
  }

  slot<In, Out>(task: Task<In, Out>): ThreadSlot<In, Out> | undefined {
    const thread = this.#choose();
    if (thread === undefined) return undefined;
    const id = ++this.#lastId;
    thread.slots.add(id);
    return {
      get isReady() {
        return thread.isReady;
      },
      run: (input, moved = []) =>
        new Promise((resolve) => {
          if (!thread.slots.has(id)) return resolve(undefined);
          if (thread.waiting.length === 0) thread.quietChecks = 0;
          thread.waiting.push(resolve as (value: unknown) => void);
          this.#send(thread, { value: { kind: 'slice', id, task: task.name, input }, moved });
        }),
      leave: () => {
        if (thread.slots.delete(id)) this.#send(thread, { value: { kind: 'end', id }, moved: [] });
      },
    };
  }

  /**
   * Ends all threads. A running slice returns only when its thread has exited, and closing the
   * store waits for that.
   */
  stop(): void {
    this.#startsFromMs = Number.POSITIVE_INFINITY;
    for (const thread of this.#threads) this.#end(thread);
  }

  /**
   * Leaves one core to the event loop. Older threads are preferred, so that the spare threads
   * become idle and end.
   */
  #choose(): Thread | undefined {
    const { source, memory, clock } = this.#parts;
    const { countMax, slotsMax, bytes, accountShare } = limits.threads;
    const affordable = (memory.capacityBytes * accountShare) / bytes;
    const allowed = Math.floor(Math.min(countMax, source.cores() - 1, affordable));
    if (allowed < 1) return undefined;
    const [least] = [...this.#threads].sort((a, b) => a.slots.size - b.slots.size);
    if (least?.slots.size === 0) return least;
    const hasRoom = this.count < allowed && memory.heldBytes + bytes <= memory.capacityBytes / 2;
    if (hasRoom && clock.monotonicMs() >= this.#startsFromMs) return this.#start();
    return least !== undefined && least.slots.size < slotsMax ? least : undefined;
  }

  #start(): Thread | undefined {
    const { source, memory, clock } = this.#parts;
    try {
      const thread: Thread = {
        port: source.start(
          (value) => this.#replied(thread, value),
          (cause) => this.#lose(thread, cause),
        ),
        hold: memory.hold(),
        stopChecks: clock.every(limits.threads.checkMs, () => this.#check(thread)),
        waiting: [() => {}],
        slots: new Set(),
        isReady: false,
        quietChecks: 0,
      };
      thread.hold.set(limits.threads.bytes);
      this.#threads.add(thread);
      return thread;
    } catch (error) {
      this.#noteFailure(error);
      return undefined;
    }
  }

  #send(thread: Thread, order: ThreadMessage<TaskRequest>): void {
    try {
      thread.port.send(order);
    } catch (error) {
      this.#lose(thread, error);
    }
  }

  #replied(thread: Thread, value: unknown): void {
    if (!this.#threads.has(thread)) return;
    if (thread.isReady) this.totals.slices += 1;
    thread.isReady = true;
    thread.quietChecks = 0;
    thread.waiting.shift()?.(value);
  }

  #check(thread: Thread): void {
    const { checkMs, idleMs, silentMs } = limits.threads;
    const quietMs = ++thread.quietChecks * checkMs;
    if (thread.waiting.length === 0) {
      if (thread.slots.size === 0 && quietMs >= idleMs) this.#end(thread);
    } else if (quietMs >= silentMs) {
      this.#lose(thread, new Error(`it has not replied for ${quietMs} ms`));
    }
  }

  #lose(thread: Thread, cause: unknown): void {
    if (!this.#threads.has(thread)) return;
    this.#noteFailure(cause);
    this.#end(thread);
  }

  #noteFailure(error: unknown): void {
    const { clock, log } = this.#parts;
    this.totals.failures += 1;
    this.#startsFromMs = clock.monotonicMs() + limits.threads.retryMs;
    log.warn('a read thread failed; the event loop takes over its work', { error });
  }

  #end(thread: Thread): void {
    this.#threads.delete(thread);
    thread.isReady = false;
    thread.slots.clear();
    thread.stopChecks();
    // A slice that was running may still read the store's file. So its caller, which keeps the read
    // transaction open, is released only once the thread has exited.
    void thread.port.stop().then(() => {
      thread.hold.set(0);
      for (const resolve of thread.waiting.splice(0)) resolve(undefined);
    });
  }
}
