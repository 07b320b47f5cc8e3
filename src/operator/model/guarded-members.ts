import type { MemberStatus } from '../api/etcd-cluster.ts';
import { openRestore } from '../api/replaced-cluster.ts';
import { maybeOrdinal } from '../resources/names.ts';
import type { Action } from './action.ts';
import type { GuardedReport, ListedMember, MemberReport, MemberView } from './observed.ts';
import type { StepInput, StepOutcome } from './outcome.ts';

/**
 * Builds reports for members that refuse the operator. With authentication on, etcd denies
 * anonymous callers its member list, status and membership changes. The public endpoints and the
 * members last recorded in the status are still enough to report health, restart members one by one
 * and recreate deleted objects.
 */
export function withGuardedMembers(input: StepInput): StepInput {
  const { observed, cluster } = input;
  const guarded = observed.views.flatMap((view) => (view.kind === 'guarded' ? [view] : []));
  if (guarded.length === 0) return input;
  // During a restore, the recorded members belong to the old cluster but have the same names.
  const remembered = openRestore(cluster) === undefined ? cluster.status?.members : undefined;
  const recorded = (remembered ?? []).filter(({ id, phase }) => id !== '' && phase !== 'Removing');
  const members = recorded.map((member) => listedAs(input, member));
  const leaderId = cluster.status?.leaderID ?? '';
  const leader =
    guarded.find(({ report }) => report.isLeader)?.report.memberId ??
    (leaderId === '' ? 0n : idOf(leaderId));
  // In the pass that enables authentication, some members have still reported their term.
  const terms = observed.views.flatMap((one) => (one.kind === 'reported' ? [one.report.term] : []));
  const term = Math.max(0, ...terms);
  const views = observed.views.map((view): MemberView => {
    if (view.kind !== 'guarded') return view;
    const { memberName, report } = view;
    const expected = recorded.find(({ name }) => name === memberName);
    if (expected !== undefined && idOf(expected.id) !== report.memberId) {
      const reason = `member ${report.memberId.toString(16)} answers at its address`;
      return { kind: 'unreachable', memberName, reason };
    }
    return { kind: 'reported', memberName, report: reportAs(report, leader, term, members) };
  });
  return { ...input, observed: { ...observed, views } };
}

/** Replaces actions that etcd would refuse with a failure that tells the user what to do. */
export function withoutRefusedActions(input: StepInput, outcome: StepOutcome): StepOutcome {
  if (outcome.then !== 'act' || !isGuarded(input)) return outcome;
  const refused = outcome.actions.find(({ kind }) => needsRoot.has(kind));
  if (refused === undefined) return outcome;
  return {
    then: 'fail',
    reason: 'AuthenticationOn',
    message:
      `${refused.kind}: etcd's authentication is on and does not let the operator in. ` +
      'The condition AuthReady says what helps; or turn it off for this change: ' +
      'etcdctl auth disable',
  };
}

/** Whether a member has refused the operator for lack of a valid user. */
export function isGuarded({ observed }: StepInput): boolean {
  return observed.views.some((view) => view.kind === 'reported' && view.report.isGuarded);
}

const needsRoot: ReadonlySet<Action['kind']> = new Set([
  'add-learner',
  'promote-member',
  'remove-member',
  'move-leader',
  'compact',
  'disarm-alarm',
  'disarm-corrupt',
  'defragment',
]);

function reportAs(
  report: GuardedReport,
  leader: bigint,
  term: number,
  members: readonly ListedMember[],
): MemberReport {
  const { hasLeader, isLeader: _, hasQuorum, ...same } = report;
  return {
    ...same,
    isGuarded: true,
    clusterId: 0n,
    leader: hasLeader ? leader : 0n,
    term,
    errors: [],
    memberList: members.length === 0 ? undefined : { isConfirmed: hasQuorum, members },
  };
}

function listedAs({ cluster, settings }: StepInput, member: MemberStatus): ListedMember {
  const { name, id, isLearner } = member;
  const ordinal = maybeOrdinal(cluster, name);
  const address = ordinal === undefined ? undefined : settings.addresses.of(cluster, name, ordinal);
  return {
    id: idOf(id),
    name,
    peerUrls: address === undefined ? [] : [address.peerUrl],
    clientUrls: address === undefined ? [] : [address.clientUrl],
    isLearner,
  };
}

function idOf(hexadecimal: string): bigint {
  return BigInt(`0x${hexadecimal}`);
}
