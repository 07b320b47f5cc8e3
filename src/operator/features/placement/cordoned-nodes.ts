/** Moves members off nodes that are about to be drained, or tells a person how to. */

import { type Warning, warn } from '../../api/cluster/warnings.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { ObservedNode } from '../../core/observed/placement.ts';
import { forMember, replaceAnnotation, withdrawalRemedy } from '../../core/operations/remedy.ts';
import { replaceMember } from '../../core/operations/replace-member.ts';
import { hasBegun, operationsIn, requester } from '../../core/operations/request.ts';
import { isUnschedulable } from '../../core/pod-state.ts';
import { cordonKey, matches, untoleratedTaints } from '../../core/scheduling.ts';
import { firstBy, isServing, type MemberState, ownMembers, voters } from '../../core/state.ts';
import { meetsPreconditions, type PlanInput, type Report } from '../../core/step.ts';
import { isDown } from '../../core/verdict.ts';
import { lacksRoom } from './spread.ts';

const cause = 'NodeCordoned';
const field = 'spec.placement.moveOffCordonedNodes';

/**
 * Cluster Autoscaler and Karpenter mark a node that they drain with a taint instead of a cordon.
 */
const drainTaints = [cordonKey, 'ToBeDeletedByClusterAutoscaler', 'karpenter.sh/disrupted'];

function isCordoned(input: PlanInput, node: ObservedNode): boolean {
  return untoleratedTaints(input, node).some(({ key }) => drainTaints.includes(key));
}

/**
 * Why the operator cannot move members off cordoned nodes although the spec asks for it; undefined
 * if it can.
 */
function blockerOf(input: PlanInput): string | undefined {
  if (input.observed.nodes === undefined) return 'the operator cannot read Nodes';
  // If the members tolerate cordons, each replacement member could land on a cordoned node again.
  const taints = [{ key: cordonKey, effect: 'NoSchedule' }];
  return untoleratedTaints(input, { taints }).length === 0
    ? 'the members tolerate cordons'
    : undefined;
}

function movesMembers(input: PlanInput): boolean {
  const { cluster, state } = input;
  if (cluster.spec.placement.moveOffCordonedNodes !== true) return false;
  return state.hasFormed && !state.members.some(({ old }) => old) && !blockerOf(input);
}

/**
 * Whether the disruption budget must refuse every eviction. A drain evicts right after its cordon,
 * so the budget cannot wait for a cordon to appear. If the replacement member (the successor) finds
 * no node, it may be waiting for the node that replaces the drained node. The drain may then go
 * first, provided that the quorum can spare a member.
 */
export function blocksDrains(input: PlanInput): boolean {
  const { state, nowMs } = input;
  if (!movesMembers(input)) return false;
  const isStuck = state.members.some(
    (one) =>
      one.isLearner && lacksRoom(one) && nowMs - one.verdict.sinceMs >= reconcileLimits.joinMsMax,
  );
  return !isStuck || voters(state).length < 3;
}

/** One of the nodes that reach the member's volume, if all of them are cordoned. */
function cordonedHome(input: PlanInput, { volume }: MemberState): ObservedNode | undefined {
  const { nodes, volumeAffinities } = input.observed;
  const terms = volumeAffinities?.get(volume?.id ?? '') ?? [];
  if (terms.length === 0) return undefined;
  let home: ObservedNode | undefined;
  for (const node of nodes?.values() ?? []) {
    if (node.silentSinceMs !== undefined || !matches(node, terms)) continue;
    if (!isCordoned(input, node)) return undefined;
    home ??= node;
  }
  return home;
}

/** The cordoned node that the member runs on, or that its evicted pod waits for. */
function cordonedNodeOf(input: PlanInput, member: MemberState): ObservedNode | undefined {
  const { pod } = member;
  if (pod === undefined) return undefined;
  if (isUnschedulable(pod)) return cordonedHome(input, member);
  const node = input.observed.nodes?.get(pod.nodeName);
  return node && isCordoned(input, node) ? node : undefined;
}

/**
 * Chooses the member to move. A learner comes first, because it blocks the next successor. A member
 * that is down comes next, because no serving voter may leave before it.
 */
function nextOf({ cluster }: PlanInput, members: readonly MemberState[]): MemberState | undefined {
  return firstBy(members, (member) => {
    if (member.isLearner) return 4;
    if (!isServing(member)) return 3;
    return hasBegun(cluster.status, 'Replace', cause, member) ? 2 : Number(!member.isLeader);
  });
}

/**
 * Replaces members on cordoned nodes. The request is derived from the nodes alone, so an uncordon
 * ends it, and the new member is removed again.
 */
export const leaveCordonedNodes = requester({ order: 'Leaving', needs: ['quorum'] }, (input) => {
  if (!movesMembers(input)) return [];
  // A storage class may bind each new claim to a cordoned node, so a learner is replaced only after
  // a pause.
  const isEarly = (one: MemberState) => one.isLearner && !one.pod?.nodeName && !isDown(input, one);
  // The Node of an evicted member may be deleted. Its successor is still needed then.
  const isEvicted = (one: MemberState) =>
    !isServing(one) && hasBegun(input.cluster.status, 'Replace', cause, one);
  const due = ownMembers(input.state).filter((one) =>
    cordonedNodeOf(input, one) ? !isEarly(one) : isEvicted(one),
  );
  const member = nextOf(input, due);
  if (member === undefined) return [];
  const why = 'its node was cordoned';
  const withdrawal = withdrawalRemedy(input, `turn ${field} off`, {
    placement: { moveOffCordonedNodes: false },
  });
  return [replaceMember(input, member, { kind: 'Replace', cause, why, withdrawal })];
});

/**
 * If the operator does not move members off cordoned nodes, names the members whose volumes would
 * be unreachable after a drain. It also suggests the annotation that replaces one of them.
 */
export function cordonReport(input: PlanInput): Required<Pick<Report, 'warnings' | 'remedies'>> {
  const { cluster, state, settings } = input;
  const blocker = cluster.spec.placement.moveOffCordonedNodes && blockerOf(input);
  const unmet = blocker
    ? warn('CannotLeaveCordonedNodes', `${field} has no effect, because ${blocker}`)
    : [];
  if (!meetsPreconditions(input, 'quorum') || movesMembers(input))
    return { warnings: unmet, remedies: [] };
  const leaving = operationsIn(cluster.status).filter(({ kind }) => kind === 'Replace');
  // A member that has been down for a while gets its suggested commands from
  // core/operations/remedy.ts.
  const tied = ownMembers(state).filter(
    (one) =>
      !one.isLearner &&
      !isDown(input, one) &&
      cordonedNodeOf(input, one) &&
      cordonedHome(input, one),
  );
  const next = leaving.length === 0 ? nextOf(input, tied) : undefined;
  const problemOf = (member: MemberState) =>
    `${member.name}: its volume cannot leave node ${cordonedNodeOf(input, member)?.name}, which is cordoned`;
  const remedies = next?.listed
    ? forMember(next, {
        cause,
        problem: problemOf(next),
        action: `If the node will be removed, move ${next.name} first, as ${field} would`,
        command: settings.advice.annotate(cluster, replaceAnnotation, next.listed.id.toString(16)),
      })
    : [];
  const warnings = tied.map(
    (one): Warning => ({
      reason: 'NodeCordoned',
      message: problemOf(one),
      member: one.name,
      remedies: one === next ? remedies : [],
    }),
  );
  return { warnings: [...unmet, ...warnings], remedies };
}
