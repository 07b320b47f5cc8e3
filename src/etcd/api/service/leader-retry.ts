import type { Clock } from '../../../base/clock.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { Consensus } from '../../consensus/consensus.ts';

/** etcd's pause between two attempts to reach the leader. */
const RETRY_MS = 50;

/** The outcome of one attempt. A final refusal is thrown instead. */
export type LeaderAttempt<T> = { readonly kind: 'answer'; readonly value: T } | 'try-again';

export type LeaderRetryOptions = {
  readonly consensus: Pick<Consensus, 'leader' | 'refusal' | 'onChange'>;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
};

/**
 * Repeats `attempt` until it succeeds or the request times out. Each attempt must look up the
 * leader again, and end its request to that member when `outdated` aborts: another member leads by
 * then, this one is sending its clients elsewhere, or the caller has left. Throws Timeout,
 * Canceled, or `attempt`'s error.
 */
export async function retryOnLeader<T>(
  { consensus, clock, requestTimeoutMs }: LeaderRetryOptions,
  attempt: (outdated: () => AbortSignal) => Promise<LeaderAttempt<T>>,
  signal: AbortSignal | undefined,
): Promise<T> {
  const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
  for (;;) {
    if (signal?.aborted === true) throw new EtcdError('Canceled');
    const asked = consensus.leader;
    // Node makes a controller's signal on first use, which an attempt on the leader avoids.
    const outdated = new AbortController();
    const abort = (): void => outdated.abort();
    const stopListening = consensus.onChange(() => {
      const { leader, refusal } = consensus;
      if ((leader !== asked && leader !== 0n) || refusal !== undefined) abort();
    });
    signal?.addEventListener('abort', abort);
    try {
      const answer = await attempt(() => outdated.signal);
      if (answer !== 'try-again') return answer.value;
      if (clock.monotonicMs() >= deadlineMs) throw new EtcdError('Timeout');
      await clock.after(RETRY_MS, outdated.signal).catch(() => undefined);
    } finally {
      stopListening();
      signal?.removeEventListener('abort', abort);
    }
  }
}
