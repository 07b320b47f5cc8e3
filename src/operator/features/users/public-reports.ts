import { activeRestore, formedClusterId, restoredWorkloads } from '../../core/active-restore.ts';
import { identityOf } from '../../core/identity.ts';
import { reconcileLimits } from '../../core/limits.ts';
import {
  type ListedMember,
  leaderOf,
  type MemberList,
  type MemberReport,
  type MemberView,
  type PublicReport,
  reportsIn,
} from '../../core/observed.ts';
import { exitsAsRemoved } from '../../core/pod-state.ts';
import { quorumOf } from '../../core/state.ts';
import type { StepInput } from '../../core/step.ts';

/**
 * Builds reports for members that refuse the operator. With authentication on, etcd denies
 * anonymous callers its member list, status and membership changes. The probes, the metrics and the
 * list on the peer port are still enough to report health, restart members one by one and recreate
 * deleted objects. They also show a lost quorum, without which no login is possible.
 */
export function withPublicReports(input: StepInput): StepInput {
  const { observed, cluster } = input;
  const guarded = observed.views.flatMap((view) => (view.kind === 'public' ? [view.report] : []));
  // In the reconcile pass that enables authentication, some members may have answered just before,
  // and so have reported their term.
  const reports = reportsIn(observed);
  const { term, leaderId } = leaderOf(reports);
  const leader =
    guarded.find(({ isLeader }) => isLeader)?.memberId ??
    (leaderId || idOf(cluster.status?.leaderID ?? ''));
  // While there is a leader, a login is possible, so a member that grants no login counts as
  // unreachable.
  const isLeaderKnown =
    reports.some((one) => one.leader !== 0n) || guarded.some((one) => one.hasLeader);
  // Adopted volumes hold a cluster whose ID the status lacks until the first quorum.
  const hasRun =
    formedClusterId(cluster) !== '' || observed.volumes.some(({ origin }) => origin !== '');
  const viewOf = (memberName: string, shown: PublicReport, more: Partial<MemberReport>) => {
    const { hasLeader, isLeader: _, hasQuorum, voterIds: __, members, ...same } = shown;
    const known = members ? [] : knownMembers(input);
    if (known.some(({ name, id }) => name === memberName && id !== shown.memberId && id !== 0n)) {
      const reason = `member ${shown.memberId.toString(16)} answers at its address`;
      return { kind: 'unreachable', memberName, reason } as const;
    }
    const list = members ? { members } : behindClosedPort(input, known, shown);
    const memberList = list.members.length > 0 ? { ...list, isConfirmed: hasQuorum } : undefined;
    const report = { ...same, clusterId: 0n, leader: hasLeader ? leader : 0n, term, memberList };
    return { kind: 'reported', memberName, report: { ...report, ...more } } as const;
  };
  const views = observed.views.map((view): MemberView => {
    if (view.kind === 'public')
      return viewOf(view.memberName, view.report, { isLoginRefused: true });
    if (view.kind !== 'unreachable' || !view.leaderless || isLeaderKnown || !hasRun) return view;
    return viewOf(view.memberName, view.leaderless, { isProbed: true, lacksLogin: true });
  });
  return { ...input, observed: { ...observed, views } };
}

/**
 * Builds the list of a member whose peer port does not answer. The member's metrics have the IDs of
 * the voters, and the status only supplies their names. The operator deletes whatever a confirmed
 * list lacks, so such a list includes every other member that has objects left, as a learner.
 */
function behindClosedPort(
  input: StepInput,
  known: readonly ListedMember[],
  { voterIds, hasQuorum }: PublicReport,
): Omit<MemberList, 'isConfirmed'> {
  if (voterIds === undefined) return { source: 'status', members: guess(input, known, hasQuorum) };
  const unanswered = known.filter(({ id }) => id === 0n && hasQuorum);
  const voters = voterIds.map((id) => {
    const nameless = { id, name: '', peerUrls: [`member ${id.toString(16)}`] };
    const found = known.find((one) => one.id === id) ?? unanswered.shift() ?? nameless;
    return { ...found, isLearner: false };
  });
  const learners = known
    .filter(({ name }) => !voters.some((one) => one.name === name))
    .filter(({ name, isLearner }) => isLearner || (hasQuorum && tracesOf(input).has(name)));
  const members = [...voters, ...learners.map((one) => ({ ...one, isLearner: true }))];
  return { source: 'metrics', members };
}

/**
 * Guesses the list from the status, for Go etcd members that are being taken over, whose metrics do
 * not list the voters. The status may have missed the last change, so it is corrected:
 * - With a quorum, voters that have no objects left were removed if no quorum could exist with
 *   them.
 * - Without a quorum, a removed member is recognised by how it exits. A learner was promoted if a
 *   quorum of the recorded voters has answered for a long time and elects no leader.
 */
function guess(input: StepInput, known: readonly ListedMember[], hasQuorum: boolean) {
  const { cluster, observed, nowMs } = input;
  const votersIn = (list: readonly ListedMember[]) => list.filter(({ isLearner }) => !isLearner);
  if (hasQuorum) {
    const gone = votersIn(known).filter(
      ({ name }) => identityOf(input, name) && !tracesOf(input).has(name),
    );
    const mayCount = known.length - gone.length >= quorumOf(votersIn(known).length);
    return known.filter((one) => mayCount || !gone.includes(one));
  }
  const hasEnded = (name: string): boolean =>
    observed.pods.some((one) => one.memberName === name && exitsAsRemoved(one, nowMs));
  const all = known.filter(({ id, name }) => id !== 0n && !hasEnded(name));
  const voters = votersIn(all);
  const { length } = (cluster.status?.members ?? []).filter(
    ({ id, phase, lastTransitionTime }) =>
      voters.some((one) => one.id === idOf(id)) &&
      phase === 'Unhealthy' &&
      nowMs - Date.parse(lastTransitionTime) >= reconcileLimits.startingMs,
  );
  const wasPromoted = cluster.status?.leaderID === '' && length >= quorumOf(voters.length);
  return wasPromoted ? all.map((one) => ({ ...one, isLearner: false })) : all;
}

/** The members that the operator knows of. The ID is 0 for a member that has never answered. */
function knownMembers(input: StepInput): readonly ListedMember[] {
  const { cluster, observed } = input;
  const successors = restoredWorkloads(cluster, observed);
  // During a restore, the recorded members belong to the old cluster but have the same names.
  const isRestoring = activeRestore(cluster) !== undefined && successors.length > 0;
  const recorded = isRestoring ? [] : (cluster.status?.members ?? []);
  // An initial member of a new cluster votes from the start, even if it has no workload
  // (StatefulSet) yet.
  const founders = observed.workloads.flatMap(({ bootstrap }) =>
    bootstrap.initialClusterState === 'new' ? bootstrap.initialCluster : [],
  );
  const names = isRestoring
    ? successors.map(({ memberName }) => memberName)
    : [...recorded, ...founders].map(({ name }) => name).concat([...tracesOf(input)]);
  return [...new Set(names)].flatMap((name) => {
    const { id = '', isLearner = false, phase } = recorded.find((one) => one.name === name) ?? {};
    if (phase === 'Removing') return [];
    const view = observed.views.find(({ memberName }) => memberName === name);
    const shown = view?.kind === 'public' ? view.report : undefined;
    const peerUrls = [identityOf(input, name)?.peerUrl ?? []].flat();
    const own = {
      id: idOf(id) || (shown?.memberId ?? 0n),
      isLearner: shown?.isLearner ?? isLearner,
    };
    return { name, peerUrls, ...own };
  });
}

/** The names of the members that have a workload, a pod or a volume. */
function tracesOf({ observed: { workloads, pods, volumes } }: StepInput): ReadonlySet<string> {
  const traces = [...workloads, ...pods, ...volumes.filter(({ isRetained }) => !isRetained)];
  return new Set(traces.map(({ memberName }) => memberName));
}

function idOf(hexadecimal: string): bigint {
  return BigInt(`0x0${hexadecimal}`);
}
