import type { Writable } from 'node:stream';
import { drained } from '../../../base/system/node-http.ts';
import { limits } from '../../config/limits.ts';
import type { Job } from '../../scheduling/job.ts';
import type { Backlog, MemoryHold } from '../../scheduling/memory-account.ts';
import type { Scheduler } from '../../scheduling/scheduler.ts';
import type { SharedBytes } from '../../scheduling/shared-bytes.ts';
import type { Sharing } from '../../scheduling/sharing.ts';

/** Text that is made as it is sent. `bytes` is the size of the message that it is made from. */
type Pending = {
  readonly chunks: Iterator<string>;
  readonly bytes: number;
  /** The parts of the message that may be shared with other responses. */
  readonly parts: readonly Uint8Array[];
};

/**
 * Sends the JSON of one response, one chunk at a time. A chunk is sent when the scheduler gives the
 * client its turn and the client has read the previous chunk. Unsent data is counted in the memory
 * account (the budget for memory that clients hold) until the response closes.
 */
export class JsonWriter implements Backlog {
  /** Called with the reason if a message cannot be converted. The response is then destroyed. */
  onError: (error: unknown) => void = () => {};
  readonly #response: Writable;
  readonly #scheduler: Scheduler;
  readonly #job: Job;
  readonly #hold: MemoryHold;
  readonly #shared: SharedBytes;
  readonly #pending: Pending[] = [];
  #pendingBytes = 0;
  #sending: Promise<void> | undefined;
  #hasMoved = true;

  constructor(response: Writable, { scheduler, memory }: Sharing, job: Job) {
    this.#response = response;
    this.#scheduler = scheduler;
    this.#job = job;
    this.#hold = memory.backlog(job.client, this);
    this.#shared = memory.shared;
    if (response.destroyed) job.cancel();
    response.on('drain', () => this.#moved());
    response.on('close', () => this.#close());
  }

  get hasRoom(): boolean {
    return this.#pendingBytes < limits.http2StreamQueueBytes && !this.#response.writableNeedDrain;
  }

  /**
   * Sends the text of a short message. It is sent at once if this turn of the loop has time left.
   */
  write(bytes: number, text: () => string): void {
    if (this.#sending !== undefined || !this.#scheduler.hasTime)
      return this.writeChunks(bytes, only(text));
    this.#response.write(this.#scheduler.now(this.#job, text));
    this.#moved();
  }

  /**
   * Queues the text of a long message. `chunks` may yield an empty chunk, which means that it has
   * done some work and has nothing to send yet.
   */
  writeChunks(bytes: number, chunks: Iterator<string>, parts: readonly Uint8Array[] = []): void {
    if (this.#job.hasLeft) return;
    for (const part of parts) this.#shared.add(part, part.length);
    this.#pending.push({ chunks, bytes, parts });
    this.#pendingBytes += bytes;
    this.#count();
    this.#sending ??= this.#send();
  }

  /** Runs `send`, which sends a whole response of `bytes`, in the client's turn. */
  async whole(bytes: number, send: () => void): Promise<void> {
    this.#pendingBytes = bytes;
    this.#count();
    await this.#scheduler.slice(this.#job, send);
  }

  /** Resolves when all that was written has left, or the response has closed. */
  async drained(): Promise<void> {
    await this.#sending;
    if (this.#response.writableNeedDrain && !this.#job.hasLeft) await drained(this.#response);
  }

  /** Ends the response after all that was written. */
  async end(text?: string): Promise<void> {
    if (this.#sending !== undefined) await this.#sending;
    if (!this.#response.destroyed) this.#response.end(text);
  }

  stalledBytes(): number {
    const isStalled = !this.#hasMoved && this.#response.writableLength > 0;
    this.#hasMoved = false;
    return isStalled ? this.#hold.bytes : 0;
  }

  /**
   * Drops the response to free its memory. It is destroyed and not ended, so that the client cannot
   * mistake it for a complete one.
   */
  shed(): void {
    this.#response.destroy();
    // A pipelined response that never got the socket emits no `close`.
    this.#close();
  }

  #close(): void {
    this.#job.cancel();
    for (const pending of this.#pending.splice(0)) this.#forget(pending);
    this.#count();
  }

  #forget({ bytes, parts }: Pending): void {
    this.#pendingBytes -= bytes;
    for (const part of parts) this.#shared.add(part, -part.length);
  }

  async #send(): Promise<void> {
    try {
      do {
        if (this.#response.writableNeedDrain) await drained(this.#response);
        await this.#scheduler.slice(this.#job, () => this.#sendSome());
      } while (this.#pending.length > 0);
    } catch (error) {
      if (!this.#job.hasLeft) this.onError(error);
      this.shed();
    }
    this.#sending = undefined;
  }

  #sendSome(): void {
    for (let length = 0; length < limits.jsonChunkLength && this.#pending.length > 0; ) {
      const chunk = (this.#pending[0] as Pending).chunks.next();
      if (chunk.done === true) {
        this.#forget(this.#pending.shift() as Pending);
      } else if (chunk.value === '') {
        break;
      } else {
        length += chunk.value.length;
        this.#response.write(chunk.value);
      }
    }
    this.#moved();
  }

  #moved(): void {
    this.#hasMoved = true;
    this.#count();
  }

  /**
   * Text below the socket's high-water mark is not counted, because no event tells when it is sent.
   */
  #count(): void {
    const { writableNeedDrain, writableLength } = this.#response;
    const bytes = this.#pendingBytes + (writableNeedDrain ? writableLength : 0);
    this.#hold.set(this.#job.hasLeft ? 0 : bytes);
  }
}

function* only(text: () => string): Iterator<string> {
  yield text();
}
