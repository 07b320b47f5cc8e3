/**
 * Hands out short byte strings from shared blocks, because allocating costs more than filling them.
 * Blocks are small and never reused: one long-lived string keeps its whole block alive.
 */
export class Slab {
  /** The current block. After `reserve`, write into it from the returned offset on. */
  bytes = new Uint8Array(0);
  /** Cached, because reading an array's `buffer` is a call into the runtime. */
  #memory = this.bytes.buffer;
  #used = 0;

  reserve(bytesMax: number): number {
    if (this.#used + bytesMax > this.bytes.length) {
      this.#memory = Buffer.allocUnsafeSlow(Math.max(bytesMax, blockBytes)).buffer;
      this.bytes = new Uint8Array(this.#memory);
      this.#used = 0;
    }
    return this.#used;
  }

  /**
   * Marks the bytes up to `end` as used, as `take` does, but without the cost of creating a view.
   */
  keep(end: number): void {
    this.#used = end;
  }

  /** A view of what was written. The next `reserve` starts at its end. */
  take(start: number, end: number): Uint8Array {
    this.#used = end;
    return new Uint8Array(this.#memory, start, end - start);
  }
}

const blockBytes = 32 * 1024;
