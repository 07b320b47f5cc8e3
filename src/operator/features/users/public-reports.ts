import type { MemberStatus } from '../../api/etcd-cluster.ts';
import {
  type ListedMember,
  type MemberReport,
  type MemberView,
  type PublicReport,
  reportsIn,
} from '../../core/observed.ts';
import type { StepInput } from '../../core/step.ts';
import { identityOf } from '../membership/identity.ts';
import { formedId, isSuccessors, openRestore } from '../restore/open-restore.ts';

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
  const isProbed = !isLed && formedId(cluster) !== '';
  const recorded = recordedMembers(input).map((one) => {
    const shown = guarded.find(({ memberName }) => memberName === one.name)?.report;
    if (one.id !== '' || shown === undefined) return one;
    return { ...one, id: shown.memberId.toString(16), isLearner: shown.isLearner };
  });
  const identified = recorded.filter(({ id }) => id !== '');
  const leaderId = cluster.status?.leaderID ?? '';
  const leader =
    guarded.find(({ report }) => report.isLeader)?.report.memberId ??
    (leaderId === '' ? 0n : idOf(leaderId));
  // In the pass that enables authentication, some members have still reported their term.
  const term = Math.max(0, ...reports.map((report) => report.term));
  const viewOf = (memberName: string, shown: PublicReport, more: Partial<MemberReport>) => {
    const expected = identified.find(({ name }) => name === memberName);
    if (expected !== undefined && idOf(expected.id) !== shown.memberId) {
      const reason = `member ${shown.memberId.toString(16)} answers at its address`;
      return { kind: 'unreachable', memberName, reason } as const;
    }
    // What a confirmed list lacks is deleted, so it includes members that have not answered yet.
    const members = withVoters(
      (shown.hasQuorum ? recorded : identified).map((member) => listedAs(input, member)),
      shown.hasQuorum ? undefined : shown.voterIds,
    );
    const report = { ...reportAs(shown, leader, term, members), ...more };
    return { kind: 'reported', memberName, report } as const;
  };
  const views = observed.views.map((view): MemberView => {
    if (view.kind === 'public')
      return viewOf(view.memberName, view.report, { isLoginRefused: true });
    if (view.kind !== 'unreachable' || view.leaderless === undefined || !isProbed) return view;
    const { memberName, leaderless, peerUrls } = view;
    return viewOf(memberName, leaderless, { isProbed, lacksLogin: true, peerUrls });
  });
  return { ...input, observed: { ...observed, views } };
}

type Recorded = Pick<MemberStatus, 'name' | 'id' | 'isLearner'>;

/** The ID is '' for a member that has never answered, as in a recreated cluster. */
function recordedMembers({ cluster, observed }: StepInput): readonly Recorded[] {
  if (openRestore(cluster) === undefined) {
    return (cluster.status?.members ?? []).filter(({ phase }) => phase !== 'Removing');
  }
  // During a restore, the recorded members belong to the old cluster but have the same names.
  return observed.workloads
    .filter(({ bootstrap }) => isSuccessors(cluster, bootstrap))
    .map(({ memberName: name }) => ({ name, id: '', isLearner: false }));
}

/** The status may be behind or lost, so the voters that a member itself knows come first. */
function withVoters(
  recorded: readonly ListedMember[],
  voterIds: readonly bigint[] | undefined,
): readonly ListedMember[] {
  if (voterIds === undefined) return recorded;
  const voters = voterIds.map((id) => {
    const unknown = { id, name: '', peerUrls: [`member ${id.toString(16)}`], clientUrls: [] };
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
  const { hasLeader, isLeader: _, hasQuorum, voterIds: __, ...same } = report;
  return {
    ...same,
    clusterId: 0n,
    leader: hasLeader ? leader : 0n,
    term,
    errors: [],
    memberList: members.length === 0 ? undefined : { isConfirmed: hasQuorum, members },
  };
}

function listedAs(input: StepInput, member: Recorded): ListedMember {
  const { name, id, isLearner } = member;
  const address = identityOf(input, name);
  return {
    id: idOf(id),
    name,
    peerUrls: address === undefined ? [] : [address.peerUrl],
    clientUrls: address === undefined ? [] : [address.clientUrl],
    isLearner,
  };
}

function idOf(hexadecimal: string): bigint {
  return BigInt(`0x0${hexadecimal}`);
}
