import { warn } from '../../api/cluster/warnings.ts';
import { type BareCondition, isoSeconds } from '../../api/conditions.ts';
import type { Reason } from '../../api/reasons.ts';
import { event } from '../../core/action.ts';
import { withReason } from '../../core/member-reason.ts';
import { planLeaderTransfer } from '../../core/operations/phases.ts';
import { forMember } from '../../core/operations/remedy.ts';
import { hasBegun, operationsIn } from '../../core/operations/request.ts';
import { isCordonedOrTainted } from '../../core/scheduling.ts';
import { hasQuorum, isHealthy, isServing, type MemberState, voters } from '../../core/state.ts';
import { type PlanInput, proceed, type Reporter, subReconciler } from '../../core/step.ts';
import { withRunningSettings } from '../../core/template/last-good.ts';
import type { Feature } from '../../feature.ts';
import { cordonReport, leaveCordonedNodes } from './cordoned-nodes.ts';
import { rebuildStranded, strandedOutcome, strandedSince } from './dead-nodes.ts';
import { movingMember, rebalance, risksOf } from './spread.ts';

const report: Reporter = (input, _, soFar) => {
  const { cluster, state } = input;
  // The new status decides which template new members get, because it may begin or roll back an
  // update.
  const { spec } = input.requestedUpdate ?? cluster;
  const running = withRunningSettings({ ...cluster, spec, status: soFar });
  const verdict = faultTolerant({ ...input, cluster: { ...cluster, spec: running.spec } });
  const before = cluster.status?.placement;
  const next = movingMember(input);
  const member = hasBegun(soFar, 'Move', 'Placement', next) ? next : undefined;
  const moving = member?.listed?.id.toString(16);
  const isNew = moving !== undefined && before?.moving === undefined;
  const { moving: __, ...past } = before ?? { moves: 0, lastMoveTime: '' };
  const moves = isNew ? { moves: past.moves + 1, lastMoveTime: isoSeconds(input.nowMs) } : past;
  // Without a quorum no member is listed, so a move of a member to a better node or zone seems
  // over. It is only interrupted.
  const isOver =
    moves.moves === 0 ||
    (moving === undefined &&
      soFar.phase === 'Healthy' &&
      verdict?.reason !== 'NeedlessMajority' &&
      verdict?.status !== 'Unknown');
  const record = isOver ? undefined : { ...moves, ...(moving && { moving }) };
  const fates = state.members.flatMap((one) => {
    const fate = cluster.status?.fencedMembers?.includes(one.name)
      ? undefined
      : strandedOutcome(input, one);
    if (fate === undefined || isHealthy(one)) return [];
    const problem = `${withReason(one)}; ${fate.text}`;
    const remedies = fate.remedy ? forMember(one, { ...fate.remedy, problem }) : [];
    return { reason: 'MemberStranded', message: problem, member: one.name, remedies } as const;
  });
  const isRisky =
    verdict?.reason === 'NeedlessMajority' ||
    (verdict?.reason === 'TooFewNodes' && (input.observed.nodes?.size ?? 0) > 1);
  // During a restore an old and a new member share a name, and must not share `strandedSince`, the
  // time at which a node problem began.
  const isRestoring = cluster.status?.restoring !== undefined;
  const members = soFar.members.map(({ strandedSince: ___, ...one }) => {
    const isStranded =
      !isRestoring && state.members.some((its) => its.name === one.name && its.verdict.nodeProblem);
    return isStranded ? { ...one, strandedSince: strandedSince(input, one.name) } : one;
  });
  const cordons = cordonReport(input);
  const notice = `a new member replaces ${member?.name}: ${verdict?.message}`;
  return {
    status: { members, placement: hasQuorum(state) ? record : before },
    conditions: [verdict],
    remedies: [...fates.flatMap(({ remedies }) => remedies), ...cordons.remedies],
    warnings: [
      ...fates,
      ...cordons.warnings,
      ...(isRisky ? warn(verdict.reason, verdict.message) : []),
    ],
    events: isNew ? [event('Normal', 'MovingMember', notice)] : [],
  };
};

/**
 * Says which single failure would stop the cluster. Undefined under `etcd-ts up`, which has no
 * nodes.
 */
function faultTolerant(input: PlanInput): BareCondition | undefined {
  const { observed, state } = input;
  if (observed.volumeAffinities === undefined) return undefined;
  const all = voters(state);
  const isPlaced = (one: MemberState): boolean =>
    // A pod without its workload (StatefulSet) is about to end, and does not show what admission
    // has added.
    one.workload !== undefined &&
    Boolean(one.pod?.nodeName) &&
    !one.pod?.isNodeGone &&
    // If etcd refuses the operator's login, the member list may come from the status. A member that
    // is down may then have been removed.
    (!state.isLoginRefused || isServing(one)) &&
    !one.verdict.nodeProblem;
  if (all.some(({ old }) => old))
    return tolerance('Unknown', 'NotPlaced', 'the takeover has not placed the members yet');
  // If etcd refuses the operator's login, a learner that is down may have been promoted unnoticed.
  const mayVote = state.isLoginRefused ? state.members.filter(({ listed }) => listed) : all;
  if (!hasQuorum(state) || !mayVote.every(isPlaced))
    return tolerance('Unknown', 'NotPlaced', 'not every voter runs on a ready node');
  if (all.length < 3)
    return tolerance('False', 'TooFewMembers', 'the failure of any member would stop the cluster');
  const risks = risksOf(input);
  const risk = risks.find(({ isAvoidable }) => isAvoidable) ?? risks[0];
  if (risk === undefined)
    return tolerance('True', 'Spread', 'no node and no zone holds a majority');
  const names = risk.members.map(({ name }) => name).join(', ');
  const what = `the failure of ${risk.kind} ${risk.name} would stop the cluster: it has ${names}`;
  if (risk.isAvoidable) return tolerance('False', 'NeedlessMajority', what);
  const reason = risk.kind === 'node' ? 'TooFewNodes' : 'TooFewZones';
  return tolerance('False', reason, `${what}, and too few other ${risk.kind}s take members`);
}

function tolerance(
  status: BareCondition['status'],
  reason: Reason,
  message: string,
): BareCondition {
  return { type: 'FaultTolerant', status, reason, message };
}

/** Moves the leadership off a node that is about to be drained, before its pod is evicted. */
const transferLeaderOnCordon = subReconciler(
  { needs: ['quorum', 'login'], goesFirst: true },
  (input) => {
    const { cluster, observed, state } = input;
    const isOnCordonedNode = ({ pod }: MemberState): boolean => {
      const node = observed.nodes?.get(pod?.nodeName ?? '');
      return node !== undefined && isCordonedOrTainted(input, node);
    };
    const { leader } = state;
    if (leader === undefined || !isOnCordonedNode(leader)) return proceed;
    // A member that the operator is about to restart or remove would only hand the leadership back.
    const named = operationsIn(cluster.status).map(({ member }) => member);
    const members = state.members.filter(
      (one) => one.isUpdated && !named.includes(one.name) && !isOnCordonedNode(one),
    );
    const handOver = planLeaderTransfer({ ...state, members }, leader, 'LeavingNode');
    return handOver.then === 'act' ? handOver : proceed;
  },
);

export const placement: Feature = {
  subReconcilers: [transferLeaderOnCordon],
  requests: [rebuildStranded, leaveCordonedNodes, rebalance],
  reports: [report],
};
