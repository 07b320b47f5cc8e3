import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { LogEnd } from '../../core/observed.ts';
import { exitsCleanly } from '../../core/pod-state.ts';
import { type ClusterState, type MemberState, quorumOf } from '../../core/state.ts';
import { isAlive, listedVoters, type Voter } from '../../core/voting-status.ts';
import { numerically } from '../../resources/names.ts';

/** A cluster that no restart brings back: too many of its voters have lost their data. */
export type LostQuorum = {
  readonly voterCount: number;
  readonly lost: readonly string[];
  /** The member with the most advanced log. Among equal logs, an undamaged member is preferred. */
  readonly best: string;
  /** The end of that log, which identifies this loss: no later log of the cluster ends there. */
  readonly logEnd: LogEnd;
  readonly revision: number;
  /** The other members that still have data. */
  readonly others: readonly string[];
  /**
   * Set if the best member's WAL has a hole, which is a damaged part in its middle. `logEnd` is
   * then the entry before the hole.
   */
  readonly hasLogHole?: true;
};

/**
 * Describes a permanently lost quorum. Returns undefined while the quorum could still return. A
 * silent member may have the longest log, so every member that may have data must answer.
 */
export function lostQuorumOf(state: ClusterState, cluster: EtcdCluster): LostQuorum | undefined {
  const found = assess(state, cluster);
  return found?.silent.length === 0 ? found.quorum : undefined;
}

/** The members that may have data and do not answer, so that the quorum cannot be declared lost. */
export function unresponsiveMembers(
  state: ClusterState,
  cluster: EtcdCluster,
): readonly MemberState[] {
  return assess(state, cluster)?.silent ?? [];
}

/**
 * Returns the lost quorum, and the members that may have data but do not answer. Undefined unless
 * the answering members show that the quorum is permanently lost.
 */
function assess(state: ClusterState, cluster: EtcdCluster) {
  if (state.membership.kind !== 'local' || !state.hasFormed) return undefined;
  const voters = listedVoters(state, cluster).filter(
    ({ member }) => member === undefined || !exitsAsRemoved(member),
  );
  if (voters.length === 0 || voters.filter(isAlive).length >= quorumOf(voters.length))
    return undefined;
  const withData = state.members.filter(({ verdict }) => verdict.hasData !== 'no');
  const living = withData.flatMap((member) => {
    const logEnd = logEndOf(member);
    return logEnd === undefined ? [] : [{ member, logEnd }];
  });
  living.sort(
    (a, b) =>
      compareLogs(b.logEnd, a.logEnd) || Number(!b.member.damage) - Number(!a.member.damage),
  );
  // A member of an etcd that is being taken over shows only its commit index, and cannot be
  // restarted alone.
  const best = living.find(({ member }) => !member.old);
  if (!best || living.some(({ member, logEnd }) => member.old && logEnd.index > best.logEnd.index))
    return undefined;
  const silent = withData.filter((one) => !living.some(({ member }) => member === one));
  if (mayCompleteQuorum(silent, voters, state.membership.isGuessed, cluster)) return undefined;
  const quorum: LostQuorum = {
    voterCount: voters.length,
    lost: voters
      .filter(({ hasData }) => hasData === 'no')
      .map(({ entry }) => entry.name || entry.peerUrls.join(','))
      .sort(numerically),
    best: best.member.name,
    logEnd: best.logEnd,
    revision: best.member.report?.revision ?? 0,
    others: living.filter((one) => one !== best).map(({ member }) => member.name),
  };
  // A person gives a silent member up by retaining its volume, so such a member is not waited for.
  return { quorum, silent: silent.filter(({ volume }) => !volume?.isRetained) };
}

/**
 * Whether the quorum may still return because the survivors' member list is outdated. The status
 * shows that if it has seen a lost voter leave, or a silent member become a voter. A guessed list,
 * which is built from the status because no member shows its own, may lack either change without
 * any sign of it.
 */
function mayCompleteQuorum(
  silent: readonly MemberState[],
  voters: readonly Voter[],
  isGuessed: boolean,
  { status }: EtcdCluster,
): boolean {
  const recorded = status?.members.filter(({ id, phase }) => id && phase !== 'Removing') ?? [];
  const lost = voters.filter((voter) => !isAlive(voter));
  const hasLeft = lost.some(
    ({ entry }) => !recorded.some(({ id }) => id === entry.id.toString(16)),
  );
  const awaited = silent.filter((one) => !exitsAsRemoved(one));
  // No learner is started without a quorum, so a learner without a workload (StatefulSet) cannot
  // bring it back.
  const joined = awaited.filter(
    (one) => one.entry?.isLearner !== false && (one.workload ?? one.old),
  );
  const promoted = joined.filter(({ name }) =>
    recorded.some((one) => one.name === name && !one.isLearner),
  );
  const alive = voters.length - lost.length;
  const isQuorumAfter = (promotions: number, removals: number): boolean =>
    alive + promotions >= quorumOf(voters.length + promotions - removals);
  // Survivors that all answer may still be cut off from each other. With a guessed list, the
  // operator cannot rule that out.
  const isVoterAway =
    awaited.some(({ entry }) => entry?.isLearner === false) ||
    (isGuessed && alive > 1 && lost.some(({ member }) => member === undefined));
  if (promoted.length > 0 && isQuorumAfter(promoted.length, Number(hasLeft))) return true;
  if (!isGuessed && !hasLeft) return false;
  return (isVoterAway && isQuorumAfter(0, 1)) || (joined.length > 0 && isQuorumAfter(1, 0));
}

/**
 * Whether the member exits cleanly at every start, as a removed member does. The survivors and the
 * status may both have missed that removal, and a quorum that counts on the member would be awaited
 * forever. A liveness probe ends a server in the same way, so the member's data still counts, and
 * only a person can give it up.
 */
function exitsAsRemoved({ pod, verdict }: MemberState): boolean {
  return verdict.cause === 'Crash' && pod !== undefined && exitsCleanly(pod);
}

/**
 * The last entry of the member's log. Undefined if the member does not answer or still follows a
 * leader, because its log may then change.
 */
function logEndOf({ report, logEnd, old }: MemberState): LogEnd | undefined {
  if (report === undefined || report.leader !== 0n) return undefined;
  return old ? { term: 0, index: report.raftIndex } : logEnd;
}

/** Raft's own order of logs. */
export function compareLogs(a: LogEnd, b: LogEnd): number {
  return a.term - b.term || a.index - b.index;
}
