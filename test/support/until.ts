import { setTimeout as sleep } from 'node:timers/promises';

/** A timeout long enough that reaching it means a hang, even on a slow, busy machine. */
export const patienceMs = 120_000;

/** Polls until the result is neither undefined nor false; fails with `what` and the last error. */
export async function until<T>(
  what: string,
  ask: () => Promise<T | undefined | false> | T | undefined | false,
  { limitMs = patienceMs, pauseMs = 20 } = {},
): Promise<T> {
  const deadlineMs = performance.now() + limitMs;
  let lastError: unknown;
  for (;;) {
    try {
      const answer = await ask();
      if (answer !== undefined && answer !== false) return answer;
    } catch (error) {
      lastError = error;
    }
    if (performance.now() > deadlineMs) {
      throw new Error(`not within ${limitMs} ms: ${what}`, { cause: lastError });
    }
    await sleep(pauseMs);
  }
}
