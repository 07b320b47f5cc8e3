import type { Clock } from '../../base/clock.ts';
import { EtcdError } from '../errors.ts';

/** etcd's pause between two attempts to reach the leader. */
const RETRY_MS = 50;

/** The outcome of one attempt. A final refusal is thrown instead. */
export type LeaderAnswer<T> = { readonly kind: 'answer'; readonly value: T } | 'try-again';

export type AtLeaderOptions = {
  readonly clock: Clock;
  readonly timeoutMs: number;
};

/**
 * Repeats `attempt` until it succeeds or the request times out. Each attempt must look up the
 * leader again, since leadership may move. Throws Timeout, Canceled, or the error of `attempt`.
 */
export async function untilLeaderAnswers<T>(
  options: AtLeaderOptions,
  attempt: (signal: AbortSignal | undefined) => Promise<LeaderAnswer<T>>,
  signal: AbortSignal | undefined,
): Promise<T> {
  const { clock, timeoutMs } = options;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    if (signal?.aborted === true) throw new EtcdError('Canceled');
    const answer = await attempt(signal);
    if (answer !== 'try-again') return answer.value;
    if (clock.monotonicMs() >= deadlineMs) throw new EtcdError('Timeout');
    await clock.after(RETRY_MS, signal).catch(() => undefined);
  }
}
