import type { Clock } from '../../../base/clock.ts';
import type { Log, LogFields } from '../../../base/log.ts';
import { limits } from '../../config/limits.ts';

/**
 * Samples as etcd's log does: for each message, the first hundred per second and then every
 * hundredth. A slow disk makes every request slow, and logging each would slow them further.
 */
export class SampledLog {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #seen = new Map<string, { sinceMs: number; count: number }>();

  constructor(log: Log, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  warn(message: string, fields: () => LogFields): void {
    if (this.#isDue(message)) this.#log.warn(message, fields());
  }

  info(message: string, fields: () => LogFields): void {
    if (this.#isDue(message)) this.#log.info(message, fields());
  }

  /** Debug lines are never sampled. */
  debug(message: string, fields: LogFields): void {
    this.#log.debug(message, fields);
  }

  #isDue(message: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    let seen = this.#seen.get(message);
    if (seen === undefined || nowMs - seen.sinceMs >= 1_000) {
      seen = { sinceMs: nowMs, count: 0 };
      this.#seen.set(message, seen);
    }
    seen.count += 1;
    const { first, thereafter } = limits.sampledLog;
    return seen.count <= first || (seen.count - first) % thereafter === 0;
  }
}
