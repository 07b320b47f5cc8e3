import type { ClientRequest } from 'node:http';
import type { Clock } from '../../../base/clock.ts';
import { drained } from '../../../base/system/node-http.ts';
import type { EndingReason } from '../../telemetry/calls/ending-reasons.ts';
import { LocalCloseError } from './local-close-error.ts';

/**
 * Bytes are handed to a socket in slices of this size. Node reports only a finished write, so one
 * large write would show no progress.
 */
export const sliceBytes = 1024 * 1024;
/**
 * Linux's largest send buffer by default. The process cannot see when the bytes in that buffer are
 * sent.
 */
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;
/** The slowest supported link, 1 Mbit/s. */
const SLOWEST_BYTES_PER_MS = 125;

/** How long the slowest supported link needs to drain the socket's buffer after `sentBytes`. */
export function socketDrainMs(sentBytes = BUFFERED_BYTES_MAX): number {
  return Math.ceil(Math.min(sentBytes, BUFFERED_BYTES_MAX) / SLOWEST_BYTES_PER_MS);
}

/** Writes the body of a request, and ends the request if it makes no progress. */
export class Upload {
  readonly #post: ClientRequest;
  readonly #clock: Clock;
  readonly #reason: EndingReason;
  #sentBytes = 0;
  #timer: AbortController | undefined;
  #isDone = false;

  constructor(post: ClientRequest, clock: Clock, reason: EndingReason) {
    this.#post = post;
    this.#clock = clock;
    this.#reason = reason;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** Resolves when the socket has taken the bytes or is closed. Each slice gets `timeoutMs`. */
  async write(bytes: Uint8Array, timeoutMs: number): Promise<void> {
    for (let at = 0; at < bytes.length && !this.#post.destroyed; at += sliceBytes) {
      const slice = bytes.subarray(at, at + sliceBytes);
      this.#sentBytes += slice.length;
      this.expectProgress(timeoutMs);
      if (!this.#post.write(slice)) await drained(this.#post);
    }
  }

  /**
   * Replaces the deadline. The timeout starts once the slowest link would have sent the bytes that
   * the socket has buffered.
   */
  expectProgress(timeoutMs: number): void {
    if (this.#isDone) return;
    const waitMs = timeoutMs + socketDrainMs(this.#sentBytes);
    const expire = (): void => {
      const text = `no progress for ${Math.round(waitMs / 1_000)}s after ${this.#sentBytes} bytes`;
      this.#post.destroy(new LocalCloseError(this.#reason, text));
    };
    this.#timer?.abort();
    this.#timer = new AbortController();
    this.#clock.after(waitMs, this.#timer.signal).then(expire, () => {});
  }

  done(): void {
    this.#isDone = true;
    this.#timer?.abort();
  }
}
