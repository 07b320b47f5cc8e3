import type { LeaderElection } from './leader-election.ts';

/**
 * Several leases held together: an operator acts while it has each of them. All operators take them
 * in the same order, and those that one has are renewed while it waits for the next.
 *
 * The first tells the replicas of one installation apart, the second the installations that look
 * after the same clusters: two that act at once would change two members at a time.
 */
export class Leadership {
  readonly #elections: readonly LeaderElection[];
  readonly #ends: Promise<'lost' | 'aborted'>[] = [];

  constructor(elections: readonly LeaderElection[]) {
    this.#elections = elections;
  }

  get isLeading(): boolean {
    return this.#elections.every(({ isLeading }) => isLeading);
  }

  /** Resolves when all are ours; rejects when one is lost meanwhile, or with the signal's reason. */
  async acquire(signal: AbortSignal): Promise<void> {
    const lost = new AbortController();
    // An uninstalled operator loses its rights before it can release its leases. Observing them
    // all now lets them expire together instead of one after the other.
    for (const election of this.#elections.slice(1)) await election.observe(signal);
    for (const election of this.#elections) {
      await election.acquire(AbortSignal.any([signal, lost.signal]));
      const end = election.hold(signal);
      this.#ends.push(end);
      void end.then((how) => how === 'lost' && lost.abort(new Error('a lease was lost')));
    }
  }

  /** Resolves when the first of them ends; afterwards nothing may be done. */
  hold(): Promise<'lost' | 'aborted'> {
    return Promise.race(this.#ends);
  }

  async release(): Promise<void> {
    for (const election of this.#elections.toReversed()) await election.release();
  }
}
