import { systemClock } from '../../base/clock.ts';
import type { Progress } from '../../base/progress.ts';
import { progressOn } from '../../base/progress-output.ts';
import { endSignals } from '../../base/system/signals.ts';
import { CallError } from '../../client/call-error.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';

/** The time allowed for cleanup; Kubernetes kills after thirty seconds. */
const tidyMs = 20_000;

/**
 * Runs `work`. A termination signal aborts it and leaves it a limited time to clean up. Unexpected
 * errors become one-line failures.
 */
export async function runUntilStopped(
  work: (stop: AbortSignal, progress: Progress) => Promise<void>,
): Promise<void> {
  const stop = new AbortController();
  const done = new AbortController();
  const abort = (): void => stop.abort(new Failure(exitCodes.interrupted, 'stopped'));
  const progress = progressOn(process.stderr, systemClock);
  const late = async (): Promise<void> => {
    await new Promise((resolve) => stop.signal.addEventListener('abort', resolve));
    await systemClock.after(tidyMs, done.signal);
    stop.signal.throwIfAborted();
  };
  for (const signal of endSignals) process.once(signal, abort);
  try {
    await Promise.race([work(stop.signal, progress), late()]);
  } catch (error) {
    stop.signal.throwIfAborted();
    if (error instanceof Failure || error instanceof CallError) throw error;
    throw new Failure(exitCodes.error, messageWithCauses(error));
  } finally {
    progress.hide();
    done.abort();
    for (const signal of endSignals) process.off(signal, abort);
  }
}

/** Joins an error with its causes, since the last one often names the location. */
function messageWithCauses(error: unknown): string {
  const words: string[] = [];
  for (let at = error; at instanceof Error && words.length < 8; at = at.cause) {
    if (!words.some((known) => known.includes((at as Error).message))) words.push(at.message);
  }
  return words.join(': ');
}
