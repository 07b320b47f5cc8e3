import { reconcileLimits } from '../core/limits.ts';
import type { ReconcileResult } from '../core/pass.ts';
import type { StepInput } from '../core/step.ts';
import type { Feature } from '../feature.ts';
import { reconcile } from '../reconcile.ts';
import { contentHash } from '../resources/content-hash.ts';

/**
 * Whether a cluster whose members report every change needs no pass for `restMaxMs`. The planner is
 * asked what it would do by then, so no feature has to know when its next deadline comes.
 */
export function mayIdle(
  input: StepInput,
  result: ReconcileResult,
  features: readonly Feature[],
): boolean {
  const { cluster, observed, nowMs } = input;
  const { status } = result;
  if (!isIdle(result) || features.some(({ polls }) => polls?.(input, status))) return false;
  const ms = reconcileLimits.restMaxMs;
  const streams = observed.streams.map(({ last, ...stream }) => ({
    ...stream,
    last: last && { ...last, receivedMs: last.receivedMs + ms },
  }));
  const later = reconcile(
    {
      ...input,
      cluster: { ...cluster, status },
      observed: { ...observed, streams },
      nowMs: nowMs + ms,
    },
    features,
  );
  return isIdle(later) && contentHash(later.status) === contentHash(status);
}

/**
 * Slows the passes of a cluster that stays blocked, as a whole fleet is after the loss of a zone.
 * Watches and streams still wake it at once. Other changes are noticed at most 10% later.
 */
export class BlockedBackoff {
  #message: string | undefined;
  #sinceMs = 0;

  /** The least pause before the next pass. */
  pauseMs({ outcome, actions }: ReconcileResult, nowMs: number): number {
    const isBlocked = outcome.then === 'wait' && outcome.isBlocked && actions.length === 0;
    const message = isBlocked ? outcome.message : undefined;
    if (message === undefined || message !== this.#message) this.#sinceMs = nowMs;
    this.#message = message;
    return Math.min((nowMs - this.#sinceMs) / 10, reconcileLimits.stableWaitMs);
  }
}

function isIdle({ outcome, actions }: ReconcileResult): boolean {
  return outcome.then === 'continue' && actions.length === 0;
}
