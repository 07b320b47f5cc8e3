import { percentile } from '../../support/percentile.ts';

/** Collects latencies in milliseconds; made for millions of them. */
export class Latencies {
  #values = new Float64Array(4096);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(milliseconds: number): void {
    if (this.#count === this.#values.length) {
      const larger = new Float64Array(2 * this.#count);
      larger.set(this.#values);
      this.#values = larger;
    }
    this.#values[this.#count] = milliseconds;
    this.#count += 1;
  }

  /** `share` 0.5 is the median, 1 the worst. It is 0 if there are none. */
  percentile(share: number): number {
    return this.#count === 0 ? 0 : percentile(this.#values.subarray(0, this.#count), share);
  }
}
