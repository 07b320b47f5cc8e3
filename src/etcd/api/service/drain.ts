import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';

/** Extra time for load balancers, which notice a failing `/readyz` later than a deleted pod. */
const PROBES_MS = 2_000;
/** Clients get this long to read the GOAWAY and to finish their requests. */
const LAST_REQUESTS_MS = 500;
/**
 * A member that has not been removed after this long becomes ready again, because its operator may
 * have died.
 */
const REMOVAL_MS = 15_000;

/**
 * Moves a member's clients elsewhere before it is removed from the cluster. A removed member can
 * serve nothing, so `--shutdown-delay` alone would come too late. The member serves throughout.
 */
export class Drain {
  readonly #delayMs: number;
  readonly #clock: Clock;
  readonly #log: Log;
  #running: Promise<void> | undefined;
  #unreadyUntilMs = -Infinity;
  /**
   * Asks the connected clients to reconnect. The code that owns the client ports sets this
   * function.
   */
  dismissClients = (): void => {};

  constructor(delayMs: number, clock: Clock, log: Log) {
    this.#delayMs = delayMs;
    this.#clock = clock;
    this.#log = log;
  }

  get isUnready(): boolean {
    return this.#running !== undefined || this.#clock.monotonicMs() < this.#unreadyUntilMs;
  }

  /** A member without `--shutdown-delay` is assumed to have no load balancer, and does nothing. */
  async run(): Promise<void> {
    if (this.#delayMs === 0) return;
    this.#running ??= this.#drain();
    await this.#running;
  }

  async #drain(): Promise<void> {
    this.#log.info('draining clients before a removal', { 'delay-ms': this.#delayMs });
    await this.#clock.after(PROBES_MS + this.#delayMs);
    this.dismissClients();
    await this.#clock.after(LAST_REQUESTS_MS);
    this.#unreadyUntilMs = this.#clock.monotonicMs() + REMOVAL_MS;
    this.#running = undefined;
  }
}
