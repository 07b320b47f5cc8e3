/**
 * Long work as a generator that yields where it may pause. The work between two pauses is called a
 * slice. No iterator over the store may stay open across a yield.
 */
export type Steps<T> = Generator<undefined, T, undefined>;

/** The keys and bytes that the current slice may still visit. */
export class Budget {
  keys: number;
  bytes: number;

  constructor(keys = Number.POSITIVE_INFINITY, bytes = Number.POSITIVE_INFINITY) {
    this.keys = keys;
    this.bytes = bytes;
  }

  get isSpent(): boolean {
    return this.keys <= 0 || this.bytes <= 0;
  }

  /** Returns true if the slice must end. */
  spend(keys: number, bytes = 0): boolean {
    this.keys -= keys;
    this.bytes -= bytes;
    return this.isSpent;
  }

  /** Begins the next slice. */
  renew(keys: number, bytes: number): void {
    this.keys = keys;
    this.bytes = bytes;
  }
}

/** Runs the work to its end without pausing. */
export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
