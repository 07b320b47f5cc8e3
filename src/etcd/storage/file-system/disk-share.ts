import type { Clock } from '../../../base/clock.ts';

/**
 * A disk counts as slow while this many recent WAL writes have each waited `waitMs` for it. A fast
 * disk under a saturating load often stalls for 20 or 30 ms. Holding other writes back would gain
 * nothing on such a disk, and would cost a tenth of the throughput.
 */
const slow = { writes: 3, waitMs: 50, withinMs: 10 * 60_000 };
/** A disk also counts as slow if a probe has waited this long for it. */
const probeMsMax = 125;
/**
 * How long `hurry` lasts. While space is short, volume-guard.ts causes a call at least once a
 * second.
 */
const hurryMs = 2_000;
/** When the WAL has written nothing for this long, other work does not wait for turns. */
const quietMs = 500;
/** Other work gets a turn at least this often, whatever the log does. */
const turnMsMax = 250;

/**
 * Shares a member's disk between its log and its other writes, such as those of a checkpoint (a
 * sync of the store). Clients wait for the log, and a disk serves requests in the order of their
 * arrival. So on a slow disk, other work writes in small portions, each portion right after a write
 * of the log:
 *
 *   log     ██    ██    ██    ██
 *   other     ▒▒    ▒▒    ▒▒    ▒▒
 *
 * The disk's speed needs no setting. The times of the log's own writes show it, and so does
 * `probe`.
 */
export class DiskShare {
  readonly clock: Clock;
  /** The total number of bytes that the WAL has written durably. */
  loggedBytes = 0;
  readonly #idleMs: () => number;
  #isLogWriting = false;
  #idleAtBeginMs = 0;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  /** When the last slow writes ended, the oldest first. */
  readonly #slowAtMs: number[] = Array(slow.writes).fill(Number.NEGATIVE_INFINITY);
  #hurriedAtMs = Number.NEGATIVE_INFINITY;
  #probedAtMs = Number.NEGATIVE_INFINITY;
  #turn: PromiseWithResolvers<void> | undefined;
  #hasTimer = false;

  /**
   * `idleMs` is the total time that the event loop has had nothing to do. Only such time counts as
   * waiting for the disk, so a long garbage collection does not make a fast disk look slow.
   */
  constructor(clock: Clock, idleMs: () => number) {
    this.clock = clock;
    this.#idleMs = idleMs;
  }

  /** True while a large write would hold up the log's next write. */
  get isSlow(): boolean {
    const nowMs = this.clock.monotonicMs();
    const wasSlow = nowMs - (this.#slowAtMs[0] as number) < slow.withinMs;
    return wasSlow && nowMs - this.#hurriedAtMs >= hurryMs;
  }

  /** True while the disk is slow and the log is using it. */
  get isContended(): boolean {
    const isLogBusy = this.#isLogWriting || this.clock.monotonicMs() - this.#loggedAtMs < quietMs;
    return isLogBusy && this.isSlow;
  }

  /** True if the disk's speed is unknown. A light log never waits, even on a slow disk. */
  get needsProbe(): boolean {
    const knownAtMs = Math.max(this.#probedAtMs, this.#slowAtMs[0] as number);
    return this.clock.monotonicMs() - knownAtMs >= slow.withinMs;
  }

  /** Writes these portions in turn, and stops as soon as they show that the disk is slow. */
  async probe(portions: readonly (() => Promise<void>)[]): Promise<void> {
    const idleAtBeginMs = this.#idleMs();
    for (const write of portions) {
      await write();
      if (this.#idleMs() - idleAtBeginMs < probeMsMax) continue;
      this.#slowAtMs.fill(this.clock.monotonicMs());
      return;
    }
    this.#probedAtMs = this.clock.monotonicMs();
  }

  /**
   * Stops holding other work back for a while. A nearly full volume needs its checkpoint quickly,
   * because only a checkpoint lets WAL segments be removed.
   */
  hurry(): void {
    this.#hurriedAtMs = this.clock.monotonicMs();
  }

  logWriteBegan(): void {
    this.#isLogWriting = true;
    this.#idleAtBeginMs = this.#idleMs();
  }

  /** Must be called after a failed write too. */
  logWriteEnded(bytes: number): void {
    this.#isLogWriting = false;
    this.loggedBytes += bytes;
    this.#loggedAtMs = this.clock.monotonicMs();
    if (this.#idleMs() - this.#idleAtBeginMs >= slow.waitMs) {
      this.#slowAtMs.shift();
      this.#slowAtMs.push(this.#loggedAtMs);
    }
    this.#giveTurn();
  }

  /**
   * Waits only if a WAL write is running on a slow disk. Work that a caller waits for calls this
   * instead of `nextTurn`, and so also uses the idle time between WAL writes.
   */
  async gap(): Promise<void> {
    if (this.#isLogWriting && this.isContended) await this.nextTurn();
  }

  /** Resolves when the log's next write has ended, or after `turnMsMax`. */
  nextTurn(): Promise<void> {
    this.#turn ??= Promise.withResolvers();
    if (!this.#hasTimer) {
      // One timer serves many turns, because there can be thousands in a second.
      this.#hasTimer = true;
      void this.clock.after(turnMsMax).then(() => {
        this.#hasTimer = false;
        this.#giveTurn();
      });
    }
    return this.#turn.promise;
  }

  #giveTurn(): void {
    this.#turn?.resolve();
    this.#turn = undefined;
  }
}
