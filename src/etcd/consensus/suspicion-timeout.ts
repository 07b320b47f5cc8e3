/** The shortest silence that raises a suspicion, in heartbeats. Two in a row are then missing. */
const HEARTBEATS_MIN = 2.5;
/**
 * Delays have a long tail. A machine that is often 80 ms late, as under a CPU limit, is sometimes
 * several times as late.
 */
const DELAY_FACTOR = 6;
const DELAY_HALF_LIFE_MS = 5_000;
/** A rare long pause, such as a garbage collection, comes again and may then be longer. */
const PAUSE_FACTOR = 1.5;
const PAUSE_HALF_LIFE_MS = 300_000;

/**
 * Decides how long a leader may be silent before it is suspected. The time grows at once with the
 * delays that this member sees, and shrinks slowly. With heartbeats of 100 ms it is 250 ms on a
 * calm machine, 400 ms with 50 ms of jitter, and the election timeout if heartbeats come 150 ms
 * late.
 *
 * A delay of an election timeout or more was an outage, and says nothing about the next delay.
 */
export class SuspicionTimeout {
  readonly #heartbeatMs: number;
  readonly #electionTimeoutMs: number;
  readonly #delay = new FadingPeak(DELAY_HALF_LIFE_MS);
  readonly #pause = new FadingPeak(PAUSE_HALF_LIFE_MS);

  constructor(heartbeatMs: number, electionTimeoutMs: number) {
    this.#heartbeatMs = heartbeatMs;
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  /** Records the time between two heartbeats, or between two ticks of this member. */
  sawInterval(ms: number, nowMs: number): void {
    if (ms >= this.#electionTimeoutMs) return;
    const mostMs = this.#electionTimeoutMs / DELAY_FACTOR;
    this.#delay.add(Math.min(ms - this.#heartbeatMs, mostMs), nowMs);
  }

  /** Records a silence after which the leader turned out to be alive. */
  sawPause(ms: number, nowMs: number): void {
    if (ms < this.#electionTimeoutMs) this.#pause.add(ms, nowMs);
  }

  /**
   * The timeout that a leader asks its followers to use. With half a CPU, any step of the leader
   * can take twice as long.
   */
  askedMs(cpus: number, nowMs: number): number {
    const leastMs = (HEARTBEATS_MIN * this.#heartbeatMs) / Math.min(1, cpus);
    return Math.ceil(Math.max(leastMs, this.#heartbeatMs + DELAY_FACTOR * this.#delay.at(nowMs)));
  }

  /** The timeout that a follower uses for a leader that has asked for `askedMs`. */
  grantedMs(askedMs: number, nowMs: number): number {
    return Math.max(askedMs, this.askedMs(1, nowMs), PAUSE_FACTOR * this.#pause.at(nowMs));
  }
}

class FadingPeak {
  readonly #halfLifeMs: number;
  #peak = 0;
  #sinceMs = 0;

  constructor(halfLifeMs: number) {
    this.#halfLifeMs = halfLifeMs;
  }

  add(value: number, nowMs: number): void {
    if (value <= 0 || value <= this.at(nowMs)) return;
    this.#peak = value;
    this.#sinceMs = nowMs;
  }

  at(nowMs: number): number {
    return this.#peak * 2 ** ((this.#sinceMs - nowMs) / this.#halfLifeMs);
  }
}
