type StepBounds = { readonly min: number; readonly max: number; readonly quickMs: number };

/** An adaptive batch size for work that may wait for the disk. It grows while steps are fast. */
export class StepSize {
  count: number;
  readonly #bounds: StepBounds;

  constructor(bounds: StepBounds) {
    this.#bounds = bounds;
    this.count = bounds.min;
  }

  /** A step of `count` items took `ms`. One that was short of items says nothing by being quick. */
  took(count: number, ms: number): void {
    const { min, max, quickMs } = this.#bounds;
    const wanted = ms < quickMs ? Math.max(this.count, 2 * count) : count >> 2;
    this.count = Math.min(Math.max(wanted, min), max);
  }
}
