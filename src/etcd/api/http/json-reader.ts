import type { Readable } from 'node:stream';
import { EtcdError } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import { type Job, unrefusableJob } from '../../scheduling/job.ts';
import type { InboundMemory } from '../../scheduling/memory-account.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import { endedFor } from '../../telemetry/calls/endings.ts';
import { JsonSplitter } from './json-stream.ts';

export type JsonReaderParts = {
  readonly body: Readable;
  readonly bytesMax: number;
  readonly sharing: Sharing;
  /** Called only for a long request. */
  readonly client: () => Client;
  /** Returns false if no further value is wanted. */
  readonly onValue: (text: string) => boolean;
  readonly onEnd: () => void;
  /** Also receives errors that `onValue` and `onEnd` throw. No callback is called after it. */
  readonly onError: (error: unknown) => void;
};

/**
 * Reads the JSON values of a request's body. A long chunk is parsed when the scheduler gives the
 * client its turn, and an incomplete value is counted in the memory account (the budget for memory
 * that clients hold). After an error or the last wanted value, the rest of the body is read and
 * ignored. That keeps the connection usable, and lets a WebSocket's call end when its client
 * leaves.
 */
export class JsonReader {
  readonly #parts: JsonReaderParts;
  /** Undefined once the rest of the body is being ignored. */
  #splitter: JsonSplitter | undefined;
  #job: Job | undefined;
  #arrivals: InboundMemory | undefined;
  #isQueued = false;
  #isPaused = false;
  #hasFailed = false;

  constructor(parts: JsonReaderParts) {
    const { body } = parts;
    this.#parts = parts;
    this.#splitter = new JsonSplitter(parts.bytesMax);
    body.on('data', (chunk: Buffer) => this.#arrived(chunk));
    // Node reports the end even while the last chunk is still waiting in the scheduler.
    body.on('end', () => this.#isQueued || this.#ended());
    body.on('close', () => body.readableEnded || this.ignoreRest());
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    if (isPaused || this.#isQueued) this.#parts.body.pause();
    else this.#parts.body.resume();
  }

  ignoreRest(): void {
    this.#splitter = undefined;
    this.#count(0);
  }

  #arrived(chunk: Buffer): void {
    const { body, sharing } = this.#parts;
    if (this.#splitter === undefined) return;
    const read = (): void => this.#read(this.#splitter?.push(chunk));
    if (chunk.length + this.#splitter.heldLength <= limits.jsonUnqueuedBytes) return read();
    if (sharing.scheduler.hasTime) return sharing.scheduler.now(this.#ownJob(), read);
    this.#isQueued = true;
    body.pause();
    sharing.scheduler.later(this.#ownJob(), () => {
      read();
      this.#isQueued = false;
      if (body.readableEnded) this.#ended();
      else this.setPaused(this.#isPaused);
    });
  }

  #read(values: Iterable<string> | undefined): void {
    try {
      for (const text of values ?? []) if (!this.#parts.onValue(text)) return this.ignoreRest();
      if (!this.#count(this.#splitter?.heldLength ?? 0))
        throw endedFor('request-memory', new EtcdError('RequestTooManyRequests'));
    } catch (error) {
      this.#fail(error);
    }
  }

  #ended(): void {
    this.#read(this.#splitter?.finish());
    this.ignoreRest();
    try {
      if (!this.#hasFailed) this.#parts.onEnd();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    this.#hasFailed = true;
    this.ignoreRest();
    this.#parts.onError(error);
  }

  /** Counts `length` characters in the memory account. Returns false if it has no room for them. */
  #count(length: number): boolean {
    const { memory } = this.#parts.sharing;
    const bytes = length > limits.jsonUnqueuedBytes ? length : 0;
    if (bytes > 0) this.#arrivals ??= memory.arrivals(this.#ownJob().client);
    return this.#arrivals?.add(bytes - this.#arrivals.bytes) ?? true;
  }

  #ownJob(): Job {
    return (this.#job ??= unrefusableJob('reading a JSON request', this.#parts.client()));
  }
}
