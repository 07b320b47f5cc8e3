/** The cluster's lifecycle stage and its takeover phase. Each step declares in which it runs. */

import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { activeRestore, formedClusterId } from './active-restore.ts';
import type { Observed, ObservedWorkload } from './observed.ts';
import type { Lifecycle, MemberState, TakeoverPhase } from './state.ts';
import type { StepInput } from './step.ts';

/**
 * Returns the first stage that applies. So a restore from a backup ends a recovery from a lost
 * quorum, and both postpone a hibernation.
 */
export function lifecycleOf(
  input: StepInput,
  members: readonly MemberState[],
  hasFormed: boolean,
): Lifecycle {
  if (activeRestore(input.cluster) !== undefined) return 'Restoring';
  if (isRecovering(input.cluster)) return 'Recovering';
  if (mayHibernate(input, members)) return 'Hibernated';
  return hasFormed ? 'Running' : 'Bootstrapping';
}

export function takeoverPhaseOf(cluster: EtcdCluster): TakeoverPhase {
  return cluster.status?.takeover?.phase ?? (isPlanning(cluster) ? 'Planned' : 'None');
}

/** Whether the status records a confirmed recovery from a lost quorum. */
export function isRecovering({ status }: EtcdCluster): boolean {
  return status?.recovery?.quorumLoss?.phase === 'Recovering';
}

/** Whether the members should stop now. Work that must not be interrupted finishes first. */
function mayHibernate({ cluster, observed }: StepInput, members: readonly MemberState[]): boolean {
  if (cluster.spec.hibernate !== true || cluster.status?.restoring !== undefined) return false;
  if (members.some(holdsDeletedClaim) || unsettledFounders(observed).length > 0) return false;
  return (
    formedClusterId(cluster) !== '' || observed.workloads.length + observed.volumes.length === 0
  );
}

/**
 * Whether the member's pod still holds a deleted claim. The data lasts only as long as that pod,
 * whether or not the member has just answered.
 */
function holdsDeletedClaim({ volume, pod, report, verdict }: MemberState): boolean {
  if (volume?.state !== 'deleting' || pod?.isBeingDeleted !== false) return false;
  return report !== undefined || (pod.container.state === 'running' && !verdict.nodeProblem);
}

/** The workloads whose template or pod would bootstrap a new cluster on an empty disk. */
export function unsettledFounders({ workloads, pods }: Observed): readonly ObservedWorkload[] {
  return workloads.filter(
    (workload) =>
      !workload.isBeingDeleted &&
      (isFounding(workload) ||
        pods.some((one) => one.memberName === workload.memberName && one.isFounder)),
  );
}

export function isFounding({ bootstrap }: ObservedWorkload): boolean {
  return bootstrap.initialClusterState === 'new';
}

/** Whether the manifest asks for a takeover that has not begun. A formed cluster ignores it. */
export function isPlanning(cluster: EtcdCluster): boolean {
  return cluster.spec.bootstrap?.adopt !== undefined && !cluster.status?.clusterID;
}

/**
 * Whether the members of the foreign StatefulSet may still have to run. That is so in every phase
 * of a takeover before `Finished`.
 */
export function isBeingTakenOver(phase: TakeoverPhase): boolean {
  return phase !== 'None' && phase !== 'Finished';
}
