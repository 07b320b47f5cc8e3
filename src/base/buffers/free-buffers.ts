/** A pool of reusable buffers of one size: last in, first out. */
export class FreeBuffers {
  readonly #bytes: number;
  readonly #countMax: number;
  readonly #free: Buffer[] = [];
  /** The number of buffers that have stayed free since the last `trim`. */
  #spare = 0;

  constructor(bytes: number, countMax: number) {
    this.#bytes = bytes;
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#free.length;
  }

  /** Allocates if none is free. The contents are arbitrary. */
  take(): Buffer {
    const buffer = this.#free.pop();
    this.#spare = Math.min(this.#spare, this.#free.length);
    return buffer ?? Buffer.allocUnsafeSlow(this.#bytes);
  }

  /** Ignores a buffer of another size, and one beyond `countMax`. */
  give(buffer: Buffer): void {
    if (buffer.length !== this.#bytes) return;
    if (this.#free.length < this.#countMax) this.#free.push(buffer);
  }

  /**
   * Drops `spare` free buffers, but leaves at least `kept`. By default, it drops as many as have
   * stayed unused since the last call.
   */
  trim(kept: number, spare = this.#spare): void {
    this.#free.splice(0, Math.max(0, Math.min(spare, this.#free.length - kept)));
    this.#spare = this.#free.length;
  }
}
