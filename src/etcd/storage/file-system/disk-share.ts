import type { Clock } from '../../../base/clock.ts';

/** A disk that takes this long for one write of the log counts as slow, for `slowForMs`. */
const slowWriteMs = 20;
const slowForMs = 10 * 60_000;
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
 * Nobody has to state the disk's speed: the times of the log's own writes show it.
 */
export class DiskShare {
  readonly clock: Clock;
  /** All that the log has written durably. */
  loggedBytes = 0;
  #isLogWriting = false;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #slowAtMs = Number.NEGATIVE_INFINITY;
  #turn: PromiseWithResolvers<void> | undefined;
  #hasTimer = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** True while a large write would hold up clients. */
  get isContended(): boolean {
    const nowMs = this.clock.monotonicMs();
    const isLogBusy = this.#isLogWriting || nowMs - this.#loggedAtMs < quietMs;
    return isLogBusy && nowMs - this.#slowAtMs < slowForMs;
  }

  logWriteBegan(): void {
    this.#isLogWriting = true;
  }

  logWriteEnded(bytes: number, ms: number): void {
    this.#isLogWriting = false;
    this.loggedBytes += bytes;
    this.#loggedAtMs = this.clock.monotonicMs();
    if (ms >= slowWriteMs) this.#slowAtMs = this.#loggedAtMs;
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
