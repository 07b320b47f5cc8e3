import type { Clock } from '../../../base/clock.ts';

/**
 * A disk counts as slow while this many recent writes of the log have each waited `waitMs` for it.
 * A fast disk under a saturating load often stalls for 20 or 30 ms. Pacing would gain nothing
 * there, and would cost a tenth of the rate.
 */
const slow = { writes: 3, waitMs: 50, withinMs: 10 * 60_000 };
/** The volume's guard repeats its call at least once a second while room is short. */
const hurryMs = 2_000;
/** A log that has written nothing for this long leaves the whole disk to other work. */
const quietMs = 500;
/** Other work gets a turn at least this often, whatever the log does. */
const turnMsMax = 250;

/**
 * Shares a member's disk between its log and its other writes, such as a checkpoint's. Clients wait
 * for the log, and a disk serves requests in the order of their arrival. So on a slow disk, other
 * work writes in small portions, each of them right after a write of the log:
 *
 *   log     ██    ██    ██    ██
 *   other     ▒▒    ▒▒    ▒▒    ▒▒
 *
 * The disk's speed needs no setting: the times of the log's own writes show it.
 */
export class DiskShare {
  readonly clock: Clock;
  /** All that the log has written durably. */
  loggedBytes = 0;
  readonly #idleMs: () => number;
  #isLogWriting = false;
  #idleAtBeginMs = 0;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  /** When the last slow writes ended, the oldest first. */
  readonly #slowAtMs: number[] = Array(slow.writes).fill(Number.NEGATIVE_INFINITY);
  #hurriedAtMs = Number.NEGATIVE_INFINITY;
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

  /** True while a large write would hold up clients. */
  get isContended(): boolean {
    const nowMs = this.clock.monotonicMs();
    const isLogBusy = this.#isLogWriting || nowMs - this.#loggedAtMs < quietMs;
    const isSlow = nowMs - (this.#slowAtMs[0] as number) < slow.withinMs;
    return isLogBusy && isSlow && nowMs - this.#hurriedAtMs >= hurryMs;
  }

  /** Holds no work back for a while. On a nearly full volume, only a checkpoint frees the log. */
  hurry(): void {
    this.#hurriedAtMs = this.clock.monotonicMs();
  }

  logWriteBegan(): void {
    this.#isLogWriting = true;
    this.#idleAtBeginMs = this.#idleMs();
  }

  /** Call it after a write that has failed too. */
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

  /** For work that somebody waits for: it may also use the gaps between the log's writes. */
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
