import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { formatId } from '../../../proto/ids.ts';

type CorruptionMonitorOptions = {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly log: Log;
  readonly isLeader: () => boolean;
  /** Interval between comparisons of whole stores; 0 disables them. */
  readonly periodicMs: number;
  /** Interval between comparisons of compactions; undefined disables them. */
  readonly compactHashMs: number | undefined;
  readonly checks: {
    periodicCheck(): Promise<void>;
    compactHashCheck(): Promise<void>;
  };
};

/** Schedules corruption checks. The timers run on every member, but only the leader checks. */
export class CorruptionMonitor {
  readonly #options: CorruptionMonitorOptions;
  readonly #stopping = new AbortController();
  #stopPeriodic: () => void = () => {};
  #checking = false;

  constructor(options: CorruptionMonitorOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, log, memberId, periodicMs, compactHashMs } = this.#options;
    if (periodicMs > 0) {
      log.info('enabled corruption checking', {
        'local-member-id': formatId(memberId),
        'interval-ms': periodicMs,
      });
      this.#stopPeriodic = clock.every(periodicMs, () => void this.#checkPeriodically());
    }
    if (compactHashMs !== undefined) void this.#checkCompactions(compactHashMs);
  }

  stop(): void {
    this.#stopPeriodic();
    this.#stopping.abort();
  }

  /** Skips the tick if the previous check is still running. */
  async #checkPeriodically(): Promise<void> {
    if (this.#checking || !this.#options.isLeader()) return;
    this.#checking = true;
    try {
      await this.#options.checks.periodicCheck();
    } catch (error) {
      this.#warn('failed to check hash KV', error);
    } finally {
      this.#checking = false;
    }
  }

  /** The interval starts when the previous check ends. */
  async #checkCompactions(everyMs: number): Promise<void> {
    const { clock, isLeader, checks } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await clock.after(everyMs, signal).catch(() => {});
      if (signal.aborted || !isLeader()) continue;
      await checks
        .compactHashCheck()
        .catch((error: unknown) => this.#warn('failed to check compaction hashes', error));
    }
  }

  #warn(message: string, error: unknown): void {
    if (!this.#stopping.signal.aborted) this.#options.log.warn(message, { error });
  }
}
