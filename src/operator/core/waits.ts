import { reconcileAnnotation } from '../api/etcd-cluster.ts';
import { reconcileLimits } from './limits.ts';
import { troublesOf } from './member-health.ts';
import { hasQuorum, withReason } from './state.ts';
import { alsoInRecovery, fail, type PlanInput, proceed, step, waitFor } from './step.ts';

/** The steps that only say why nothing is done. */

/**
 * Kubernetes collects a deleted cluster's children through owner references, volumes according to
 * their policy, so there is no finalizer. The status of a paused cluster is still updated.
 */
export const standStill = step(
  { needs: [], modes: ['Deleting', 'Paused'] },
  ({ state: { mode } }) => {
    const message =
      mode === 'Paused'
        ? `annotation ${reconcileAnnotation}: disabled`
        : 'the cluster is being deleted';
    return waitFor(mode, message, reconcileLimits.pausedWaitMs);
  },
);

export const awaitQuorum = step({ needs: [], modes: alsoInRecovery }, (input) => {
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
  const parts = [what, state.tls.advice, ...absentOf(input), troublesOf(state.members)];
  return waitFor('WaitingForQuorum', parts.filter((text) => text !== '').join('; '));
});

/** Schedules another pass soon while any member is unhealthy. */
export const awaitHealth = step({ needs: ['quorum'] }, ({ state }) => {
  const ill = state.members.find(({ listed, health }) => listed !== undefined && !health.isHealthy);
  return ill === undefined ? proceed : waitFor('WaitingForHealth', withReason(ill));
});

/** Members that a survivor lists but that have neither a process nor a volume. */
function absentOf({ observed, state }: PlanInput): readonly string[] {
  const lists = observed.views.flatMap((view) =>
    view.kind === 'reported' ? [view.report.memberList?.members ?? []] : [],
  );
  const names = new Set(lists.flat().map(({ name }) => name));
  for (const { name } of state.members) names.delete(name);
  names.delete('');
  return names.size === 0 ? [] : [`${[...names].sort().join(', ')}: neither process nor volume`];
}
