import { optionValue } from '../api/cluster/etcd-options.ts';
import { conditionIn } from '../api/conditions.ts';
import { reconcileLimits } from '../core/limits.ts';
import type { ReconcileResult } from '../core/pass.ts';
import type { StepInput } from '../core/step.ts';
import { contentHash } from '../resources/content-hash.ts';

/** While one of these is not true, the cluster may be waiting for an object that is not watched. */
const settled: readonly string[] = ['Ready', 'TLSReady', 'AuthReady', 'MonitoringReady'];

/**
 * Whether a cluster whose members report every change needs no pass for `restMaxMs`. The planner is
 * asked what it would do by then, so no feature has to know when its next deadline comes.
 */
export function mayIdle(
  input: StepInput,
  result: ReconcileResult,
  plan: (input: StepInput) => ReconcileResult,
): boolean {
  const { cluster, observed, nowMs } = input;
  const { status } = result;
  // A failover needs a valid token. Only etcd's default one lives longer than a rest after its use.
  const hasOwnTokens = ['auth-token', 'auth-token-ttl'].some(
    (flag) => optionValue(cluster.spec.etcdOptions, flag) !== undefined,
  );
  const isWaiting =
    status.conditions.some((one) => settled.includes(one.type) && one.status !== 'True') ||
    [...(observed.access?.passwords.values() ?? [])].some(({ kind }) => kind !== 'current');
  // Clients come and go without waking a pass, and here a person or a rotation waits for them.
  // An outdated certificate may stay for months, which must not cost a whole fleet its rest.
  const followsClients =
    status.clientsAtRisk?.some(({ reason }) => !reason.startsWith('Certificate')) === true ||
    !['Secured', 'PeerPortOpen'].includes(conditionIn(status, 'TLSReady')?.reason ?? 'Secured');
  // No stream tells of a follower that fails, or of writes at its former source.
  if (observed.follower !== undefined) return false;
  if (hasOwnTokens || isWaiting || followsClients || !isIdle(result)) return false;
  const ms = reconcileLimits.restMaxMs;
  const streams = observed.streams.map(({ last, ...stream }) => ({
    ...stream,
    last: last && { ...last, receivedMs: last.receivedMs + ms },
  }));
  const later = plan({
    ...input,
    cluster: { ...cluster, status },
    observed: { ...observed, streams },
    nowMs: nowMs + ms,
  });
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
