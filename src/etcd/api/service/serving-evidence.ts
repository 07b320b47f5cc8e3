import type { Clock } from '../../../base/clock.ts';

/**
 * The least time between the first and the last piece of evidence. This and the times below are in
 * election timeouts.
 */
const SPAN = 0.75;
/** A drain begins only on fresh evidence, and then survives a few lost or late answers. */
const EXPIRY = { toBegin: 1, toContinue: 3 };

/**
 * Collects evidence that another member serves. A member that cannot serve needs such evidence
 * before it drains, that is, sends its clients elsewhere. One piece of evidence is not enough. When
 * a quorum returns, the others may serve a moment before this member does, and a paused member
 * answers old questions all at once. So the pieces of evidence must span most of an election
 * timeout.
 */
export class ServingEvidence {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #electionTimeoutMs: number;
  #run: { readonly firstMs: number; readonly lastMs: number; readonly source: string } | undefined;

  constructor(clock: Pick<Clock, 'monotonicMs'>, electionTimeoutMs: number) {
    this.#clock = clock;
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  /** Records that another member serves right now. `source` says how that is known, for the log. */
  add(source: string): void {
    const nowMs = this.#clock.monotonicMs();
    this.#run = { firstMs: this.#run?.firstMs ?? nowMs, lastMs: nowMs, source };
  }

  clear(): void {
    this.#run = undefined;
  }

  /** Drops expired evidence. Returns the latest source if the rest is enough for a drain. */
  weigh(isDraining: boolean): string | undefined {
    if (this.#run === undefined) return undefined;
    const { firstMs, lastMs, source } = this.#run;
    const expiryMs = EXPIRY[isDraining ? 'toContinue' : 'toBegin'] * this.#electionTimeoutMs;
    if (this.#clock.monotonicMs() - lastMs > expiryMs) this.#run = undefined;
    return this.#run && lastMs - firstMs >= SPAN * this.#electionTimeoutMs ? source : undefined;
  }
}
