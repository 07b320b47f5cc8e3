import { reconcileLimits } from '../core/limits.ts';
import type { ReconcileResult } from '../core/pass.ts';
import type { StepInput } from '../core/step.ts';
import type { Feature } from '../feature.ts';
import { reconcile } from '../reconcile.ts';
import { contentHash } from '../resources/content-hash.ts';

/**
 * Whether the cluster can go without a reconcile pass for `restMaxMs`, assuming that its members
 * report every change. This plans again with the clock moved forward, so no feature has to say when
 * its next deadline is.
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
 * Slows the passes of a cluster that stays blocked, as all clusters may after the loss of a zone.
 * Watches and the members' reports still wake the cluster at once. The pause is a tenth of the time
 * for which the cluster has been blocked, so other changes are noticed at most 10% later.
 */
export class BlockedBackoff {
  #message: string | undefined;
  #sinceMs = 0;

  /** The minimum pause before the next pass. */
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
