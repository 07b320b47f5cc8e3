import type { Clock } from '../../../base/clock.ts';
import { limits } from '../../config/limits.ts';
import type { Watcher } from './watcher.ts';

type OwedParts = {
  readonly clock: Clock;
  /**
   * The watchers that have not got all published events. It leaves out those in a large fan-out,
   * which is a very large set of watchers of one key or range (large-fan-outs.ts).
   */
  readonly behind: () => readonly Watcher[];
  /** The oldest revision that a large fan-out has missed. */
  readonly fanOutRevision: () => number;
};

const checkMs = 20;
/** A watcher that reads more slowly than others write must not keep the store from shrinking. */
const owedMsMax = 30_000;

/**
 * Delays a compaction's deletions until active watchers have received the events. A watcher that
 * was up to date falls behind whenever the member sends it a large batch over several turns of the
 * event loop, so its events are kept while its client keeps reading.
 */
export class CompactionHold {
  readonly #parts: OwedParts;
  #last: Promise<void> = Promise.resolve();

  constructor(parts: OwedParts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the active watchers have got all events up to `revision`, or `signal` aborts. The
   * first check runs after the current batch of entries has been published.
   */
  sent(revision: number, signal: AbortSignal): Promise<void> {
    const untilMs = this.#parts.clock.monotonicMs() + owedMsMax;
    this.#last = this.#last.then(() => this.#wait(revision, untilMs, signal));
    return this.#last;
  }

  async #wait(revision: number, untilMs: number, signal: AbortSignal): Promise<void> {
    const { clock, behind, fanOutRevision } = this.#parts;
    const mayWait = (): boolean => !signal.aborted && clock.monotonicMs() < untilMs;
    const rest = (): Promise<void> => clock.after(checkMs, signal).catch(() => {});
    const isOwed = (watcher: Watcher): boolean =>
      watcher.wasSynced &&
      watcher.isBehind &&
      watcher.nextRevision <= revision &&
      watcher.stream.unreadMs < limits.sharing.stalledMs;
    while (fanOutRevision() <= revision && mayWait()) await rest();
    for (const watcher of behind()) while (isOwed(watcher) && mayWait()) await rest();
  }
}
