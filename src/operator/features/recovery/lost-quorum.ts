import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { recordOf } from '../../core/identity.ts';
import { endsAsAsked, hasData } from '../../core/member-health.ts';
import { plainUrl } from '../../core/member-plan.ts';
import type { ListedMember, LogEnd, MemberList } from '../../core/observed.ts';
import { type ClusterState, type MemberState, quorumOf } from '../../core/state.ts';
import { maybeOrdinal, numerically } from '../../resources/names.ts';

/** A cluster that no restart brings back: too many of its voters have lost their data. */
export type LostQuorum = {
  readonly voterCount: number;
  readonly lost: readonly string[];
  /** The member with the most advanced log. */
  readonly best: string;
  /** The end of that log, which identifies this loss: no later log of the cluster ends there. */
  readonly logEnd: LogEnd;
  readonly revision: number;
  /** The other members that still have data. */
  readonly others: readonly string[];
};

/**
 * Returns undefined while the quorum could still return. The voter with the longest log defines the
 * membership. A silent member may have a longer log, so every member with data must answer.
 */
export function lostQuorumOf(state: ClusterState, cluster: EtcdCluster): LostQuorum | undefined {
  const { quorum, silent } = assess(state, cluster);
  return silent.length === 0 ? quorum : undefined;
}

/** Members that prevent the verdict because they have data and do not answer. */
export function silentMembers(state: ClusterState, cluster: EtcdCluster): readonly MemberState[] {
  const { quorum, silent } = assess(state, cluster);
  return quorum === undefined ? [] : silent;
}

/** `quorum` is set if the answering members show that the quorum is permanently lost. */
function assess(
  { list, members, hasFormed }: ClusterState,
  cluster: EtcdCluster,
): { readonly quorum?: LostQuorum; readonly silent: readonly MemberState[] } {
  if (list !== undefined || !hasFormed) return { silent: [] };
  // A pod that stays on a dead node may be all that is left of a member.
  const withData = members.filter(
    (one) =>
      (one.volume ?? one.report ?? one.old) &&
      (!one.loss || holdsDeletedClaim(one)) &&
      !isUnstarted(one, members),
  );
  const isByCommit = withData.some(
    ({ logEnd, report, old }) => !old && !logEnd && report?.lacksLogin === true,
  );
  const living = withData.flatMap((member) => {
    const logEnd = logEndOf(member, isByCommit || member.old !== undefined, withData.length === 1);
    return logEnd === undefined ? [] : [{ member, logEnd }];
  });
  living.sort((a, b) => compare(b.logEnd, a.logEnd));
  const silent = withData.filter((one) => !living.some(({ member }) => member === one));
  // An old member of a takeover shows only its commit index, and cannot be restarted alone.
  const best = living.find(({ member }) => !member.old);
  if (living.some(({ member, logEnd }) => member.old && logEnd.index > (best?.logEnd.index ?? 0)))
    return { silent };
  // Learners give no list.
  const own = living.map(({ member }) => member.report?.memberList).find((one) => one);
  const voters = own?.members.filter(({ isLearner }) => !isLearner) ?? [];
  if (best === undefined || own === undefined || voters.length === 0) return { silent };
  // Match by id, because a voter is listed without a name until it has published one.
  const ids = living.map(({ member }) => member.report?.memberId);
  const lost = voters.filter(({ id, name }) => {
    if (ids.includes(id) || silent.some((member) => member.name === name)) return false;
    if (members.some((one) => one.old && one.name === name)) return true;
    // Foreign members are not observed, so they may be healthy and connected.
    return name === '' || (recordOf(cluster, name) ?? maybeOrdinal(cluster, name)) !== undefined;
  });
  // A voter without a name may be any silent member that the list does not name.
  const unsure = Math.min(
    lost.filter(({ name }) => name === '').length,
    silent.filter(({ name }) => !voters.some((one) => one.name === name)).length,
  );
  // A member whose store differs is no survivor, but it still votes.
  const differing = lost.filter(({ id }) =>
    members.some(
      (one) => one.report?.memberId === id && one.report.store === 'alone' && hasData(one),
    ),
  );
  const left = voters.length - lost.length + unsure + differing.length;
  if (left >= quorumOf(voters.length)) return { silent };
  if (mayBeBehind(cluster, own, lost) && mayCompleteQuorum(silent, own, left)) return { silent };
  const quorum: LostQuorum = {
    voterCount: voters.length,
    lost: lost
      .map((voter) => (voter.name === '' ? voter.peerUrls.join(',') : voter.name))
      .sort(numerically),
    best: best.member.name,
    logEnd: best.logEnd,
    revision: best.member.report?.revision ?? 0,
    others: living.filter((one) => one !== best).map(({ member }) => member.name),
  };
  return { quorum, silent };
}

/**
 * Without a quorum no pod is ready, so such a member looks lost whenever it misses one answer. But
 * it has its data until the pod ends, and a recovery would end it.
 */
function holdsDeletedClaim({ volume, workload, instance, nodeTrouble }: MemberState): boolean {
  if (volume?.state !== 'deleting' || volume.id !== workload?.volumeId || nodeTrouble) return false;
  return instance?.isBeingDeleted === false && instance.container.state === 'running';
}

/** Whether this is a newly added, unnamed learner, which holds nothing that the others lack. */
function isUnstarted({ report, identity }: MemberState, all: readonly MemberState[]) {
  if (report !== undefined || identity === undefined) return false;
  return all
    .flatMap((one) => one.report?.memberList?.members ?? [])
    .filter(({ isLearner, name }) => isLearner && name === '')
    .some(({ peerUrls }) => peerUrls.map(plainUrl).includes(identity.peerUrl));
}

/**
 * The status may have missed the last change of members. So may a survivor, which shows when it
 * lists a lost voter that the operator has seen leave.
 */
function mayBeBehind({ status }: EtcdCluster, list: MemberList, lost: readonly ListedMember[]) {
  const recorded = status?.members.filter(({ phase }) => phase !== 'Removing') ?? [];
  const hasLeft = ({ id }: ListedMember) => !recorded.some((one) => one.id === id.toString(16));
  return list.isFromStatus === true || lost.some(hasLeft);
}

/**
 * Whether a silent member brings the quorum back if the list lacks one change: the removal of a
 * lost voter, or that member's promotion. `left` counts the listed voters that have their data.
 * Without a quorum no learner is started, so one that has no workload brings nothing back.
 */
function mayCompleteQuorum(silent: readonly MemberState[], { members }: MemberList, left: number) {
  const { length: voterCount } = members.filter(({ isLearner }) => !isLearner);
  return members.some(({ name, isLearner }) => {
    const member = silent.find((one) => one.name === name);
    if (member === undefined || exitsAsRemoved(member)) return false;
    if (!isLearner) return left >= quorumOf(voterCount - 1);
    return (member.workload ?? member.old) !== undefined && left + 1 >= quorumOf(voterCount + 1);
  });
}

/** A liveness probe ends a server in the same way, so its data still counts as unknown. */
function exitsAsRemoved({ instance, liveness }: MemberState): boolean {
  return liveness.cause === 'Crash' && instance !== undefined && endsAsAsked(instance);
}

/**
 * Returns undefined if the member is silent or still follows a leader, because its log may change.
 * Without a login, a member of 0.2.0 or earlier shows only its commit index. That has to do where
 * no login is possible, and is enough where there is no other survivor to compare it with.
 */
function logEndOf(
  { report, logEnd }: MemberState,
  isByCommit: boolean,
  isOnly: boolean,
): LogEnd | undefined {
  if (report === undefined || report.leader !== 0n) return undefined;
  const isEnough = isByCommit || (isOnly && logEnd === undefined && report.isLoginRefused === true);
  return isEnough ? { term: 0, index: report.raftIndex } : logEnd;
}

/** Raft's own order of logs. */
function compare(a: LogEnd, b: LogEnd): number {
  return a.term - b.term || a.index - b.index;
}
