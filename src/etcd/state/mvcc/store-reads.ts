import { afterKey, emptyBytes, sizeOf } from '../../../base/bytes.ts';
import { StepSize } from '../../../base/step-size.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { Job } from '../../scheduling/job.ts';
import type { ResponseReservation } from '../../scheduling/memory-account.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Backend, PinnedRead } from '../../storage/backend/backend.ts';
import { attachedKeys } from '../../storage/backend/lease-keys.ts';
import type { ReadAhead } from './read-ahead.ts';
import type { ReadBounds, ReadState, ReadSteps } from './sliced-read.ts';
import { SlicedRead } from './sliced-read.ts';
import { ThreadList } from './thread-list.ts';

type ReadsParts = {
  readonly backend: Backend;
  readonly sharing: Sharing;
  readonly ahead: ReadAhead;
  readonly bounds: ReadBounds;
  readonly counts: { ranges: number; txns: number };
  /** The latest state. Throws if the store cannot be read. */
  readonly state: () => ReadState;
  readonly compactRevision: () => number;
};

/**
 * The memory of one key of a lease: a view, and several copies of its name on the way to the
 * client.
 */
const leaseKey = { viewBytes: 200, copies: 4 };

/** The result of a read that got no more memory than `bytes`, and has dropped what it had read. */
class Outgrown {
  readonly bytes: number;

  constructor(bytes: number) {
    this.bytes = bytes;
  }
}

/**
 * Runs a store's reads when the scheduler gives them time and the memory account (the budget for
 * memory that clients hold) gives them memory. A long read runs in slices of a few milliseconds, on
 * a pin: a read transaction that stays open.
 */
export class StoreReads {
  /** The reads of `readFromNow` that have not ended. */
  lateCount = 0;
  readonly #parts: ReadsParts;
  /** The jobs that hold a pin. */
  readonly #pinned = new Map<Promise<unknown>, Job>();

  constructor(parts: ReadsParts) {
    this.#parts = parts;
  }

  /**
   * Reads all ranges that `steps` yields from a single state between the call and the result. A
   * short read returns synchronously unless it has to wait. A read that waits for memory holds
   * none, and calls `steps` again to start over.
   */
  read<T>(steps: () => ReadSteps<T>, job: Job): T | Promise<T> {
    const { ahead, sharing } = this.#parts;
    const attempt = (): T | Promise<T> => this.#attempt(steps, job);
    if (!ahead.isWorthwhile && sharing.scheduler.hasTime)
      return sharing.scheduler.now(job, attempt);
    return this.#later(steps, job, attempt);
  }

  /**
   * Reads the state as it is now. So it keeps its pinned view, however long the read has to wait.
   */
  async readFromNow<T>(steps: () => ReadSteps<T>, job: Job): Promise<T> {
    const { bounds, sharing } = this.#parts;
    const state = this.#parts.state();
    const begin = (): SlicedRead<T> => new SlicedRead(state, steps(), bounds);
    const readAll = (pin: PinnedRead): T | Promise<T> => {
      const read = begin();
      // A closure would keep this slice's bytes alive while the read waits.
      const slice = read.read.bind(read, pin, this.#firstKeys);
      sharing.scheduler.now(job, slice);
      if (read.isComplete && sharing.memory.admits(job.client, read.bytes)) return read.result;
      return this.#untilBuilt(job, read.bytes, async (build) => {
        const again = begin();
        return (await this.#readRest(again, pin, job, build)) ?? again.result;
      });
    };
    this.lateCount += 1;
    try {
      return await this.#holding(begin(), job, async (pin) => await readAll(pin));
    } finally {
      this.lateCount -= 1;
    }
  }

  async leaseKeys(lease: bigint, job: Job): Promise<Uint8Array[]> {
    const { backend, sharing, bounds, state } = this.#parts;
    const few = backend.read((txn) => attachedKeys(txn, lease, emptyBytes, bounds.keysMax));
    if (few.length < bounds.keysMax) return few;
    const readAll = async (
      pin: PinnedRead,
      build: ResponseReservation,
    ): Promise<Uint8Array[] | Outgrown> => {
      const keys: Uint8Array[] = [];
      for (let bytes = 0; ; ) {
        const from = keys.length === 0 ? emptyBytes : afterKey(keys.at(-1) as Uint8Array);
        const more = await sharing.scheduler.slice(job, () =>
          attachedKeys(pin, lease, from, bounds.keysMax),
        );
        const added = leaseKey.copies * sizeOf(more) + leaseKey.viewBytes * more.length;
        keys.push(...more);
        bytes += added;
        if (!build.growTo(bytes)) return new Outgrown(bytes);
        sharing.memory.responseMemoryGuard?.(bytes, added, bytes);
        if (more.length < bounds.keysMax) return keys;
      }
    };
    return await this.#untilBuilt(job, sizeOf(few.splice(0)), (build) => {
      // This throws if the store has closed during the wait.
      state();
      return this.pinned(job, (pin) => readAll(pin, build));
    });
  }

  /** Runs `read` against a pinned view of the current state. It must end when its job does. */
  async pinned<T>(job: Job, read: (pin: PinnedRead) => Promise<T>): Promise<T> {
    const pin = this.#parts.backend.pin();
    const running = read(pin).finally(() => pin.close());
    this.#pinned.set(running, job);
    try {
      return await running;
    } finally {
      this.#pinned.delete(running);
    }
  }

  /** Resolves when no read holds a pin. */
  async stop(): Promise<void> {
    for (const job of this.#pinned.values()) job.end(new EtcdError('Stopped'));
    await Promise.allSettled(this.#pinned.keys());
  }

  get #firstKeys(): number {
    return this.#parts.ahead.isWorthwhile ? limits.slowReadKeysMax : Number.POSITIVE_INFINITY;
  }

  /** Prefetches the start of the first range, and runs `slice` in the client's turn. */
  async #later<T>(
    steps: () => ReadSteps<unknown>,
    job: Job,
    slice: () => T | Promise<T>,
  ): Promise<T> {
    const { ahead, sharing } = this.#parts;
    const first = ahead.isWorthwhile ? steps().next() : undefined;
    if (first?.done === false && typeof first.value !== 'number') await ahead.query(first.value);
    return await sharing.scheduler.slice(job, slice);
  }

  #attempt<T>(steps: () => ReadSteps<T>, job: Job): T | Promise<T> {
    const { memory } = this.#parts.sharing;
    const read = this.#begin(steps);
    if (read.isComplete) {
      if (memory.admits(job.client, read.bytes)) return this.#resultOf(read);
      return this.#afterRoom(steps, job, read.bytes);
    }
    const build = memory.build(job, read.bytes);
    const first =
      build instanceof Promise
        ? build.then((granted) => releasing(granted, () => this.#startOver(steps, job, granted)))
        : this.#finish(read, job, build).finally(() => build.release());
    return first.then((result) =>
      result instanceof Outgrown
        ? this.#untilBuilt(job, result.bytes, (next) => this.#startOver(steps, job, next))
        : result,
    );
  }

  /**
   * Repeats `attempt` until its response fits. Each attempt begins with more memory than the
   * previous attempt ended with.
   */
  async #untilBuilt<T>(
    job: Job,
    bytesMin: number,
    attempt: (build: ResponseReservation) => Promise<T | Outgrown>,
  ): Promise<T> {
    for (let bytes = bytesMin; ; ) {
      // With room, the attempt begins in this turn, on the state that the caller has seen.
      const build = this.#parts.sharing.memory.build(job, bytes);
      const result = await releasing(build instanceof Promise ? await build : build, attempt);
      if (!(result instanceof Outgrown)) return result;
      bytes = result.bytes;
    }
  }

  async #afterRoom<T>(steps: () => ReadSteps<T>, job: Job, bytes: number): Promise<T> {
    await this.#parts.sharing.memory.room(job, bytes);
    return await this.read(steps, job);
  }

  #startOver<T>(
    steps: () => ReadSteps<T>,
    job: Job,
    build: ResponseReservation,
  ): Promise<T | Outgrown> {
    return this.#later(steps, job, () => this.#finish(this.#begin(steps), job, build));
  }

  /** Starts a read and runs its first slice. */
  #begin<T>(steps: () => ReadSteps<T>): SlicedRead<T> {
    const { backend, state, bounds, counts } = this.#parts;
    const read = new SlicedRead(state(), steps(), bounds);
    try {
      backend.read((txn) => read.read(txn, this.#firstKeys));
    } catch (error) {
      counts.ranges += read.ranges;
      throw error;
    }
    return read;
  }

  /** Call it directly after the first slice, so that the pin has that slice's state. */
  async #finish<T>(
    read: SlicedRead<T>,
    job: Job,
    build: ResponseReservation,
  ): Promise<T | Outgrown> {
    if (!build.growTo(read.bytes)) return new Outgrown(read.bytes);
    if (read.isComplete) return this.#resultOf(read);
    const outgrown = await this.#holding(read, job, (pin) => this.#readRest(read, pin, job, build));
    return outgrown ?? this.#resultOf(read);
  }

  #holding<T>(
    read: SlicedRead<unknown>,
    job: Job,
    work: (pin: PinnedRead) => Promise<T>,
  ): Promise<T> {
    read.hold();
    return this.pinned(job, work).finally(() => read.release());
  }

  async #readRest(
    read: SlicedRead<unknown>,
    pin: PinnedRead,
    job: Job,
    build: ResponseReservation,
  ): Promise<Outgrown | undefined> {
    const { ahead, sharing, bounds, compactRevision } = this.#parts;
    const { threads } = sharing.scheduler;
    const isAlone = (): boolean =>
      this.#pinned.size <= 1 && sharing.memory.unsentBytes < bounds.bytesMax;
    const thread = threads && new ThreadList({ threads, pin, bounds, compactRevision, isAlone });
    const steps = new StepSize(limits.slowListKeys);
    try {
      while (build.growTo(read.bytes)) {
        if (read.isComplete) return undefined;
        const gap = ahead.isWorthwhile ? undefined : read.scan?.gap;
        if (gap !== undefined && thread?.takes(gap) === true) {
          // Nothing may cut this wait short: the pin, and so the store, must outlast the slice.
          const part = await thread.read(gap);
          job.throwIfEnded();
          if (part !== undefined) sharing.scheduler.now(job, () => read.scan?.addPart(part));
          continue;
        }
        if (ahead.isWorthwhile) await this.#prefetchedSlice(read, pin, job, steps);
        else await sharing.scheduler.slice(job, () => read.read(pin, Number.POSITIVE_INFINITY));
      }
      return new Outgrown(read.bytes);
    } finally {
      thread?.close();
    }
  }

  async #prefetchedSlice(
    read: SlicedRead<unknown>,
    pin: PinnedRead,
    job: Job,
    steps: StepSize,
  ): Promise<void> {
    const { ahead, sharing } = this.#parts;
    const slice = (keys: number) => sharing.scheduler.slice(job, () => read.read(pin, keys));
    const { uncounted, next } = read;
    if (uncounted !== undefined) {
      await slice(await ahead.count(uncounted));
    } else if (next !== undefined) {
      const loaded = await ahead.query(next, steps.count);
      steps.took(await slice(loaded.keys), loaded.ms);
    } else {
      await slice(read.ranges === 0 ? this.#firstKeys : Number.POSITIVE_INFINITY);
    }
  }

  #resultOf<T>(read: SlicedRead<T>): T {
    const { counts } = this.#parts;
    counts.ranges += read.ranges;
    if (read.ranges > 1) counts.txns += 1;
    return read.result;
  }
}

async function releasing<T>(
  build: ResponseReservation,
  work: (build: ResponseReservation) => Promise<T>,
): Promise<T> {
  try {
    return await work(build);
  } finally {
    build.release();
  }
}
