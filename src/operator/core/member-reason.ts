/**
 * Puts a member's health problem into words. The words are for people, and no decision depends on
 * them.
 */

import { isoSeconds } from '../api/conditions.ts';
import { lastExitReason, notRunningReason } from './pod-state.ts';
import { type Sentence, sentences } from './problem-kinds.ts';
import { type ClusterState, isHealthy, isLost, type MemberState } from './state.ts';

/** The member's problem in words; '' if it is healthy. */
export function describeProblem(member: MemberState): string {
  const { problem } = member.verdict;
  if (problem === undefined) return '';
  if (problem.kind === 'Node') return describeNodeProblem(member);
  if (problem.kind === 'NotRunning') return (member.pod && notRunningReason(member.pod)) ?? '';
  const sentence: Sentence = sentences[problem.kind];
  return typeof sentence === 'string' ? sentence : sentence(member, problem.detail);
}

export function describeNodeProblem({ verdict, volume }: MemberState): string {
  const { kind, node, rival } = verdict.nodeProblem ?? {};
  if (kind === 'Silent')
    return `node ${node?.name} has not responded since ${isoSeconds(node?.silentSinceMs ?? 0)}`;
  if (kind === 'AntiAffinity')
    return `the anti-affinity of ${rival?.memberName} keeps it off the nodes that reach its volume`;
  const cause = node === undefined ? '' : `: node ${node.name} does not respond`;
  return `no ready node can reach its volume ${volume?.name}${cause}`;
}

/** `main-1`, or `main-1: not ready` for an unhealthy member. */
export function withReason(member: MemberState): string {
  return isHealthy(member) ? member.name : `${member.name}: ${describeProblem(member)}`;
}

/**
 * Returns why a member is unhealthy, or '' if it is healthy. If its process cannot start or keeps
 * crashing, that is the reason given, because it says more than a symptom such as a missing quorum.
 */
export function unhealthyReason(member: MemberState): string {
  const { pod, report, volume, workload, verdict } = member;
  const problem = describeProblem(member);
  if (isHealthy(member) || isLost(member) || verdict.nodeProblem) return problem;
  const refusal = workload?.refusal ?? volume?.refusal;
  if (refusal !== undefined) return refusal;
  if (pod === undefined || pod.isBeingDeleted) return problem;
  const blocker = notRunningReason(pod);
  if (blocker !== undefined) return blocker;
  // A crashing process runs briefly between failures; its last failure is still the reason.
  const isRetrying = report === undefined && !pod.isReady && pod.lastEnd !== '';
  return isRetrying ? `restarting after: ${lastExitReason(pod)}` : problem;
}

/** `name: reason` for each unhealthy member. */
export function describeUnhealthy(members: readonly MemberState[]): readonly string[] {
  return members.flatMap((one) => (isHealthy(one) ? [] : `${one.name}: ${unhealthyReason(one)}`));
}

/**
 * Returns `name: reason` for each unhealthy member whose problem is not explained by a missing
 * quorum.
 */
export function describeMemberProblems({ members }: ClusterState): readonly string[] {
  return describeUnhealthy(
    members.filter(
      ({ verdict, pod, report }) =>
        (verdict.cause ?? 'Network') !== 'Network' ||
        pod?.isBeingDeleted ||
        pod?.container.state === 'terminated' ||
        (!report && pod?.lastEnd),
    ),
  );
}
