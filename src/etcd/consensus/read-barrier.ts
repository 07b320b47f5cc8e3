import { latin1Text } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { EtcdError } from '../../proto/errors.ts';
import { limits } from '../config/limits.ts';
import type { Caller, Cancelable } from './caller.ts';

class Waiter implements Cancelable {
  readonly caller: Caller<void>;
  readonly deadlineMs: number;
  done = false;
  readonly #reads: ReadIndex;

  constructor(reads: ReadIndex, caller: Caller<void>, deadlineMs: number) {
    this.#reads = reads;
    this.caller = caller;
    this.deadlineMs = deadlineMs;
  }

  cancel(): void {
    this.#reads.finish(this, new EtcdError('Canceled'));
  }
}

/** One ReadIndex request to the leader, shared by all callers of one turn. */
type Round = {
  waiters: Waiter[];
  /**
   * Every request id that this round has used. All were sent after its callers joined, so an answer
   * to any of them is valid.
   */
  ids: string[];
  lastAskedMs: number;
  /** The read index, once a quorum has confirmed it. The round then only waits for apply. */
  index: number | undefined;
};

export type ReadIndexOptions = {
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** The retry interval, 500 ms in etcd. The request or its answer may be lost. */
  readonly retryMs: number;
  /** A request id that was never used before. */
  readonly nextRequestId: () => bigint;
  /** Sends the request to raft. If raft drops it for lack of a leader, it is retried later. */
  readonly ask: (requestId: Uint8Array) => void;
};

/** The number of rounds that may be in flight at once. Further callers gather in one more round. */
const ROUNDS_IN_FLIGHT_MAX = 16;

/**
 * Batched linearizable read barriers (raft dissertation section 6.4, etcd's read loop).
 * A caller only ever joins a round that has not been asked yet, and every retry uses a fresh id:
 * an answer that was delayed from before a caller joined can never release it (etcd issue 20418).
 */
export class ReadIndex {
  readonly #options: ReadIndexOptions;
  #gathering: Round | undefined;
  #asked: Round[] = [];
  readonly #byId = new Map<string, Round>();
  #waitingCount = 0;
  /** For metrics: requests retried for lack of an answer, and callers that failed. */
  readonly counts = { slow: 0, failed: 0 };

  constructor(options: ReadIndexOptions) {
    this.#options = options;
  }

  /** The number of waiting callers. */
  get waitingCount(): number {
    return this.#waitingCount;
  }

  /** Throws RequestTooManyRequests when too many wait. */
  join(caller: Caller<void>): void {
    if (this.#waitingCount >= limits.pendingReadBarriersMax) {
      throw new EtcdError('RequestTooManyRequests');
    }
    this.#gathering ??= { waiters: [], ids: [], lastAskedMs: 0, index: undefined };
    const deadlineMs = this.#options.clock.monotonicMs() + this.#options.timeoutMs;
    const waiter = new Waiter(this, caller, deadlineMs);
    this.#gathering.waiters.push(waiter);
    this.#waitingCount += 1;
    caller.waitsFor(waiter);
  }

  /** True if callers have gathered and there is room for their round. */
  get canAsk(): boolean {
    return this.#gathering !== undefined && this.#asked.length < ROUNDS_IN_FLIGHT_MAX;
  }

  /** Sends the gathered round's request. Called once per turn, after proposals were stepped. */
  requestBatch(): void {
    const round = this.#gathering;
    if (round === undefined || !this.canAsk) return;
    this.#gathering = undefined;
    this.#asked.push(round);
    this.#ask(round);
  }

  /** Records that a quorum confirmed `index` as committed at the time of this request. */
  confirmed(requestId: Uint8Array, index: number): void {
    if (this.#byId.size === 0) return;
    const round = this.#byId.get(latin1Text(requestId));
    if (round === undefined || round.index !== undefined) return;
    round.index = index;
  }

  /** Releases every round whose index has been applied here. */
  applied(appliedIndex: number): void {
    let released = false;
    for (const round of this.#asked) {
      if (round.index === undefined || round.index > appliedIndex) continue;
      for (const waiter of round.waiters) this.finish(waiter, undefined);
      released = true;
    }
    if (released) this.#forgetFinished();
  }

  /** Retries unanswered rounds and fails timed-out callers. Called on every tick. */
  tick(): void {
    const now = this.#options.clock.monotonicMs();
    for (const round of this.#rounds()) {
      for (const waiter of round.waiters) {
        if (waiter.deadlineMs <= now) this.finish(waiter, new EtcdError('Timeout'));
      }
    }
    this.#forgetFinished();
    for (const round of this.#asked) {
      if (round.index === undefined && now - round.lastAskedMs >= this.#options.retryMs) {
        this.counts.slow += 1;
        this.#ask(round);
      }
    }
  }

  /**
   * Retries at once after a new leader or its first commit, since earlier requests were dropped.
   */
  askAgain(): void {
    for (const round of this.#asked) if (round.index === undefined) this.#ask(round);
  }

  failAll(error: Error): void {
    for (const round of this.#rounds()) {
      for (const waiter of round.waiters) this.finish(waiter, error);
    }
    this.#forgetFinished();
  }

  #rounds(): readonly Round[] {
    return this.#gathering === undefined ? this.#asked : [...this.#asked, this.#gathering];
  }

  #ask(round: Round): void {
    const id = new Uint8Array(8);
    new DataView(id.buffer).setBigUint64(0, this.#options.nextRequestId());
    const text = latin1Text(id);
    round.ids.push(text);
    round.lastAskedMs = this.#options.clock.monotonicMs();
    this.#byId.set(text, round);
    this.#options.ask(id);
  }

  /** Releases the waiter, or fails it if there is an error. */
  finish(waiter: Waiter, error: Error | undefined): void {
    if (waiter.done) return;
    waiter.done = true;
    this.#waitingCount -= 1;
    if (error === undefined) return waiter.caller.answered();
    this.counts.failed += 1;
    waiter.caller.failed(error);
  }

  #forgetFinished(): void {
    if (this.#gathering !== undefined) {
      this.#gathering.waiters = this.#gathering.waiters.filter((waiter) => !waiter.done);
    }
    const kept: Round[] = [];
    for (const round of this.#asked) {
      round.waiters = round.waiters.filter((waiter) => !waiter.done);
      if (round.waiters.length > 0) kept.push(round);
      else for (const id of round.ids) this.#byId.delete(id);
    }
    this.#asked = kept;
  }
}
