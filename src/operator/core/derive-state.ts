import { conditionIn } from '../api/conditions.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { memberName } from '../resources/names.ts';
import { activeRestore, bootstrapSource, formedClusterId } from './active-restore.ts';
import { damageOf } from './damage.ts';
import { identityOf } from './identity.ts';
import { lifecycleOf, takeoverPhaseOf } from './lifecycle.ts';
import { reconcileLimits } from './limits.ts';
import { plainUrl } from './member-plan.ts';
import { type Membership, membershipOf } from './membership.ts';
import { withoutAbortedBootstrap } from './memory-founders.ts';
import type { ObservedVolume } from './observed/storage.ts';
import {
  isLoginRefused,
  type ListedMember,
  lastReportOf,
  leaderOf,
  type MemberReport,
  type Observed,
  type ObservedPod,
  type ObservedWorkload,
  reportsIn,
} from './observed.ts';
import { exitsCleanly, isUnschedulable } from './pod-state.ts';
import {
  type ClusterState,
  isInMemory,
  isServing,
  type MemberFacts,
  type MemberState,
  quorumOf,
  recordedVoters,
} from './state.ts';
import type { StepInput } from './step.ts';
import { desiredTemplate, isUpdated, templateHash } from './template/template.ts';
import { tlsStateOf } from './template/tls-stages.ts';
import { judgeMembers } from './verdict.ts';
import { localEntryOf } from './voting-status.ts';

/** Joins the observations by member. */
export function stateOf(seen: StepInput): ClusterState {
  const input = withoutAbortedBootstrap(seen);
  const { cluster, observed } = input;
  const reports = reportsIn(observed);
  const membership = membershipOf(reports);
  const list = membership.kind === 'confirmed' ? membership.members : undefined;
  const { term, leaderId } = leaderOf(reports);
  const leaderIndex = Math.max(0, ...reports.map(({ raftIndex }) => raftIndex));
  const hasFormed = leaderId !== 0n || hasFormedBefore(input);
  const tls = tlsStateOf(input, list, hasFormed);
  const template = desiredTemplate(input, tls);
  const wanted = { template, templateHash: templateHash(cluster, template) };
  const hasLeader = list !== undefined && leaderId !== 0n;
  const electing = !hasLeader && isElecting(input, membership);
  const kept = keptForVoters(input, membership);
  const known = { membership, list, leaderId, hasFormed, kept, wanted };
  const facts = [...memberNames(input, list, kept)].map(([name, listed]) =>
    memberFacts(input, name, listed, known),
  );
  const hasQuorumOrElection = hasLeader || electing;
  const around = { membership, tls, term, leaderId, leaderIndex, hasQuorumOrElection };
  const members = judgeMembers(input, facts.sort(byOrdinal), around);
  const restored = observed.pods.find((one) => one.restored !== undefined)?.restored;
  return {
    hasFormed,
    membership,
    list,
    members,
    term,
    leaderIndex,
    tls,
    lifecycle: lifecycleOf(input, members, hasFormed),
    takeover: takeoverPhaseOf(cluster),
    ...wanted,
    ...clusterIds(cluster, reports, restored?.clusterID ?? ''),
    isElecting: electing,
    isUnseen: hasFormed && !hasLeader && !electing && isUnseen(membership, members),
    isLoginRefused: isLoginRefused(observed),
    leader: members.find(({ isLeader }) => isLeader),
  };
}

/** What is known about the cluster as a whole before its members are looked at. */
type ClusterFacts = Pick<ClusterState, 'membership' | 'list' | 'hasFormed'> & {
  readonly leaderId: bigint;
  readonly kept: readonly ObservedVolume[];
  readonly wanted: Pick<ClusterState, 'template' | 'templateHash'>;
};

function memberFacts(
  input: StepInput,
  name: string,
  listed: ListedMember | undefined,
  { membership, list, leaderId, hasFormed, kept, wanted }: ClusterFacts,
): MemberFacts {
  const { cluster, observed, nowMs } = input;
  const isOfMember = ({ memberName }: { readonly memberName: string }) => memberName === name;
  const view = observed.views.find(isOfMember);
  const report = view?.kind === 'reported' ? view.report : undefined;
  const workload = observed.workloads.find(isOfMember);
  const own = volumeOf(observed.volumes.filter(isOfMember), listed, workload, membership);
  const volume = own ?? (workload ? undefined : kept.find(isOfMember));
  const old = observed.oldMembers?.find((one) => one.name === name);
  const newest = old?.pod ?? newestPod(observed.pods.filter(isOfMember), workload);
  const isNew = !hasFormed || listed?.name === '' || volume?.state === 'pending';
  const pod = isNew && volume?.refusal === undefined ? withGrace(newest, nowMs) : newest;
  const identity = identityOf(input, name);
  const streamed = openStreamReportOf(observed, pod);
  const found = {
    name,
    listed,
    workload,
    volume,
    pod,
    view,
    report,
    old,
    identity,
    entry: listed ?? localEntryOf({ name, report, identity, old }, membership),
    isRemoved: list !== undefined && listed === undefined,
    logEnd: streamed ? { term: streamed.lastTerm, index: streamed.lastIndex } : report?.logEnd,
    outage: streamed?.outage,
    damage: undefined,
    // The last report counts even if the member's Failover.Observe stream has broken since, because
    // the full volume may have ended the process.
    fullVolumeBytes: lastReportOf(observed, pod)?.fullVolumeBytes,
    isLeader: listed !== undefined && leaderId !== 0n && listed.id === leaderId,
    isLearner: listed?.isLearner ?? report?.isLearner ?? false,
    isUpdated: workload !== undefined && isUpdated(cluster, wanted, workload, volume),
  };
  return { ...found, damage: damageOf(input, found, streamed) };
}

/**
 * Returns the volume that counts as the member's own.
 *
 * If a member does not answer and its volume is marked as retained, the member may still return and
 * vote. Its volume then counts as being deleted, and not as lost: a member that counted as lost
 * could keep the others from ever being a quorum.
 *
 * To rebuild a failed member, the operator first marks its volume as retained (kept, but unused),
 * and then removes the member from etcd. If the quorum is lost in between, the volume still counts
 * as the member's. No user has given that data up, and the member's return may bring the quorum
 * back.
 */
function volumeOf(
  volumes: readonly ObservedVolume[],
  listed: ListedMember | undefined,
  workload: ObservedWorkload | undefined,
  { members }: Membership,
): ObservedVolume | undefined {
  const own = volumes.find(({ isRetained }) => !isRetained);
  const used = volumes.find((one) => one.id === workload?.volumeId);
  if (own !== undefined || used === undefined) return own;
  if (listed !== undefined) return { ...used, state: 'deleting' };
  const isStillListed = members.some(({ name }) => name === used.memberName);
  return isStillListed && used.keptUntilMs !== undefined ? used : undefined;
}

/**
 * Returns the volumes that an interrupted rebuild has retained (see `volumeOf`), if the member's
 * workload (StatefulSet) has been deleted since, by a hibernation or by a user. The member list of
 * a surviving member may have missed a removal, so the status must list the volume's member as a
 * voter too.
 */
function keptForVoters({ cluster, observed }: StepInput, { kind, members }: Membership) {
  const isVoter = (name: string): boolean =>
    members.some((one) => one.name === name) &&
    recordedVoters(cluster.status).some((one) => one.name === name);
  return observed.volumes.filter(
    ({ memberName, keptUntilMs, state }) =>
      kind === 'local' && keptUntilMs !== undefined && state === 'bound' && isVoter(memberName),
  );
}

/**
 * The scheduler refuses every pod until its new claim is bound, so a pod counts as unschedulable
 * only after `bindingMsMax`.
 */
function withGrace(pod: ObservedPod | undefined, nowMs: number) {
  if (pod === undefined || !isUnschedulable(pod)) return pod;
  if (nowMs - (pod.waitingSinceMs ?? 0) >= reconcileLimits.bindingMsMax) return pod;
  return { ...pod, container: { state: 'waiting', reason: 'Pending' }, message: '' } as const;
}

function openStreamReportOf({ streams }: Observed, pod: ObservedPod | undefined) {
  return streams.find(({ podUid, state }) => podUid === pod?.uid && state.kind === 'connected')
    ?.last;
}

function hasFormedBefore({ cluster, observed }: StepInput): boolean {
  const { workloads, volumes } = observed;
  if (formedClusterId(cluster) !== '') return true;
  if (workloads.some(({ bootstrap }) => bootstrap.initialClusterState === 'existing')) return true;
  // A restore forms a new cluster even if volumes of removed members remain.
  if (activeRestore(cluster) !== undefined) return false;
  // Each initial member starts with one log entry per initial member, and only a leader commits
  // more. A longer log therefore proves a leader, even if the operator never saw it.
  const founders = workloads[0]?.bootstrap.initialCluster.length ?? Infinity;
  const hadLeader = reportsIn(observed).some(({ raftIndex }) => raftIndex > founders);
  if (hadLeader && !isInMemory(cluster) && bootstrapSource(cluster) === undefined) return true;
  // A bootstrap writes NotFormed to the status before it creates a claim. Claims without that
  // status belong to a cluster that has formed and whose status was lost.
  const isForming =
    cluster.status && (conditionIn(cluster.status, 'Degraded')?.status ?? 'Unknown') === 'Unknown';
  const hasOldClaims =
    !isForming &&
    workloads.length === 0 &&
    volumes.some((one) => one.state === 'bound' && one.isOwned !== undefined && !one.isRetained);
  return hasOldClaims || volumes.some(({ origin }) => origin !== '');
}

function clusterIds(
  cluster: EtcdCluster,
  reports: readonly MemberReport[],
  restoredId: string,
): Pick<ClusterState, 'clusterId' | 'clusterIdConflict'> {
  const recorded = formedClusterId(cluster);
  const ids = new Set(reports.map(({ clusterId }) => clusterId).filter((id) => id !== 0n));
  // A member that requires a login hides its cluster id, but the restore has reported it.
  if (ids.size === 0 && recorded === '' && restoredId !== '') ids.add(BigInt(`0x${restoredId}`));
  if (recorded !== '') ids.add(BigInt(`0x${recorded}`));
  const [clusterId] = ids;
  if (ids.size <= 1) return { clusterId, clusterIdConflict: undefined };
  const texts = [...ids].map((id) => id.toString(16)).sort();
  return { clusterId, clusterIdConflict: texts.join(', ') };
}

/**
 * The names of all members that etcd lists, or that have a workload, pod or volume. Each name maps
 * to its entry in the member list.
 */
function memberNames(
  input: StepInput,
  list: readonly ListedMember[] | undefined,
  kept: readonly ObservedVolume[],
): Map<string, ListedMember | undefined> {
  const { cluster, observed } = input;
  const names = new Map<string, ListedMember | undefined>();
  for (const { memberName } of [...observed.workloads, ...observed.pods, ...kept]) {
    names.set(memberName, undefined);
  }
  for (const volume of observed.volumes)
    if (!volume.isRetained) names.set(volume.memberName, undefined);
  for (const { name } of observed.oldMembers ?? []) names.set(name, undefined);
  for (const listed of list ?? []) names.set(nameOf(listed), listed);
  return names;

  /**
   * Prefers the name of the member that reports this id. An unstarted member is listed without a
   * name, but its peer URL is derived from it.
   */
  function nameOf(listed: ListedMember): string {
    const speaker = observed.views.find(
      (view) => view.kind === 'reported' && view.report.memberId === listed.id,
    );
    if (speaker !== undefined) return speaker.memberName;
    if (listed.name !== '') return listed.name;
    for (const name of names.keys()) if (hasAddress(listed, name)) return name;
    for (let ordinal = 0; ordinal < reconcileLimits.ordinalsMax; ordinal += 1) {
      const name = memberName(cluster, ordinal);
      if (hasAddress(listed, name)) return name;
    }
    return listed.peerUrls[0] ?? listed.id.toString(16);
  }

  function hasAddress(listed: ListedMember, name: string): boolean {
    const known = identityOf(input, name) ?? observed.oldMembers?.find((one) => one.name === name);
    return listed.peerUrls.map(plainUrl).includes(plainUrl(known?.peerUrl ?? ''));
  }
}

/** While a pod is replaced two may be seen; the one that runs the workload's template counts. */
function newestPod(
  pods: readonly ObservedPod[],
  workload: ObservedWorkload | undefined,
): ObservedPod | undefined {
  const rank = (one: ObservedPod): number =>
    Number(!one.isBeingDeleted) * 2 + Number(one.templateHash === workload?.templateHash);
  return [...pods].sort((a, b) => rank(b) - rank(a))[0];
}

function byOrdinal(a: MemberFacts, b: MemberFacts): number {
  const difference = (a.identity?.ordinal ?? Infinity) - (b.identity?.ordinal ?? Infinity);
  return Number.isFinite(difference) && difference !== 0 ? difference : a.name < b.name ? -1 : 1;
}

/**
 * Whether the leader is missing only because an election is in progress: a majority of voters
 * answers, and some member has recently heard a leader. After `electionMs` it is no longer an
 * election, because something keeps the voters apart.
 */
function isElecting({ observed, nowMs }: StepInput, { members }: Membership): boolean {
  const reports = reportsIn(observed);
  const voters = members.filter(({ isLearner }) => !isLearner);
  const answering = voters.filter(({ id }) => reports.some(({ memberId }) => memberId === id));
  const hadLeader = observed.streams.some(({ last }) => {
    if (last === undefined) return false;
    const silenceMs = last.millisSinceLeaderHeard + nowMs - last.receivedMs;
    return silenceMs < reconcileLimits.electionMs;
  });
  return hadLeader && answering.length > voters.length / 2;
}

/**
 * Whether the cluster seems to have a quorum that the operator cannot reach. A pod is ready only
 * with a quorum, so one ready pod is enough. But readiness is stale for a minute after a node has
 * died, so if any member denies having a quorum, a quorum of pods must be ready.
 */
function isUnseen(membership: Membership, members: readonly MemberState[]): boolean {
  const denying = members.filter(
    ({ report }) => report && !(report.memberList?.isConfirmed ?? report.leader !== 0n),
  );
  const ready = members.filter(
    (one) =>
      isServing(one) && ['Unseen', 'Unready'].includes(one.verdict.state) && !denying.includes(one),
  );
  // A learner may give no member list, so the voters are then counted from the observed members.
  // The size in the spec would be too large while the cluster grows. Removed members are left out:
  // they exit cleanly at every start.
  const left = members.filter(
    ({ pod }) => pod?.container.state !== 'waiting' || !exitsCleanly(pod),
  );
  const known = membership.kind === 'unknown' ? left : membership.members;
  const { length } = known.filter(({ isLearner }) => !isLearner);
  return ready.length >= (denying.length === 0 ? 1 : quorumOf(length));
}
