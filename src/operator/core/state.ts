import type { OutageCause } from '../../base/reports/outage.ts';
import type { Phase } from '../api/cluster/takeover.ts';
import { type EtcdCluster, type MemberStatus, reconcileAnnotation } from '../api/etcd-cluster.ts';
import type { MemberAddress, MemberTemplate, TlsState } from './member-plan.ts';
import type { Membership } from './membership.ts';
import type { ObservedVolume } from './observed/storage.ts';
import type {
  ListedMember,
  LogEnd,
  MemberReport,
  MemberView,
  ObservedOldMember,
  ObservedPod,
  ObservedWorkload,
} from './observed.ts';
import type { NodeProblem, Problem } from './problem-kinds.ts';

/**
 * A managed member's identity. The URLs use http here; the real scheme depends on whether the port
 * has TLS yet.
 */
export type MemberIdentity = MemberAddress & {
  /** Used only to order the members. */
  readonly ordinal: number;
  readonly workloadName: string;
};

/**
 * The observations joined by member (list entry, process, report), with a judgement of each
 * member's health that all planning steps share. Every reconcile pass derives this state from
 * scratch.
 */
export type ClusterState = {
  readonly lifecycle: Lifecycle;
  /**
   * The phase of the takeover of an existing etcd StatefulSet, whose members are called old
   * members. A takeover may go on in any part of the lifecycle.
   */
  readonly takeover: TakeoverPhase;
  /**
   * Whether the cluster has ever had a quorum. The evidence is a leader, entries that a leader has
   * committed, the recorded cluster id, a joining member or an adopted volume. From then on no
   * member starts with the state `new`.
   */
  readonly hasFormed: boolean;
  /** The conflicting ids if members and status disagree on the cluster id. */
  readonly clusterIdConflict: string | undefined;
  readonly clusterId: bigint | undefined;
  readonly membership: Membership;
  /** The members of a confirmed membership; undefined without a quorum. */
  readonly list: readonly ListedMember[] | undefined;
  /** Whether there is no leader at the moment, but enough members to elect one. */
  readonly isElecting: boolean;
  /** Whether ready pods show that there is a quorum, although it does not answer the operator. */
  readonly isUnseen: boolean;
  readonly members: readonly MemberState[];
  readonly leader: MemberState | undefined;
  readonly term: number;
  readonly leaderIndex: number;
  /** Whether a member has refused the operator for lack of a valid user. */
  readonly isLoginRefused: boolean;
  /** What every member should run. */
  readonly template: MemberTemplate;
  readonly templateHash: string;
  readonly tls: TlsState;
};

/** See lifecycle.ts. `Hibernated` begins when the members may stop. */
export type Lifecycle = 'Restoring' | 'Recovering' | 'Hibernated' | 'Bootstrapping' | 'Running';
export type TakeoverPhase = Phase | 'None';

export type MemberState = MemberFacts & { readonly verdict: Verdict };

/** What is observed of one member. */
export type MemberFacts = {
  readonly name: string;
  /** The member's entry in a member list that a quorum has confirmed. */
  readonly listed: ListedMember | undefined;
  /** The member's entry in the member list, even if no quorum has confirmed that list. */
  readonly entry: ListedMember | undefined;
  readonly workload: ObservedWorkload | undefined;
  readonly volume: ObservedVolume | undefined;
  readonly pod: ObservedPod | undefined;
  readonly view: MemberView | undefined;
  readonly report: MemberReport | undefined;
  /** Undefined for a member that the operator does not run, such as one added with etcdctl. */
  readonly identity: MemberIdentity | undefined;
  /** Set for a member of an etcd that is being taken over. */
  readonly old: ObservedOldMember | undefined;
  /** Whether a quorum no longer lists the member, so that its workload and volume are left over. */
  readonly isRemoved: boolean;
  /**
   * The last log entry, committed or not; undefined if neither the member's Failover.Observe stream
   * nor its metrics show it.
   */
  readonly logEnd: LogEnd | undefined;
  /** The size of its file system, if its pod last reported that as nearly full. */
  readonly fullVolumeBytes: number | undefined;
  /** Why it cannot serve, by its own diagnosis. */
  readonly outage: OutageCause | undefined;
  /**
   * What it has found damaged in its store (database), or why it cannot read its data. See
   * damage.ts.
   */
  readonly damage: string | undefined;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  /** Whether the workload has the current template and quota, and was not edited by hand. */
  readonly isUpdated: boolean;
};

export type Tristate = 'yes' | 'no' | 'unknown';

/** The judgement of a member that all steps share. member-reason.ts puts it into words. */
export type Verdict = {
  /** The schema of the member's status explains the states and the causes. */
  readonly state: NonNullable<MemberStatus['state']>;
  readonly cause: MemberStatus['cause'];
  readonly sinceMs: number;
  /** The first health check that the member fails; undefined if it is healthy. */
  readonly problem: Problem | undefined;
  /** Why the member waits for a node. This may also be set for a member that has lost its data. */
  readonly nodeProblem: NodeProblem | undefined;
  /** Whether it takes part in elections and commits now. */
  readonly votes: Tristate;
  /** Whether it has a copy of the data from which the cluster could continue. */
  readonly hasData: Tristate;
};

export function isHealthy({ verdict }: MemberState): boolean {
  return verdict.state === 'Healthy';
}

/** Whether the member has permanently lost its data. */
export function isLost({ verdict }: MemberState): boolean {
  return verdict.state === 'Lost';
}

/** Whether the member follows and votes normally, and its only problem is a damaged store. */
export function isOnlyDamaged({ verdict }: MemberState): boolean {
  return verdict.problem?.kind === 'Damaged';
}

/** Voters of the confirmed list, foreign ones included: they count for every quorum. */
export function voters(state: ClusterState): readonly MemberState[] {
  return state.members.filter(({ listed }) => listed !== undefined && !listed.isLearner);
}

/** The voters of the last status, which may be outdated. */
export function recordedVoters(status: EtcdCluster['status']): readonly MemberStatus[] {
  return status?.members.filter((one) => !one.isLearner && one.phase !== 'Removing') ?? [];
}

/** The listed members that the operator runs. Members added by hand are never touched. */
export function ownMembers(state: ClusterState): readonly MemberState[] {
  return state.members.filter(
    ({ listed, identity }) => listed !== undefined && identity !== undefined,
  );
}

/**
 * The listed members that the operator removes when they fail: its own members, and the old members
 * of a takeover.
 */
export function managedMembers(state: ClusterState): readonly MemberState[] {
  return state.members.filter(({ listed, identity, old }) => listed && (identity ?? old));
}

export function quorumOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/** Members that can carry a membership change out, the leader first. */
export function membersToCall(state: ClusterState): readonly string[] {
  const able = voters(state).filter(({ report }) => report?.memberList?.isConfirmed === true);
  return able.toSorted((a, b) => Number(b.isLeader) - Number(a.isLeader)).map(({ name }) => name);
}

/** Whether a quorum has just confirmed the member list, and has a leader. */
export function hasQuorum({ list, leader }: ClusterState): boolean {
  return list !== undefined && leader !== undefined;
}

/** Whether the data lives in the pods' memory, so that a restart loses it. */
export function isInMemory({ spec }: EtcdCluster): boolean {
  return spec.storageSpec.medium === 'Memory';
}

/** Whether clients can use the member. A ready pod outweighs an answer that the operator missed. */
export function isServing({ verdict, pod }: MemberState): boolean {
  return verdict.state === 'Healthy' || pod?.isReady === true;
}

/** The member with the highest rank. Among equal ranks, the member with the highest ordinal. */
export function firstBy(
  members: readonly MemberState[],
  rank: (member: MemberState) => number,
): MemberState | undefined {
  const ordinal = ({ identity }: MemberState): number => identity?.ordinal ?? 0;
  return members.toSorted((a, b) => rank(b) - rank(a) || ordinal(b) - ordinal(a))[0];
}

/** Whether old and new members may be in the cluster together. */
export function isMoving(phase: TakeoverPhase | undefined): boolean {
  return ['Joining', 'Retiring', 'GivingBack', 'Leaving'].includes(phase ?? '');
}

/** Why the operator must change nothing: the cluster is paused or being deleted. */
export function haltReasonOf({ metadata }: EtcdCluster): 'Deleting' | 'Paused' | undefined {
  if (metadata.isBeingDeleted) return 'Deleting';
  return metadata.annotations[reconcileAnnotation] === 'disabled' ? 'Paused' : undefined;
}

/**
 * The members that the operator runs or would run. Without a quorum, these are all members that
 * have a workload, pod or volume and are not lost.
 */
export function keptMembers({ members }: ClusterState): readonly MemberState[] {
  return members.filter((one) => one.identity && !one.isRemoved && !isLost(one));
}
