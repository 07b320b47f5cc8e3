import type { LeaderElection, LeaseEnd } from './leader-election.ts';

/**
 * Holds several leases together; an operator acts only while it has all of them. All operators
 * acquire them in the same order, and renew those they have while waiting for the next.
 *
 * The first lease elects an operator pod within an installation. The second elects one of the
 * installations that manage the same clusters, which would otherwise change two members at once.
 */
export class Leadership {
  readonly #elections: readonly LeaderElection[];
  readonly #ends: Promise<LeaseEnd>[] = [];

  constructor(elections: readonly LeaderElection[]) {
    this.#elections = elections;
  }

  get isLeading(): boolean {
    return this.#elections.every(({ isLeading }) => isLeading);
  }

  /**
   * Resolves when all leases are held. Rejects if a lease is lost meanwhile, or the signal aborts.
   */
  async acquire(signal: AbortSignal): Promise<void> {
    const lost = new AbortController();
    // An uninstalled operator loses its rights before it can release its leases. Observing them
    // all now lets them expire together instead of one after the other.
    for (const election of this.#elections.slice(1)) await election.observe(signal);
    for (const election of this.#elections) {
      await election.acquire(AbortSignal.any([signal, lost.signal]));
      const end = election.hold(signal);
      this.#ends.push(end);
      void end.then((how) => how !== 'aborted' && lost.abort(new Error('a lease was lost')));
    }
  }

  /** Resolves when any lease ends; the operator must not act after that. */
  hold(): Promise<LeaseEnd> {
    return Promise.race(this.#ends);
  }

  async release(): Promise<void> {
    for (const election of this.#elections.toReversed()) await election.release();
  }
}
