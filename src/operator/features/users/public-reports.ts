import type { MemberStatus } from '../../api/etcd-cluster.ts';
import { identityOf } from '../../core/identity.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { endsAsRemoved } from '../../core/member-health.ts';
import { plainUrl } from '../../core/member-plan.ts';
import {
  type ListedMember,
  leaderOf,
  type MemberReport,
  type MemberView,
  newestConfirmedList,
  type PublicReport,
  reportsIn,
} from '../../core/observed.ts';
import { formedId, isSuccessors, openRestore } from '../../core/open-restore.ts';
import { quorumOf } from '../../core/state.ts';
import type { StepInput } from '../../core/step.ts';

/**
 * Builds reports for members that refuse the operator. With authentication on, etcd denies
 * anonymous callers its member list, status and membership changes. The public endpoints and the
 * members last recorded in the status are still enough to report health, restart members one by one
 * and recreate deleted objects. They also show a lost quorum, without which no login is possible.
 */
export function withPublicReports(input: StepInput): StepInput {
  const { observed, cluster } = input;
  const guarded = observed.views.flatMap((view) => (view.kind === 'public' ? [view] : []));
  const reports = reportsIn(observed);
  const isLed =
    reports.some(({ leader }) => leader !== 0n) || guarded.some(({ report }) => report.hasLeader);
  // While there is a leader, a login is possible, and a member that grants none is unreachable.
  // Adopted volumes have a cluster whose ID the status lacks until its first quorum.
  const hasData = formedId(cluster) !== '' || observed.volumes.some(({ origin }) => origin !== '');
  const isProbed = !isLed && hasData;
  const recorded = recordedMembers(input).map((one) => {
    const shown = guarded.find(({ memberName }) => memberName === one.name)?.report;
    if (shown !== undefined && one.id === '')
      return { ...one, id: shown.memberId.toString(16), isLearner: shown.isLearner };
    // The status may have missed a promotion.
    const votes =
      shown?.isLearner === false ||
      guarded.some(({ report }) => report.voterIds?.includes(idOf(one.id)));
    return { ...one, isLearner: one.isLearner && !votes };
  });
  const identified = recorded.filter(({ id }) => id !== '');
  // In the pass that enables authentication, some members have still reported their term.
  const { term, leaderId } = leaderOf(reports);
  const leader =
    guarded.find(({ report }) => report.isLeader)?.report.memberId ??
    (leaderId || idOf(cluster.status?.leaderID ?? ''));
  // A token may be good at some members only. Their list is the true one.
  const known = newestConfirmedList(reports);
  const viewOf = (memberName: string, shown: PublicReport, more: Partial<MemberReport>) => {
    const expected = identified.find(({ name }) => name === memberName);
    if (expected !== undefined && idOf(expected.id) !== shown.memberId) {
      const reason = `member ${shown.memberId.toString(16)} answers at its address`;
      return { kind: 'unreachable', memberName, reason } as const;
    }
    // What a confirmed list lacks is deleted, so it includes members that have not answered yet.
    const members = withVoters(
      (shown.hasQuorum ? withoutDeparted(input, recorded, shown) : identified).map((member) =>
        listedAs(input, member),
      ),
      shown.hasQuorum ? undefined : (shown.voterIds ?? likelyVoters(input, identified, shown)),
    );
    const report = { ...reportAs(shown, leader, term, known ?? members), ...more };
    return { kind: 'reported', memberName, report } as const;
  };
  const views = observed.views.map((view): MemberView => {
    if (view.kind === 'public')
      return viewOf(view.memberName, view.report, { isLoginRefused: true });
    if (view.kind !== 'unreachable' || view.leaderless === undefined || !isProbed) return view;
    const { memberName, leaderless, peerUrls } = view;
    return viewOf(memberName, { ...leaderless, peerUrls }, { isProbed, lacksLogin: true });
  });
  return { ...input, observed: { ...observed, views } };
}

type Recorded = Pick<MemberStatus, 'name' | 'id' | 'isLearner'>;

/** The ID is '' for a member that has never answered, as in a recreated cluster. */
function recordedMembers({ cluster, observed }: StepInput): readonly Recorded[] {
  const successors = observed.workloads.filter(({ bootstrap }) => isSuccessors(cluster, bootstrap));
  // During a restore, the recorded members belong to the old cluster but have the same names.
  if (openRestore(cluster) !== undefined && successors.length > 0)
    return successors.map(({ memberName }) => unanswered(memberName));
  const known = cluster.status?.members ?? [];
  // A founder votes from the start, even if the status has not seen its workload.
  const founders = observed.workloads
    .find(({ bootstrap }) => bootstrap.initialClusterState === 'new')
    ?.bootstrap.initialCluster.filter(({ name }) => !known.some((one) => one.name === name));
  return [
    ...known.filter(({ phase }) => phase !== 'Removing'),
    ...(founders ?? []).map(({ name }) => unanswered(name)),
  ];
}

function unanswered(name: string): Recorded {
  return { name, id: '', isLearner: false };
}

/**
 * The status may have missed a removal or a recovery. A voter of which nothing is left has departed
 * if a member with a quorum does not count it, or could have no quorum if it did.
 */
function withoutDeparted(
  input: StepInput,
  recorded: readonly Recorded[],
  { voterIds }: PublicReport,
): readonly Recorded[] {
  const { workloads, instances, volumes } = input.observed;
  const remains = [...workloads, ...instances, ...volumes.filter(({ isRetained }) => !isRetained)];
  const voters = recorded.filter(({ isLearner }) => !isLearner);
  const gone = voters.filter(
    ({ name }) => identityOf(input, name) && !remains.some((one) => one.memberName === name),
  );
  const mayCount = recorded.length - gone.length >= quorumOf(voters.length);
  const unknown = voterIds?.filter((id) => !recorded.some((one) => idOf(one.id) === id));
  const isCounted = ({ id }: Recorded) =>
    id === '' && unknown ? unknown.length > 0 : (voterIds?.includes(idOf(id)) ?? mayCount);
  return recorded.filter((one) => !gone.includes(one) || isCounted(one));
}

/**
 * Members of 0.2.0 and earlier do not show their voters, and the status may have missed the last
 * change. A removed member shows by how it ends, or is missing from the list on the peer port. A
 * learner was promoted if a quorum of the recorded voters has long answered and elects no leader.
 */
function likelyVoters(
  input: StepInput,
  recorded: readonly Recorded[],
  { peerUrls = [] }: PublicReport,
): readonly bigint[] {
  const { cluster, observed, nowMs } = input;
  const { status } = cluster;
  const isUnlisted = (name: string): boolean => {
    const own = identityOf(input, name)?.peerUrl;
    return own !== undefined && peerUrls.length > 0 && !peerUrls.map(plainUrl).includes(own);
  };
  const hasEnded = (name: string): boolean =>
    observed.instances.some((one) => one.memberName === name && endsAsRemoved(one, nowMs));
  const all = recorded.filter(({ name }) => !isUnlisted(name) && !hasEnded(name));
  const voters = all.filter(({ isLearner }) => !isLearner);
  const { length } = (status?.members ?? []).filter(
    ({ id, phase, lastTransitionTime }) =>
      voters.some((one) => one.id === id) &&
      phase === 'Unhealthy' &&
      nowMs - Date.parse(lastTransitionTime) >= reconcileLimits.startingMs,
  );
  const wasPromoted = status?.leaderID === '' && length >= quorumOf(voters.length);
  return (wasPromoted ? all : voters).map(({ id }) => idOf(id));
}

/** The status may be behind or lost, so the voters that a member itself knows come first. */
function withVoters(
  recorded: readonly ListedMember[],
  voterIds: readonly bigint[] | undefined,
): readonly ListedMember[] {
  if (voterIds === undefined) return recorded;
  const voters = voterIds.map((id) => {
    const unknown = { id, name: '', peerUrls: [`member ${id.toString(16)}`] };
    return { ...(recorded.find((one) => one.id === id) ?? unknown), isLearner: false };
  });
  return [
    ...voters,
    ...recorded.filter(({ id, isLearner }) => isLearner && !voterIds.includes(id)),
  ];
}

function reportAs(
  report: PublicReport,
  leader: bigint,
  term: number,
  members: readonly ListedMember[],
): MemberReport {
  const { hasLeader, isLeader: _, hasQuorum, voterIds, ...same } = report;
  const list = { isConfirmed: hasQuorum, isFromStatus: voterIds === undefined, members };
  return {
    ...same,
    clusterId: 0n,
    leader: hasLeader ? leader : 0n,
    term,
    memberList: members.length === 0 ? undefined : list,
  };
}

function listedAs(input: StepInput, member: Recorded): ListedMember {
  const { name, id, isLearner } = member;
  const address = identityOf(input, name);
  return {
    id: idOf(id),
    name,
    peerUrls: address === undefined ? [] : [address.peerUrl],
    isLearner,
  };
}

function idOf(hexadecimal: string): bigint {
  return BigInt(`0x0${hexadecimal}`);
}
