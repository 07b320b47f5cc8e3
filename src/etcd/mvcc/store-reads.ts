import { afterKey, emptyBytes, sizeOf } from '../../base/bytes.ts';
import { StepSize } from '../../base/step-size.ts';
import type { Backend, PinnedRead } from '../backend/backend.ts';
import { attachedKeys } from '../backend/lease-keys.ts';
import { limits } from '../config/limits.ts';
import { EtcdError } from '../errors.ts';
import type { Job } from '../sharing/job.ts';
import type { Build } from '../sharing/memory-account.ts';
import type { Sharing } from '../sharing/sharing.ts';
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

/** A key of a lease takes its view, and copies of its name on the way to the client. */
const leaseKey = { viewBytes: 200, copies: 4 };

/** Runs a store's reads as the scheduler gives them time and the account gives them memory. */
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
    if (!ahead.isWorth && sharing.scheduler.hasTime) return sharing.scheduler.now(job, attempt);
    return this.#later(steps, job, attempt);
  }

  /** Reads the state of this moment, however long the read has to wait. */
  async readFromNow<T>(steps: ReadSteps<T>, job: Job): Promise<T> {
    const { state, bounds, sharing } = this.#parts;
    const read = new SlicedRead(state(), steps, bounds);
    this.lateCount += 1;
    try {
      await this.#holding(read, job, async (pin) => {
        sharing.scheduler.now(job, () => read.read(pin, this.#firstKeys));
        if (read.isComplete && sharing.memory.admits(job.client, read.bytes)) return;
        const build = await sharing.memory.build(job);
        await this.#readRest(read, pin, job, build).finally(() => build.release());
      });
      return read.result;
    } finally {
      this.lateCount -= 1;
    }
  }

  async leaseKeys(lease: bigint, job: Job): Promise<Uint8Array[]> {
    const { backend, sharing, bounds } = this.#parts;
    const keys = backend.read((txn) => attachedKeys(txn, lease, emptyBytes, bounds.keysMax));
    if (keys.length < bounds.keysMax) return keys;
    return await this.pinned(job, async (pin) => {
      const build = await sharing.memory.build(job);
      const readMore = (): boolean => {
        const more = attachedKeys(pin, lease, afterKey(keys.at(-1) as Uint8Array), bounds.keysMax);
        const bytes = leaseKey.copies * sizeOf(more) + leaseKey.viewBytes * more.length;
        keys.push(...more);
        build.set(build.bytes + bytes);
        sharing.memory.responseMemoryGuard?.(build.bytes, bytes, build.bytes);
        return more.length === bounds.keysMax;
      };
      try {
        while (await sharing.scheduler.slice(job, readMore)) await build.room(bounds.bytesMax);
        return keys;
      } finally {
        build.release();
      }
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
    return this.#parts.ahead.isWorth ? limits.slowReadKeysMax : Number.POSITIVE_INFINITY;
  }

  /** Prefetches the start of the first range, and runs `slice` in the client's turn. */
  async #later<T>(steps: () => ReadSteps<T>, job: Job, slice: () => T | Promise<T>): Promise<T> {
    const { ahead, sharing } = this.#parts;
    const first = ahead.isWorth ? steps().next() : undefined;
    if (first?.done === false && typeof first.value !== 'number')
      await ahead.query(first.value, job);
    return await sharing.scheduler.slice(job, slice);
  }

  #attempt<T>(steps: () => ReadSteps<T>, job: Job): T | Promise<T> {
    const { memory } = this.#parts.sharing;
    const read = this.#begin(steps);
    if (read.isComplete) {
      if (memory.admits(job.client, read.bytes)) return this.#resultOf(read);
      return this.#afterRoom(steps, job, read.bytes);
    }
    const build = memory.build(job);
    if (build instanceof Promise) return this.#startOver(steps, job, build);
    return this.#finish(read, job, build).finally(() => build.release());
  }

  async #afterRoom<T>(steps: () => ReadSteps<T>, job: Job, bytes: number): Promise<T> {
    await this.#parts.sharing.memory.room(job, bytes);
    return await this.read(steps, job);
  }

  async #startOver<T>(steps: () => ReadSteps<T>, job: Job, wait: Promise<Build>): Promise<T> {
    const build = await wait;
    const slice = (): Promise<T> => this.#finish(this.#begin(steps), job, build);
    return await this.#later(steps, job, slice).finally(() => build.release());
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
  async #finish<T>(read: SlicedRead<T>, job: Job, build: Build): Promise<T> {
    if (!read.isComplete)
      await this.#holding(read, job, (pin) => this.#readRest(read, pin, job, build));
    return this.#resultOf(read);
  }

  #holding(
    read: SlicedRead<unknown>,
    job: Job,
    work: (pin: PinnedRead) => Promise<void>,
  ): Promise<void> {
    read.hold();
    return this.pinned(job, work).finally(() => read.release());
  }

  async #readRest(
    read: SlicedRead<unknown>,
    pin: PinnedRead,
    job: Job,
    build: Build,
  ): Promise<void> {
    const { ahead, sharing, bounds, compactRevision } = this.#parts;
    const { threads } = sharing.scheduler;
    const isAlone = (): boolean =>
      this.#pinned.size <= 1 && sharing.memory.unsentBytes < bounds.bytesMax;
    const thread = threads && new ThreadList({ threads, pin, bounds, compactRevision, isAlone });
    const steps = new StepSize(limits.slowListKeys);
    try {
      while (!read.isComplete) {
        const gap = ahead.isWorth ? undefined : read.scan?.gap;
        const isForThread = gap !== undefined && thread?.takes(gap) === true;
        build.set(read.bytes);
        const room = build.room(isForThread ? thread.sliceBytes : bounds.bytesMax);
        if (room !== undefined) await room;
        if (isForThread) {
          build.set(read.bytes + thread.sliceBytes);
          // Nothing may cut this wait short: the pin, and so the store, must outlast the slice.
          const part = await thread.read(gap);
          job.throwIfEnded();
          if (part !== undefined) sharing.scheduler.now(job, () => read.scan?.addPart(part));
          continue;
        }
        const next = ahead.isWorth ? read.next : undefined;
        const loaded = next && (await ahead.query(next, job, steps.count));
        const keys = await sharing.scheduler.slice(job, () =>
          read.read(pin, loaded?.keys ?? Infinity),
        );
        if (loaded !== undefined) steps.took(keys, loaded.ms);
      }
    } finally {
      thread?.close();
    }
  }

  #resultOf<T>(read: SlicedRead<T>): T {
    const { counts } = this.#parts;
    counts.ranges += read.ranges;
    if (read.ranges > 1) counts.txns += 1;
    return read.result;
  }
}
