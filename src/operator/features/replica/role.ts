/**
 * The cluster's role: a replica (a live copy of another cluster), a promoted replica, or an
 * ordinary primary. The members' data decides it, and the status remembers it while the members are
 * silent.
 */
import { type ReplicaStatus, replicaStatusOf } from '../../api/cluster/replica.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import type { PlanInput } from '../../core/step.ts';
import type { ObservedRole } from './observed.ts';

/**
 * The cluster ID that this reconcile pass writes to the status; '' while the cluster has not
 * formed.
 */
export function currentClusterId({ cluster, state }: PlanInput): string {
  return formedClusterId(cluster) || (state.hasFormed && state.clusterId?.toString(16)) || '';
}

/** The role that a member has reported in this pass, if that member belongs to this cluster. */
export function observedRole(input: PlanInput): ObservedRole | undefined {
  const { role } = input.observed;
  return role?.clusterId === currentClusterId(input) ? role : undefined;
}

/** The last status, unless it is about a cluster that has been replaced. */
export function recordedRole(input: PlanInput): ReplicaStatus | undefined {
  const before = replicaStatusOf(input.cluster);
  const isReplaced =
    input.state.lifecycle === 'Restoring' && currentClusterId(input) !== before?.clusterID;
  return isReplaced && currentClusterId(input) !== '' ? undefined : before;
}

/**
 * A promotion is final, even if a recovery continues with data from before it, because clients have
 * written to this cluster. Undefined until a member has answered.
 */
export function roleOf(input: PlanInput): 'Replica' | 'Promoted' | 'Primary' | undefined {
  const [seen, before] = [observedRole(input), recordedRole(input)?.role];
  if (before === 'Promoted' || seen?.record?.promotion) return 'Promoted';
  if (seen === undefined) return before === 'Promoting' ? 'Replica' : before;
  return seen.record ? 'Replica' : 'Primary';
}
