/** Scenarios with a deadline of their own, such as a lease's, on a machine that may stall. */
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

/** A deadline was missed, by the fault of either the product or the machine. */
export class TooLate extends Error {}

const attemptsMax = 4;
/** Every scenario must have twice this to spare, so that a shorter stall explains nothing. */
const stallMsMin = 500;
const probePauseMs = 50;
/** A probe that is late by less has met ordinary scheduling, and is not counted. */
const probeLateMsMin = 100;

/**
 * Repeats a scenario that was too late while the machine stalled. The stall is measured apart from
 * the product, so lateness on a machine that kept running is a failure at once.
 */
export async function whileInTime(
  t: TestContext,
  run: (attempt: number) => Promise<void>,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const ended = new AbortController();
    const [stalledMs, [outcome]] = await Promise.all([
      measureStalls(ended.signal),
      Promise.allSettled([run(attempt)]).finally(() => ended.abort()),
    ]);
    if (outcome.status === 'fulfilled') return;
    const error: unknown = outcome.reason;
    if (!(error instanceof TooLate)) throw error;
    t.diagnostic(`attempt ${attempt}: the machine stalled for ${stalledMs} ms; ${error.message}`);
    if (stalledMs < stallMsMin || attempt === attemptsMax) throw error;
  }
}

/** Sums the time that a timer and a sync to the members' disk lose, until `ended` is aborted. */
async function measureStalls(ended: AbortSignal): Promise<number> {
  let stalledMs = 0;
  let probedAtMs = performance.now();
  const folder = await mkdtemp(join(tmpdir(), 'stalls-'));
  try {
    await using file = await open(join(folder, 'probe'), 'w');
    do {
      await sleep(probePauseMs);
      await file.write('.');
      await file.datasync();
      const nowMs = performance.now();
      const lateMs = nowMs - probedAtMs - probePauseMs;
      if (lateMs >= probeLateMsMin) stalledMs += lateMs;
      probedAtMs = nowMs;
    } while (!ended.aborted);
  } finally {
    await rm(folder, { recursive: true });
  }
  return Math.round(stalledMs);
}
