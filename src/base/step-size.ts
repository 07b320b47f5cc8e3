type StepBounds = { readonly min: number; readonly max: number; readonly quickMs: number };

/** An adaptive batch size for work that may wait for the disk. It grows while steps are fast. */
export class StepSize {
  count: number;
  readonly #bounds: StepBounds;

  constructor(bounds: StepBounds) {
    this.#bounds = bounds;
    this.count = bounds.min;
  }

  /**
   * Records that a step of `count` items took `ms`. A step with fewer items than allowed may be
   * quick for that reason alone, so the size grows only to twice the items that were done.
   */
  took(count: number, ms: number): void {
    const { min, max, quickMs } = this.#bounds;
    const wanted = ms < quickMs ? Math.max(this.count, 2 * count) : count >> 2;
    this.count = Math.min(Math.max(wanted, min), max);
  }
}
