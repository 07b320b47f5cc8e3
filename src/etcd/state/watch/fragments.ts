/** Room for the response header and the scalar fields of a response with events. */
const HEADER_BYTES = 64;

/**
 * Cuts the events of one response into fragments that stay below `bytesMax`, at least one event
 * each. A response that is small enough, or has one event only, stays whole.
 */
export class Fragments {
  /** The size of the events so far. */
  bytes = 0;
  /** Where each fragment but the first starts. */
  readonly cuts: number[] = [];
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(eventBytes: number): void {
    const filled = this.bytes - (this.cuts.at(-1) ?? 0);
    if (filled > 0 && HEADER_BYTES + filled + eventBytes >= this.#bytesMax)
      this.cuts.push(this.bytes);
    this.bytes += eventBytes;
  }
}
