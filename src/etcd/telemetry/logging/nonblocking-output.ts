import { writeSync } from 'node:fs';
import type { Clock } from '../../../base/clock.ts';
import type { LogDestination } from '../../../base/log.ts';
import { limits } from '../../config/limits.ts';

/**
 * Writes lines without blocking to a pipe, terminal or socket whose reader may stall. Unwritten
 * lines are buffered up to a limit; further lines are dropped, and their count is reported once the
 * buffer drains. Only `finish` waits for the reader, because a process's last lines say why it
 * ended.
 */
export class NonblockingOutput implements LogDestination {
  readonly #fd: number;
  readonly #clock: Clock;
  readonly #lostLines: (lines: number) => void;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #lost = 0;
  #stopRetrying: (() => void) | undefined;

  constructor(fd: number, clock: Clock, lostLines: (lines: number) => void) {
    this.#fd = fd;
    this.#clock = clock;
    this.#lostLines = lostLines;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waitingBytes > 0 && this.#waitingBytes + bytes.length > limits.logWaitingBytesMax) {
      this.#lost += 1;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (this.#waiting.length === 1) this.#writeWaiting();
    if (this.#waiting.length === 0) return;
    this.#stopRetrying ??= this.#clock.every(limits.logRetryMs, () => this.#retry());
  }

  /** Blocks until the buffer is empty or the reader stops making progress. */
  finish(): void {
    let idleMs = 0;
    while (this.#waiting.length > 0 && idleMs < limits.logLastWordsMs) {
      const before = this.#waitingBytes;
      this.#writeWaiting();
      if (this.#waitingBytes < before) idleMs = 0;
      else idleMs += limits.logRetryMs;
      if (this.#waiting.length > 0) Atomics.wait(pause, 0, 0, limits.logRetryMs);
    }
  }

  #retry(): void {
    this.#writeWaiting();
    if (this.#waiting.length > 0) return;
    this.#stopRetrying?.();
    this.#stopRetrying = undefined;
    const lost = this.#lost;
    this.#lost = 0;
    if (lost > 0) this.#lostLines(lost);
  }

  /** Writes as much as the reader accepts. If the reader is gone, the lines are discarded. */
  #writeWaiting(): void {
    for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
      const written = writeNow(this.#fd, first);
      this.#waitingBytes -= written;
      if (written < first.length) {
        this.#waiting[0] = first.subarray(written);
        return;
      }
      this.#waiting.shift();
    }
  }
}

const pause = new Int32Array(new SharedArrayBuffer(4));

function writeNow(fd: number, bytes: Buffer): number {
  try {
    return writeSync(fd, bytes);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 0 : bytes.length;
  }
}
