import type { Clock } from '../../../base/clock.ts';
import { EtcdError } from '../../../proto/errors.ts';

type LeaderUrlsOptions = {
  /** The current leader's peer URLs; none without a leader. */
  readonly urls: () => readonly string[];
  /** The timeout for the last URL that is tried. */
  readonly timeoutMs: number;
  readonly clock: Pick<Clock, 'timeout'>;
};

/** Sends a request to the leader by one of its peer URLs, of which some may be dead. */
export class LeaderUrls {
  readonly #options: LeaderUrlsOptions;
  /**
   * The URLs that have failed, the most recent last. They are tried after the others, so a silent
   * URL delays only one request.
   */
  #failed: readonly string[] = [];

  constructor(options: LeaderUrlsOptions) {
    this.#options = options;
  }

  /**
   * Tries the next URL after a failure, or after `patienceMs`. An EtcdError is the leader's answer,
   * so it is thrown without trying another URL.
   */
  async ask<T>(
    patienceMs: number,
    signal: AbortSignal | undefined,
    send: (url: string, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { urls, timeoutMs, clock } = this.#options;
    const ordered = urls().toSorted((a, b) => this.#failed.indexOf(a) - this.#failed.indexOf(b));
    let failure: unknown = new EtcdError('NoLeader');
    for (const url of ordered) {
      const timeout = clock.timeout(url === ordered.at(-1) ? timeoutMs : patienceMs);
      try {
        return await send(url, signal === undefined ? timeout : AbortSignal.any([signal, timeout]));
      } catch (error) {
        if (error instanceof EtcdError) throw error;
        // The URL counts as failed even if the caller gave up. Otherwise callers with short
        // deadlines would never get past a silent URL.
        this.#failed = [...this.#failed.filter((one) => one !== url && ordered.includes(one)), url];
        if (signal?.aborted === true) throw error;
        failure = error;
      }
    }
    throw failure;
  }
}
