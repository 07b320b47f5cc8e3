import { emptyBytes, latin1Text } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Budget, Steps } from '../../../base/steps.ts';
import {
  DamageError,
  EtcdError,
  isEtcdError,
  LoadingError,
  MemoryLimitError,
  responseTooLarge,
  StatusError,
} from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { Job } from '../../scheduling/job.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import type { MemoryHold, ResponseReservation } from '../../scheduling/memory-account.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Events } from './event-run.ts';
import { Fragments } from './fragments.ts';
import { SharedEvent } from './shared-event.ts';
import type { WatchedRevision, WatchStore } from './watch-store.ts';
import type { Watcher } from './watcher.ts';
import { WatcherGroup } from './watcher-group.ts';

type LargeHost = {
  readonly sharing: Sharing;
  readonly clock: Clock;
  readonly fragmentBytesMax: number;
  readonly store: () => WatchStore;
  /** Returns a watcher to the hub, where it continues from its `nextRevision`. */
  readonly admit: (watcher: Watcher) => void;
};

/**
 * A round serves the watchers that wait for one revision. They leave `watchers` as they are served.
 */
type Round = {
  readonly main: number;
  readonly watchers: Set<Watcher>;
  readonly job: Job;
  /**
   * The retries for streams that were full. They need no pinned view of the store (a read
   * transaction that stays open).
   */
  readonly offers: Promise<void>[];
};

/** An audience is a group of watchers that get the same events, and so share one buffer. */
class Audience implements Events {
  readonly watchers: Watcher[] = [];
  readonly fragments: Fragments;
  count = 0;
  joined: Uint8Array = emptyBytes;
  filled = 0;
  /**
   * The memory reservation for `joined`, which lasts until `joined` is first offered to a stream.
   */
  build: ResponseReservation | undefined;

  constructor(fragmentBytesMax: number) {
    this.fragments = new Fragments(fragmentBytesMax);
  }

  cuts(): readonly number[] {
    return this.fragments.cuts;
  }
}

/**
 * The number of rounds that run at once. Each holds a pinned view of the store, and waits only for
 * the scheduler to run its slices.
 */
const runningMax = 16;
/** The events of several audiences are encoded together up to this size. */
const batchBytesMax = 16 * 1024 * 1024;
/**
 * Encoded events are kept for full streams as long as at least one of those streams accepts its
 * events within this many tries.
 */
const offers = { triesMax: 100, apartMs: 10 };

/**
 * Sends revisions that have too many events to encode in one slice (a few milliseconds of work). A
 * first pass over the revision's records measures the events for each group of watchers. When there
 * is enough memory for the events, a second pass encodes them. A watcher that has to wait, for
 * memory or for its client, leaves the round and joins a later round.
 */
export class LargeRevisions {
  readonly #host: LargeHost;
  readonly #roundOf = new Map<Watcher, Round>();
  /** By revision: the rounds that have not begun to measure, which watchers can still join. */
  readonly #open = new Map<number, Round>();
  readonly #waiting: Round[] = [];
  #running = 0;
  readonly #batchBytesMax: number;
  /** The memory of the events that are kept for full streams, which is at most about one batch. */
  readonly #kept: MemoryHold;

  constructor(host: LargeHost) {
    const { memory } = host.sharing;
    this.#host = host;
    this.#batchBytesMax = Math.min(batchBytesMax, memory.capacityBytes / 8);
    this.#kept = memory.hold();
  }

  get size(): number {
    return this.#roundOf.size;
  }

  get watchers(): Iterable<Watcher> {
    return this.#roundOf.keys();
  }

  add(watcher: Watcher): void {
    const main = watcher.nextRevision;
    let round = this.#open.get(main);
    if (round === undefined) {
      const job = unrefusableJob(`the events of revision ${main}`);
      round = { main, watchers: new Set(), job, offers: [] };
      this.#open.set(main, round);
      this.#waiting.push(round);
    }
    watcher.state = 'at-large';
    round.watchers.add(watcher);
    this.#roundOf.set(watcher, round);
    this.#startNext();
  }

  remove(watcher: Watcher): void {
    const round = this.#roundOf.get(watcher);
    this.#roundOf.delete(watcher);
    round?.watchers.delete(watcher);
    if (round?.watchers.size !== 0) return;
    this.#close(round);
    round.job.cancel();
  }

  #close(round: Round): void {
    if (this.#open.get(round.main) === round) this.#open.delete(round.main);
  }

  #startNext(): void {
    const round = this.#running < runningMax ? this.#waiting.shift() : undefined;
    if (round !== undefined) void this.#run(round);
  }

  async #run(round: Round): Promise<void> {
    const { main, job, watchers } = round;
    this.#running += 1;
    try {
      await this.#host.store().withRevision(main, job, (source) => this.#serve(round, source));
    } catch (error) {
      if (isEtcdError(error, 'RequestTooManyRequests') || error instanceof DamageError) {
        for (const watcher of watchers) watcher.stream.fail(error as Error);
      } else if (!(error instanceof EtcdError || error instanceof LoadingError)) {
        throw error;
      }
    }
    this.#close(round);
    this.#running -= 1;
    this.#startNext();
    await Promise.all(round.offers);
    // The remaining watchers return to catch-up, which handles a compaction or a replaced store.
    for (const watcher of watchers) this.#handBack(watcher, main);
  }

  #handBack(watcher: Watcher, nextRevision: number): void {
    this.remove(watcher);
    watcher.nextRevision = nextRevision;
    this.#host.admit(watcher);
  }

  async #serve(round: Round, source: WatchedRevision): Promise<void> {
    const all = await this.#inSlices(round, (budget) => this.#audiences(round, budget));
    await this.#inSlices(round, (budget) =>
      visitEvents(source, all, budget, (audience, field) => {
        audience.count += 1;
        audience.fragments.add(field.length);
      }),
    );
    all.sort((a, b) => b.fragments.bytes - a.fragments.bytes);
    while (all.length > 0) {
      const batch: Audience[] = [];
      try {
        await this.#inSlices(round, (budget) => this.#takeBatch(round, all, batch, budget));
        if (batch.length > 0) await this.#send(round, source, batch);
      } finally {
        for (const { build } of batch) build?.release();
      }
    }
  }

  /** Moves the smallest audiences to `batch`, and reserves the memory for each of them. */
  *#takeBatch(round: Round, all: Audience[], batch: Audience[], budget: Budget): Steps<void> {
    const { memory } = this.#host.sharing;
    let batchBytes = 0;
    for (let next = all.at(-1); next !== undefined; next = all.at(-1)) {
      const { bytes } = next.fragments;
      if (batch.length > 0 && batchBytes + bytes > this.#batchBytesMax) return;
      for (const watcher of next.watchers) {
        if (budget.spend(1)) yield;
        if (!round.watchers.has(watcher)) continue;
        const { stream } = watcher;
        if (next.count > 0 && !stream.isFull) {
          next.build = memory.reserve(stream.client, bytes);
          if (next.build !== undefined) break;
          // The memory may be short only because of this batch, so send the batch first.
          if (batch.length > 0) return;
          stream.awaitMemory(bytes);
        }
        this.#handBack(watcher, next.count > 0 ? round.main : round.main + 1);
      }
      all.pop();
      if (next.build === undefined) continue;
      batch.push(next);
      batchBytes += bytes;
    }
  }

  *#audiences(round: Round, budget: Budget): Steps<Audience[]> {
    const byEvents = new Map<string, Audience>();
    for (const watcher of round.watchers) {
      const name = nameOfEvents(watcher);
      const audience = byEvents.get(name) ?? new Audience(this.#host.fragmentBytesMax);
      byEvents.set(name, audience);
      audience.watchers.push(watcher);
      if (budget.spend(1)) yield;
    }
    this.#close(round);
    return [...byEvents.values()];
  }

  async #send(round: Round, source: WatchedRevision, batch: readonly Audience[]): Promise<void> {
    const { memory } = this.#host.sharing;
    const bytes = batch.reduce((sum, { fragments }) => sum + fragments.bytes, 0);
    try {
      if (bytes > limits.answerBytesMax) throw responseTooLarge(bytes, limits.answerBytesMax);
      memory.responseMemoryGuard?.(bytes, 0, bytes);
      await this.#inSlices(round, (budget) =>
        visitEvents(source, batch, budget, (audience, field) => {
          if (audience.filled === 0) audience.joined = new Uint8Array(audience.fragments.bytes);
          audience.joined.set(field, audience.filled);
          audience.filled += field.length;
        }),
      );
      if (await this.#inSlices(round, (budget) => this.#offer(round, batch, budget))) return;
      round.offers.push(this.#offerAgain(round, batch, bytes));
    } catch (error) {
      if (error instanceof EtcdError || !(error instanceof StatusError)) throw error;
      const refusal = error instanceof MemoryLimitError ? error.wordedFor('watch') : error;
      for (const watcher of batch.flatMap(({ watchers }) => watchers)) {
        if (round.watchers.has(watcher)) watcher.stream.fail(refusal);
      }
    }
  }

  /**
   * Offers the encoded events again to the streams that were full. Otherwise a stream with many
   * watchers would need a new round for each watcher.
   */
  async #offerAgain(round: Round, batch: readonly Audience[], bytes: number): Promise<void> {
    const { clock, sharing } = this.#host;
    const kept = this.#kept;
    const job = unrefusableJob(round.job.describe());
    const triesMax = kept.bytes < this.#batchBytesMax ? offers.triesMax : 0;
    kept.set(kept.bytes + bytes);
    for (let tries = 0; tries < triesMax; tries += 1) {
      await clock.after(offers.apartMs);
      const before = round.watchers.size;
      if (await sharing.scheduler.steps(job, (budget) => this.#offer(round, batch, budget))) break;
      if (round.watchers.size < before) tries = 0;
    }
    kept.set(kept.bytes - bytes);
    for (const watcher of batch.flatMap(({ watchers }) => watchers))
      if (round.watchers.has(watcher)) this.#handBack(watcher, round.main);
  }

  /** Returns true if no watcher of the batch is left. */
  *#offer(round: Round, batch: readonly Audience[], budget: Budget): Steps<boolean> {
    let isDone = true;
    for (const audience of batch) {
      for (const watcher of audience.watchers) {
        if (budget.spend(1)) yield;
        if (!round.watchers.has(watcher)) continue;
        audience.build?.release();
        if (!watcher.stream.offer(watcher, audience, round.main)) {
          isDone = false;
        } else if (round.watchers.has(watcher)) {
          budget.spend(0, audience.filled);
          this.#handBack(watcher, round.main + 1);
        }
      }
    }
    return isDone;
  }

  #inSlices<T>({ job }: Round, work: (budget: Budget) => Steps<T>): Promise<T> {
    return this.#host.sharing.scheduler.steps(job, work);
  }
}

function nameOfEvents({ target, options }: Watcher): string {
  const keys =
    typeof target === 'string'
      ? target
      : [target.from, target.to].map((key) => key && latin1Text(key));
  return JSON.stringify([keys, options.prevKv, options.noPut, options.noDelete]);
}

function* visitEvents(
  source: WatchedRevision,
  audiences: readonly Audience[],
  budget: Budget,
  visit: (audience: Audience, field: Uint8Array) => void,
): Steps<void> {
  const group = new WatcherGroup();
  const audienceOf = new Map<Watcher, Audience>();
  for (const audience of audiences) {
    const first = audience.watchers[0] as Watcher;
    group.add(first);
    audienceOf.set(first, audience);
    if (budget.spend(1)) yield;
  }
  yield* source.visit(budget, (change) => {
    const event = new SharedEvent(change, source);
    group.visitCovering(change.key, (watcher) => {
      if (!watcher.wants(change)) return;
      const field = event.field(watcher.options.prevKv);
      budget.spend(1, field.length);
      visit(audienceOf.get(watcher) as Audience, field);
    });
  });
}
