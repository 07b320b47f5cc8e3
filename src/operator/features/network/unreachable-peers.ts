/**
 * Reports members that run but do not find each other. This changes no decision. The cluster
 * becomes `Stalled` only at the deadline of the current change to the members, because slow DNS
 * looks the same, and must not fail `helm --wait`.
 */
import type { Suggestion } from '../../api/cluster/remedies.ts';
import { conditionIn, withRemedies } from '../../api/conditions.ts';
import { foundNoPeer } from '../../core/pod-state.ts';
import { hasQuorum, type MemberState, quorumOf, recordedVoters } from '../../core/state.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { ports } from '../../resources/names.ts';

/**
 * Longer than an election, and than the 30 s for which CoreDNS remembers that a name is missing.
 */
const APART_MS = 40_000;

export const unreachablePeers: Reporter = (input, _, soFar) => {
  const problem = peerProblem(input);
  const condition = conditionIn(soFar, hasQuorum(input.state) ? 'Degraded' : 'Available');
  if (problem === undefined || condition === undefined) return {};
  const cause = withRemedies({ reason: 'PeersUnreachable', message: problem }, suggestion(input));
  const { type, status, reason } = condition;
  const isExplained = ['NotFormed', 'QuorumLost', 'MembersUnhealthy', 'MembersMissing'].includes(
    reason,
  );
  const message = `${condition.message}; ${cause.message}`;
  return {
    conditions: isExplained ? [{ type, status, reason, message }] : [],
    remedies: cause.remedies ?? [],
  };
};

/**
 * Describes the members that cannot reach each other. Undefined outside Kubernetes, and while
 * anything else explains the missing leader.
 */
export function peerProblem(input: PlanInput): string | undefined {
  const { settings, state } = input;
  if (settings.operatorNamespace === undefined || state.tls.advice !== '') return undefined;
  return hasQuorum(state) ? describeMinority(input) : describeMajority(input);
}

function suggestion({ cluster, settings, state }: PlanInput): Suggestion {
  const { enabled, egress } = cluster.spec.networkPolicy ?? {};
  // `spec.networkPolicy` has no effect while an existing etcd is being taken over.
  const isOffered = !(enabled && egress) && !state.members.some(({ old }) => old);
  const action =
    `Allow ingress and egress between the members on port ${ports.peer}, and egress to DNS` +
    `${isOffered ? ' (spec.networkPolicy.egress: {} does)' : ''}. To see the present rules`;
  return { action, command: settings.advice.describe(cluster, 'networkpolicy') };
}

/**
 * Describes the case in which enough voters are running to elect a leader, but none has a leader.
 */
function describeMajority(input: PlanInput): string | undefined {
  const { members, hasFormed, membership } = input.state;
  if (members.some(({ pod, report }) => pod?.isReady || report?.leader)) return undefined;
  // The initial members of a new cluster have no data to load, and a default-deny policy may hide
  // them from the operator too.
  const isUp = (member: MemberState): boolean =>
    !hasFormed || member.report !== undefined || hasOnlyPeerPort(input, member);
  const apart = members.filter((one) => !one.isLearner && isWaiting(input, one) && isUp(one));
  const voterCount = Math.max(
    recordedVoters(input.cluster.status).length,
    ...[members, membership.members].map((all) => all.filter((one) => !one.isLearner).length),
  );
  if (voterCount < 2 || apart.length < quorumOf(voterCount)) return undefined;
  const names = apart.map(({ name }) => name).join(', ');
  return `${names} cannot reach each other: they are running, but elect no leader`;
}

/** Describes the members that cannot reach the others, while the others have a leader. */
function describeMinority(input: PlanInput): string | undefined {
  const problems = input.state.members.flatMap((member) => {
    const { name, pod, report, isLearner } = member;
    const problem = `${name} cannot reach the other members`;
    if (member.isRemoved) return [];
    // A new member that reaches no peer exits instead of waiting.
    const hasGivenUp = pod !== undefined && foundNoPeer(pod);
    if (hasGivenUp && !report && !hasOnlyPeerPort(input, member)) return [problem];
    if (!isWaiting(input, member)) return [];
    if (report?.leader === 0n) return [problem];
    return hasOnlyPeerPort(input, member) && !isLearner
      ? [`${problem}, or is still catching up`]
      : [];
  });
  return problems.join('; ') || undefined;
}

/**
 * Whether the member's process has been running and unhealthy for a while, without a known cause.
 */
function isWaiting({ nowMs }: PlanInput, { pod, verdict, report }: MemberState): boolean {
  if (pod?.container.state !== 'running' || pod.isBeingDeleted) return false;
  if (verdict.state === 'Healthy' || report?.isLoading) return false;
  // During an update, `Hang` may only mean that the member is unreachable.
  if ((verdict.cause ?? 'Hang') !== 'Hang') return false;
  return nowMs - Math.max(pod.container.startedMs, verdict.sinceMs) >= APART_MS;
}

/** A member opens its peer port after loading its data, and its client port after joining. */
function hasOnlyPeerPort({ observed }: PlanInput, { name }: MemberState): boolean {
  const view = observed.views.find(({ memberName }) => memberName === name);
  return view?.kind === 'unreachable' && view.peerUrls !== undefined;
}
