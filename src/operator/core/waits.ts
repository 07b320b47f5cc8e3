import { reconcileAnnotation } from '../api/etcd-cluster.ts';
import { reconcileLimits } from './limits.ts';
import { describeMemberProblems, withReason } from './member-reason.ts';
import { reportsIn } from './observed.ts';
import { memberSubject, phaseRequester, requester } from './operations/request.ts';
import { haltReasonOf, hasQuorum, isHealthy } from './state.ts';
import { blockedBy, fail, type PlanInput, proceed, type StepOutcome, waitFor } from './step.ts';

/** The steps that take no action, and only report what the cluster waits for. */

/**
 * Suspends all work for a cluster that is paused or being deleted. There is no finalizer:
 * Kubernetes deletes the cluster's children through their owner references, and the volumes
 * according to their policy. The status of a paused cluster is still updated.
 */
export function haltReconcile({ cluster }: PlanInput): StepOutcome {
  const reason = haltReasonOf(cluster);
  if (reason === undefined) return proceed;
  const message =
    reason === 'Paused'
      ? `annotation ${reconcileAnnotation}: disabled`
      : 'the cluster is being deleted';
  return waitFor(reason, message, reconcileLimits.pausedWaitMs);
}

const waiting = { kind: 'Repair', rank: 'Last', phase: 'Waiting' } as const;

export const awaitQuorum = phaseRequester({ ...waiting, cause: 'Quorum' }, {}, (input) => {
  const { state } = input;
  if (state.clusterIdConflict !== undefined) {
    return fail(
      'ClusterIdMismatch',
      `members report different cluster IDs: ${state.clusterIdConflict}`,
    );
  }
  if (hasQuorum(state)) return proceed;
  const what = state.isElecting
    ? 'the members are electing a leader'
    : 'no quorum of members answers';
  const parts = [what, state.tls.advice, ...absentOf(input), ...describeMemberProblems(state)];
  return blockedBy('WaitingForQuorum', parts.filter((text) => text !== '').join('; '));
});

/** Gives every unhealthy member a deadline, even if no feature has anything to do for it. */
export const awaitHealth = requester({ order: 'Health' }, (input) =>
  input.state.members
    .filter((one) => one.listed !== undefined && !isHealthy(one))
    .map((member) => ({
      ...waiting,
      cause: 'Health',
      ...memberSubject(member),
      outcome: blockedBy('WaitingForHealth', withReason(member)),
    })),
);

/** The members that a surviving member lists, but that have neither a process nor a volume. */
function absentOf({ observed, state }: PlanInput): readonly string[] {
  const listed = reportsIn(observed).flatMap(({ memberList }) => memberList?.members ?? []);
  const names = new Set(listed.map(({ name }) => name));
  for (const { name } of state.members) names.delete(name);
  names.delete('');
  return names.size === 0 ? [] : [`${[...names].sort().join(', ')}: neither process nor volume`];
}
