import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Starts calls at a fixed rate, whether or not earlier ones have been answered. A latency should
 * count from `dueMs`, so that a stall cannot hide the calls that it has delayed. The first call
 * that fails ends the load, and its error is thrown.
 */
export async function atRate(
  perSecond: number,
  isOver: (calls: number) => boolean,
  send: (dueMs: number, call: number) => Promise<unknown>,
): Promise<void> {
  const startMs = performance.now();
  const sent: Promise<unknown>[] = [];
  let hasFailed = false;
  while (!hasFailed && !isOver(sent.length)) {
    const dueMs = startMs + (sent.length * 1_000) / perSecond;
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    const call = send(Math.min(dueMs, performance.now()), sent.length);
    call.catch(() => (hasFailed = true));
    sent.push(call);
  }
  await Promise.all(sent);
}
