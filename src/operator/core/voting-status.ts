/**
 * Decides whether a member votes, and whether it has data. Both are `unknown` if the member does
 * not respond. The quorum checks (operations/gate.ts) count only a `yes` as a vote, and are skipped
 * only for a `no`. The detection of a lost quorum counts `unknown` as alive.
 */

import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { maybeOrdinal } from '../resources/names.ts';
import { recordedMember } from './identity.ts';
import { reconcileLimits } from './limits.ts';
import { plainUrl } from './member-plan.ts';
import type { Leadership } from './member-problem.ts';
import type { Membership } from './membership.ts';
import type { ListedMember } from './observed.ts';
import { awaitsRestart, isStuckTerminating, isUnschedulable } from './pod-state.ts';
import type { ClusterState, MemberFacts, MemberState, Tristate, Verdict } from './state.ts';
import type { StepInput } from './step.ts';

/**
 * Finds a member in an unconfirmed list. A member that answers is found by its ID, because an
 * outdated list may have an earlier member of the same name.
 */
export function localEntryOf(
  { name, report, identity, old }: Pick<MemberFacts, 'name' | 'report' | 'identity' | 'old'>,
  { kind, members }: Membership,
) {
  if (kind !== 'local') return undefined;
  if (report !== undefined) return members.find(({ id }) => id === report.memberId);
  const peerUrl = plainUrl((identity ?? old)?.peerUrl ?? '');
  return members.find((one) =>
    one.name === '' ? one.peerUrls.map(plainUrl).includes(peerUrl) : one.name === name,
  );
}

export function dataOf(
  cluster: EtcdCluster,
  member: MemberFacts,
  { state, nodeProblem }: Pick<Verdict, 'state' | 'nodeProblem'>,
): Tristate {
  const { report, volume, workload, pod, old, entry } = member;
  if (report !== undefined) {
    if (state === 'Lost') return 'no';
    const isSuspect = report.alarms.includes('CORRUPT') && report.store !== 'as-the-others';
    return isSuspect ? 'unknown' : 'yes';
  }
  const runs = pod?.container.state === 'running' && !pod.isBeingDeleted && !nodeProblem;
  // A running pod holds its deleted claim, and with it the data, until it ends.
  if (state === 'Lost')
    return runs && volume?.state === 'deleting' && volume.id === workload?.volumeId
      ? 'unknown'
      : 'no';
  if ((volume ?? old) === undefined) return runs && workload ? 'unknown' : 'no';
  // A learner has no name until it has started.
  return entry?.isLearner && entry.name === '' && !hasStarted(cluster, entry.id) ? 'no' : 'unknown';
}

/**
 * Whether the status shows that a learner has started. A survivor's list may be older than the
 * learner's start or promotion. The status may lack the promotion too, but it records the learner's
 * version before the operator promotes it.
 */
function hasStarted({ status }: EtcdCluster, id: bigint): boolean {
  const recorded = status?.members.find((one) => one.id === id.toString(16));
  return recorded !== undefined && (!recorded.isLearner || Boolean(recorded.version));
}

export function voteOf(
  { nowMs }: StepInput,
  member: MemberState,
  members: readonly MemberState[],
  { membership, tls, leaderId }: Leadership,
): Tristate {
  const { name, entry, verdict, report, pod, workload } = member;
  const isVoter = entry?.isLearner === false;
  if (membership.kind === 'confirmed' && !isVoter) return 'no';
  // A member whose data differs from a quorum's is useless for a recovery, but it still votes.
  if ((verdict.hasData === 'no' && report?.store !== 'alone') || tls.cutOff.includes(name))
    return 'no';
  // Kubelet reports late, so an answer or an open Failover.Observe stream outweighs the pod's
  // status. A member that answers but has missed its deadline may lack only a quorum, which a
  // restart in progress may bring back.
  const isIdle =
    verdict.cause === 'Hang' && (report ?? member.logEnd) !== undefined
      ? !members.some((one) => isRestarting(one, nowMs))
      : report === undefined;
  if (isIdle && staysDown(member, nowMs)) return 'no';
  const isStopping =
    pod?.isBeingDeleted ||
    workload?.isBeingDeleted ||
    (pod && workload && awaitsRestart(pod, workload));
  const takesPart = report?.memberId === entry?.id && report?.leader === leaderId;
  return isVoter && takesPart && !isStopping ? 'yes' : 'unknown';
}

/**
 * A pod whose process has not started for `downMsMin` counts as down, whatever kubelet's reason is.
 */
function staysDown(member: MemberState, nowMs: number): boolean {
  const { isBeingDeleted, waitingSinceMs = Infinity } = member.pod ?? {};
  const isLate = !isBeingDeleted && nowMs - waitingSinceMs > reconcileLimits.downMsMin;
  return isLate || cannotStart(member);
}

/**
 * A restart lasts until the next process answers. The operator waits for it only for a limited
 * time: a finalizer may hold the pod beyond its grace period, and a process may never answer
 * without a leader.
 */
function isRestarting({ pod, workload, verdict }: MemberState, nowMs: number): boolean {
  const isRecent = nowMs - verdict.sinceMs < reconcileLimits.startingMs;
  if (workload !== undefined && verdict.state === 'Starting' && isRecent) return true;
  if (pod === undefined || workload === undefined || verdict.state === 'Down') return false;
  return awaitsRestart(pod, workload) && !isStuckTerminating(pod, nowMs);
}

export type Voter = Pick<Verdict, 'votes' | 'hasData'> & {
  readonly entry: ListedMember;
  readonly member: MemberState | undefined;
};

/**
 * All voters in the member list, even without a quorum. A managed voter counts as gone if nothing
 * of it is observed. An unmanaged voter is never observed, so it may be healthy.
 */
export function listedVoters(
  { membership, members }: ClusterState,
  cluster: EtcdCluster,
): readonly Voter[] {
  const voters = membership.members.filter(({ isLearner }) => !isLearner);
  // A voter of which only the ID is known may be any silent member that the list does not name.
  const unlisted = members.filter(
    (one) => !one.entry && !one.report && one.verdict.hasData !== 'no',
  );
  return voters.map((entry) => {
    const { name } = entry;
    const member =
      members.find((one) => one.entry === entry) ?? (name === '' ? unlisted.shift() : undefined);
    const isOurs =
      !name || (recordedMember(cluster, name) ?? maybeOrdinal(cluster, name)) !== undefined;
    const unseen = isOurs ? 'no' : 'unknown';
    const { votes = unseen, hasData = unseen } = member?.verdict ?? {};
    return { entry, member, votes, hasData };
  });
}

/** Whether the voter is part of a quorum that may still return. */
export function isAlive({ votes, hasData }: Voter): boolean {
  return votes !== 'no' || hasData !== 'no';
}

/** Whether a different template (image, options and pod settings) may fix the member. */
export function mayNeedNewTemplate({ verdict, pod, old }: MemberState): boolean {
  const { state, cause } = verdict;
  if (old || state === 'Lost' || cause === undefined || cause === 'Network') return false;
  if (cause !== 'Node' && cause !== 'Volume') return true;
  return pod?.isBeingDeleted === false && isUnschedulable(pod);
}

/** Whether the member stays down until its template changes, so a restart costs no vote. */
export function cannotStart(member: MemberState): boolean {
  return member.verdict.state === 'Down' && mayNeedNewTemplate(member);
}
