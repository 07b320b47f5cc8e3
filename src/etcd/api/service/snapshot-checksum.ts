import { createHash } from 'node:crypto';
import type { Task } from '../../scheduling/thread-task.ts';
import type { ThreadSlot } from '../../scheduling/threads.ts';

type Bytes = Uint8Array<ArrayBuffer>;

/**
 * Hashes each batch and returns its buffer. Called without a batch, it returns the SHA-256 of all
 * batches.
 */
export const checksumTask: Task<Bytes | undefined, Bytes> = {
  name: 'checksum',
  begin: () => {
    const hash = createHash('sha256');
    return {
      slice: (batch) => {
        if (batch === undefined) return { value: hash.digest(), moved: [] };
        hash.update(batch);
        return { value: batch, moved: [batch.buffer] };
      },
    };
  },
};

const batchBytes = 512 * 1024;
/**
 * The most batches that may wait for the thread. This many keep the thread busy while the event
 * loop serves other clients.
 */
const batchesMax = 8;

/** A snapshot's SHA-256, computed on a thread while the event loop builds and sends the file. */
export class ThreadChecksum {
  readonly #slot: ThreadSlot<Bytes | undefined, Bytes>;
  /** Oldest first. */
  readonly #sent: Promise<Bytes | undefined>[] = [];
  #batch = new Uint8Array(batchBytes);
  #filled = 0;

  constructor(slot: ThreadSlot<Bytes | undefined, Bytes>) {
    this.#slot = slot;
  }

  /** Copies a blob, which must be no larger than a batch. */
  async update(blob: Uint8Array): Promise<void> {
    if (this.#filled + blob.length > batchBytes) {
      this.#send();
      const free = this.#sent.length < batchesMax ? undefined : await this.#sent.shift();
      this.#batch = new Uint8Array(free?.buffer ?? new ArrayBuffer(batchBytes));
    }
    this.#batch.set(blob, this.#filled);
    this.#filled += blob.length;
  }

  /** Returns the SHA-256, or undefined if the thread has ended. */
  digest(): Promise<Uint8Array | undefined> {
    this.#send();
    return this.#slot.run(undefined);
  }

  #send(): void {
    this.#sent.push(this.#slot.run(this.#batch.subarray(0, this.#filled), [this.#batch.buffer]));
    this.#filled = 0;
  }
}
