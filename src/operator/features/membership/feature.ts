import { warn } from '../../api/cluster/warnings.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { ClientEndpoints, MemberPhase, MemberStatus } from '../../api/etcd-cluster.ts';
import { type Action, event } from '../../core/action.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import { securedUrl } from '../../core/member-plan.ts';
import { unhealthyReason } from '../../core/member-reason.ts';
import { promotedTimeOf } from '../../core/operations/endpoint-sync.ts';
import { isStuck } from '../../core/pod-state.ts';
import {
  type ClusterState,
  isHealthy,
  isLost,
  isMoving,
  isOnlyDamaged,
  type MemberState,
} from '../../core/state.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { clientSecretName } from '../../resources/tls-names.ts';
import {
  awaitRecordedClusterId,
  bootstrapMembers,
  restartBootstrap,
  switchFoundersToExisting,
} from './bootstrap.ts';
import { replaceOnRequest } from './replacement.ts';
import { ensureDisruptionBudget, ensureServices } from './services.ts';
import { recreateWorkloads, removeLeftovers, resetReplicas } from './workloads.ts';

const report: Reporter = (input) => {
  const { cluster, state } = input;
  const { metadata, spec, status } = cluster;
  const now = isoSeconds(input.nowMs);
  const members = state.members.filter(({ identity, listed, old }) => identity ?? listed ?? old);
  const present = state.members.filter(({ workload }) => workload !== undefined);
  const ready = present.filter((one) => isHealthy(one) && !one.isLearner);
  const even =
    spec.size % 2 === 0 && !isMoving(state.takeover)
      ? [`size ${spec.size} is even: it survives no more failures than ${spec.size - 1}`]
      : [];
  const isNewGeneration =
    status?.observedGeneration !== metadata.generation && !metadata.isBeingDeleted;
  return {
    status: {
      currentReplicas: present.length,
      readyReplicas: ready.length,
      // During a replacement the new member votes before the old member leaves, so more members
      // than `size` may be ready.
      ready: `${ready.length}/${Math.max(spec.size, ready.length)}`,
      memberCount: state.list?.length ?? status?.memberCount ?? 0,
      leaderID: state.leader?.listed?.id.toString(16) ?? '',
      clusterID: recordedClusterId(input),
      endpoints: endpointsOf(input),
      members: [
        ...members.map((one) => memberStatus(input, one, now)),
        ...vanishedMembers(input, now),
      ],
    },
    warnings: [
      ...warn('EvenSize', ...even),
      ...members
        .filter(({ identity, old }) => !identity && !old)
        .flatMap(({ name }) =>
          warn('ForeignMember', `member ${name} was not added by the operator and is left alone`),
        ),
    ],
    events: [
      ...(isNewGeneration ? even : []).map((text) => event('Warning', 'EvenSize', text)),
      ...memberNotices(input),
    ],
  };
};

/**
 * The cluster id is recorded once and prevents any further bootstrap. A restore keeps the old id
 * until the new cluster has formed; recording the new id completes the restore.
 */
function recordedClusterId({ cluster, state }: PlanInput): string {
  const recorded = cluster.status?.clusterID ?? '';
  // While members disagree, recording the first answer would choose between two clusters.
  if (formedClusterId(cluster) !== '' || !state.hasFormed || state.clusterIdConflict)
    return recorded;
  return state.clusterId?.toString(16) ?? recorded;
}

/** An event for each member that cannot start, when that begins or its cause changes. */
function memberNotices({ state, cluster }: PlanInput): readonly Action[] {
  return state.members.flatMap((member): readonly Action[] => {
    const { name, pod, isRemoved } = member;
    // A member that is lost or removed has its own events, and its pod may be stuck only because
    // its volume is retained.
    if (pod?.isBeingDeleted !== false || !isStuck(pod) || isLost(member) || isRemoved) return [];
    const reason = unhealthyReason(member);
    const before = cluster.status?.members.find((one) => one.name === name)?.reason;
    return before === reason ? [] : [event('Warning', 'MemberCannotStart', `${name}: ${reason}`)];
  });
}

function memberStatus(input: PlanInput, member: MemberState, now: string): MemberStatus {
  const { state } = input;
  const { listed, report, volume, pod, workload, verdict, isLeader, isLearner } = member;
  const before = input.cluster.status?.members.find(({ name }) => name === member.name);
  const isRemoved = state.list === undefined && before?.phase === 'Removing';
  const phase = isRemoved ? 'Removing' : memberPhase(member);
  // Without a quorum, the previous status may be the only record of a silent member's identity.
  const known = state.list === undefined && report === undefined ? before : undefined;
  const node = input.observed.nodes?.get(pod?.nodeName ?? '');
  const zone = node?.labels['topology.kubernetes.io/zone'];
  const isSame = before?.phase === phase && before.isHealthy === isHealthy(member);
  const promotedTime = promotedTimeOf(input, member);
  return {
    name: member.name,
    id: (listed?.id || report?.memberId)?.toString(16) ?? known?.id ?? '',
    phase,
    role: roleOf(member),
    version: report?.version ?? known?.version ?? '',
    isHealthy: isHealthy(member),
    isLearner: known?.isLearner ?? isLearner,
    isLeader,
    revision: report?.revision ?? 0,
    raftTerm: report?.term ?? 0,
    raftIndex: report?.raftIndex ?? 0,
    raftAppliedIndex: report?.raftAppliedIndex ?? 0,
    dbSize: report?.dbSize ?? 0,
    dbSizeInUse: report?.dbSizeInUse ?? 0,
    alarms: report?.alarms ?? [],
    templateHash: workload?.templateHash ?? '',
    ...identityStatus(state, member),
    volume: volume?.name ?? member.old?.volumeName ?? '',
    node: pod?.nodeName ?? '',
    ...(zone && { zone }),
    reason: unhealthyReason(member),
    state: verdict.state,
    ...causeOf(member),
    since: isoSeconds(verdict.sinceMs),
    lastTransitionTime: isSame ? before.lastTransitionTime : now,
    ...(promotedTime && { promotedTime }),
  };
}

/**
 * A member that has no objects left stays in the status until a quorum gives a member list. With
 * authentication on, the status may be the only record that it is a voter.
 */
function vanishedMembers({ cluster, state }: PlanInput, now: string): readonly MemberStatus[] {
  if (state.list !== undefined || formedClusterId(cluster) === '') return [];
  return (cluster.status?.members ?? [])
    .filter(({ id, phase }) => id !== '' && phase !== 'Removing')
    .filter(({ name }) => !state.members.some((one) => one.name === name))
    .map((before) => ({
      ...before,
      phase: 'Replacing',
      role: 'unknown',
      isHealthy: false,
      isLeader: false,
      state: 'Lost',
      cause: 'Volume',
      since: before.state === 'Lost' ? before.since : now,
      reason: 'has neither process nor volume',
      lastTransitionTime: before.phase === 'Replacing' ? before.lastTransitionTime : now,
    }));
}

function roleOf({ isLeader, isLearner, listed, report }: MemberState): MemberStatus['role'] {
  if (isLeader) return 'leader';
  if (isLearner) return 'learner';
  return listed !== undefined && report !== undefined ? 'follower' : 'unknown';
}

function memberPhase(member: MemberState): MemberPhase {
  const { listed, pod, isLearner, report } = member;
  if (member.isRemoved) return 'Removing';
  if (isLost(member)) return 'Replacing';
  if (pod === undefined || pod.container.state === 'waiting') return 'Pending';
  if (isHealthy(member)) return isLearner ? 'Learner' : 'Ready';
  // Without a quorum no list is confirmed, and only the survivors' own lists show that a dead
  // member has ever started.
  return report === undefined && ((listed ?? member.entry)?.name ?? '') === ''
    ? 'Joining'
    : 'Unhealthy';
}

function endpointsOf({ cluster, settings, state }: PlanInput): ClientEndpoints {
  const { servesSecured } = state.tls;
  const told = (url: string): string => (servesSecured ? securedUrl(url) : url);
  const members = state.members.flatMap(({ identity, workload }) =>
    workload && identity ? [told(identity.clientUrl)] : [],
  );
  const client = told(settings.addresses.clientEndpoint(cluster));
  return { client, members, ...(servesSecured && { secret: clientSecretName(cluster) }) };
}

/**
 * The member's URLs and the name of its workload (StatefulSet). The status records them, because
 * they must outlive a deleted workload.
 */
function identityStatus({ tls }: ClusterState, { identity, listed }: MemberState) {
  if (identity === undefined) return {};
  const { peerUrl, clientUrl, workloadName: workload } = identity;
  const isSecured = listed?.peerUrls.includes(securedUrl(peerUrl)) ?? tls.joinsSecured;
  const clientURL = tls.servesSecured ? securedUrl(clientUrl) : clientUrl;
  return { peerURL: isSecured ? securedUrl(peerUrl) : peerUrl, clientURL, workload };
}

/**
 * The cause `Disk`, and `Data` for a damaged store (database), only inform people. The operator
 * treats such a member as unready.
 */
function causeOf(member: MemberState): Pick<MemberStatus, 'cause'> {
  const { verdict, outage, report } = member;
  if (isOnlyDamaged(member)) return { cause: 'Data' };
  const hangs = outage === 'LogStalled' && report?.isLoading !== true;
  const cause = hangs && (verdict.cause ?? 'Network') === 'Network' ? 'Disk' : verdict.cause;
  return cause === undefined ? {} : { cause };
}

export const membership: Feature = {
  subReconcilers: [ensureServices, ensureDisruptionBudget, resetReplicas],
  requests: [
    restartBootstrap,
    bootstrapMembers,
    awaitRecordedClusterId,
    switchFoundersToExisting,
    recreateWorkloads,
    removeLeftovers,
    replaceOnRequest,
  ],
  reports: [report],
};
