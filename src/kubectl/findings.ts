/**
 * Lists a cluster's problems (findings) for `kubectl etcd status`, the most urgent first, with the
 * commands that fix them. A remedy is such a command that the operator has put into the status.
 */

import { plural } from '../base/text/plural.ts';
import { formatRemedy } from '../operator/api/cluster/remedies.ts';
import type { Phase } from '../operator/api/cluster/takeover.ts';
import { conditionIn } from '../operator/api/conditions.ts';
import { type Condition, reconcileAnnotation } from '../operator/api/etcd-cluster.ts';
import { statusOfDeclared } from '../operator/api/users/declared-access.ts';
import { nodeDeletionRemedy } from '../operator/core/node-problem.ts';
import { releaseIn } from '../operator/core/template/release.ts';
import { takeoverOf } from '../operator/features/takeover/inherited-spec.ts';
import { resources } from '../operator/kubernetes-client/resources.ts';
import { etcdTsVersion } from '../version.ts';
import { type Cluster, kubectlCommand, listForCluster } from './cluster.ts';
import type { CommandContext } from './command.ts';
import { type Finding, remedyFindings, warningFindings, withConnection } from './remedies.ts';

type Member = {
  readonly name: string;
  readonly pod?: string | undefined;
  readonly dbSizeInUse?: number;
  readonly quota?: number | undefined;
};

/** The conditions that report trouble, each with the status that means trouble. */
const troubles: readonly (readonly [Condition['type'], Condition['status']])[] = [
  ['Available', 'False'],
  ['Stalled', 'True'],
  ['Degraded', 'True'],
  ['DataLossPossible', 'True'],
  ['Following', 'False'],
  ['Verified', 'False'],
  ['UsersMatch', 'False'],
  ['StorageHealthy', 'False'],
  ['TLSReady', 'False'],
  ['AuthReady', 'False'],
  ['BackupReady', 'False'],
  ['MonitoringReady', 'False'],
  ['Fenced', 'False'],
  ['FaultTolerant', 'False'],
];

/**
 * A takeover moves the etcd of another StatefulSet to the operator. In these phases it waits for a
 * person.
 */
const takeoverWaits: Partial<Record<Phase, string>> = {
  Planned: 'the takeover is only planned, and the old StatefulSet still runs the cluster',
  Held: 'the takeover holds the old cluster version until you finish it or roll it back',
  GivenBack: 'the old StatefulSet runs the cluster again',
};

const nearlyFull = 0.8;
const accessLinesMax = 5;
/** For this long, whatever a new cluster waits for is shown as progress and not as a problem. */
const formingMsMax = 60_000;

export function findingsOf(
  call: CommandContext,
  cluster: Cluster,
  members: readonly Member[],
  lacksSchedule: boolean,
): readonly Finding[] {
  const { name, status } = cluster;
  const takeover = takeoverFindings(cluster);
  // The operator has no members in these phases, and that is not a problem.
  if (['Planned', 'GivenBack'].includes(takeoverOf(cluster)?.phase ?? '')) return takeover;
  const findings = [...remedyFindings(call, cluster), ...takeover];
  if (status.phase === 'Paused') {
    const next = kubectlCommand(call, 'annotate etcdcluster', name, `${reconcileAnnotation}-`);
    findings.unshift({ what: 'the operator is paused and repairs nothing', next });
  }
  if (isForming(call, cluster)) return findings;
  const rest =
    status.phase === 'Hibernated'
      ? [{ what: 'all members are stopped', next: kubectlCommand(call, 'etcd wake', name) }]
      : [
          ...members.flatMap((member) => memberFindings(call, cluster, member)),
          ...replicaDoubts(cluster),
          ...warningFindings(call, cluster),
          ...releaseFindings(cluster),
          ...(lacksSchedule
            ? [{ what: 'no backups are scheduled: create an EtcdBackupSchedule' }]
            : []),
        ];
  // Avoid repetitions, because conditions quote each other and the remedies.
  const isReported = (text: string): boolean =>
    findings.some(({ what }) => what.includes(text)) ||
    (status.remedies ?? []).some((remedy) => text.includes(formatRemedy(remedy)));
  for (const finding of [...conditionFindings(call, cluster), ...rest])
    if (!isReported(finding.what)) findings.push(finding);
  return findings;
}

function takeoverFindings(cluster: Cluster): readonly Finding[] {
  const { phase, recovery, remedies } = cluster.status;
  const takeover = takeoverOf(cluster);
  if (takeover === undefined) return [];
  const next = takeover.whatNext.join('\n') || undefined;
  const pending = takeoverWaits[takeover.phase];
  if (pending) return [{ what: pending, next }, ...takeover.obstacles.map((what) => ({ what }))];
  const isOut = takeover.phase !== 'Finished' && phase === 'QuorumLost' && !recovery?.quorumLoss;
  return isOut && !remedies ? [{ what: 'the takeover has no quorum', next }] : [];
}

function conditionFindings(call: CommandContext, cluster: Cluster): readonly Finding[] {
  const { name, status } = cluster;
  return troubles.flatMap(([type, bad]) => {
    // During a hibernation only Stalled and DataLossPossible are shown, because they still raise
    // alerts.
    if (status.phase === 'Hibernated' && type !== 'Stalled' && type !== 'DataLossPossible')
      return [];
    const found = conditionIn(status, type);
    // This condition reports no fault of the certificates. It is shown because applications must
    // reload them by a deadline.
    if (found?.reason === 'RestartClients') return { what: found.message };
    if (found?.status !== bad || found.reason === 'MembersUnhealthy') return [];
    if (isLockedOut(cluster) && followsFromLockOut(found)) return [];
    // Remove the members' reasons from the message, because each unhealthy member gets its own
    // finding.
    const what = status.members
      .filter(({ reason }) => reason)
      .reduce(
        (text, member) => text.replace(`; ${member.name}: ${member.reason}`, ''),
        found.message,
      );
    const isFull = found.reason === 'AlarmNoSpace';
    return { what, next: isFull ? kubectlCommand(call, 'etcd top', name) : undefined };
  });
}

/**
 * Points out members with an older release. Upgrading the operator and this plugin restarts no
 * member, so the members' upgrade is easily forgotten.
 */
function releaseFindings({ status }: Cluster): readonly Finding[] {
  const release = status.lastGoodTemplate?.release;
  if (release === undefined || releaseIn(release) >= releaseIn(etcdTsVersion)) return [];
  const what = `the members run a release before ${etcdTsVersion}, and lack its features and fixes`;
  return [{ what: `${what}: see docs/guides/upgrades.md` }];
}

/**
 * Reports two doubts about a replica, the live copy of another cluster: the process that replays
 * the changes has not started, or the hashes could not be compared. A new replica has not been
 * compared yet either, but its condition has no message, so it is not reported.
 */
function replicaDoubts({ status }: Cluster): readonly Finding[] {
  const [following, verified] = [conditionIn(status, 'Following'), conditionIn(status, 'Verified')];
  return [
    ...(following?.reason === 'FollowerStarting' ? [{ what: following.message }] : []),
    ...(verified?.status === 'Unknown' && verified.message
      ? [{ what: `the replica could not be compared with its source: ${verified.message}` }]
      : []),
  ];
}

function memberFindings(
  call: CommandContext,
  cluster: Cluster,
  member: Member,
): readonly Finding[] {
  const { status } = cluster;
  const { name, pod, dbSizeInUse = 0, quota } = member;
  const recorded = status.members.find((one) => one.name === name);
  const { reason, state, cause } = recorded ?? {};
  const findings: Finding[] = [];
  const hasRemedy = status.remedies?.some((remedy) => remedy.member === name);
  const isSurvivor = status.phase === 'QuorumLost' && state === 'Unready' && cause === undefined;
  // A member whose volume is lost gets no finding. The table of members already shows that, and
  // describing the pod would not help.
  const isGone = state === 'Lost' && cause === 'Volume';
  // A member with damaged data gets no finding, because the condition StorageHealthy already
  // reports it.
  const isDamaged = state === 'Unready' && cause === 'Data';
  if (reason && !hasRemedy && !isSurvivor && !isGone && !isDamaged && !isJoining(cluster, name)) {
    // If the member is stuck on a dead node, prefer the operator's warning, which also says what
    // becomes of the member.
    const stranded = status.warningDetails?.find(
      (one) => one.reason === 'MemberStranded' && one.member === name,
    );
    const what = stranded?.message ?? `${name}: ${reason}`;
    const hasPod = pod && !status.fencedMembers?.includes(name);
    if (recorded?.strandedSince && recorded.node) {
      const { action, command } = nodeDeletionRemedy({ name: recorded.node });
      findings.push({ what, next: `${action}: ${withConnection(call, command)}` });
    } else
      findings.push({ what, next: hasPod ? kubectlCommand(call, 'describe pod', pod) : undefined });
  }
  const isFull = conditionIn(status, 'Available')?.reason === 'AlarmNoSpace';
  if (quota && dbSizeInUse > quota * nearlyFull && !isFull)
    findings.push({
      what: `the database of ${name} is near its quota`,
      next: kubectlCommand(call, 'etcd top', cluster.name),
    });
  return findings;
}

/** Whether etcd rejects the operator. The condition AuthReady then has the cause and the remedy. */
function isLockedOut({ status }: Cluster): boolean {
  return conditionIn(status, 'AuthReady')?.reason === 'OperatorRefused';
}

function followsFromLockOut({ type, reason }: Condition): boolean {
  return reason === 'AuthenticationOn' || (type === 'TLSReady' && reason === 'Changing');
}

function isForming({ clock }: CommandContext, { status }: Cluster): boolean {
  const { reason, lastTransitionTime = '' } = conditionIn(status, 'Available') ?? {};
  const isYoung = clock.wallMs() - Date.parse(lastTransitionTime) < formingMsMax;
  return reason === 'NotFormed' && isYoung && conditionIn(status, 'Stalled')?.status !== 'True';
}

/**
 * A joining learner gets no finding, because the condition Progressing already says what it waits
 * for.
 */
function isJoining({ status: { phase, members } }: Cluster, name: string): boolean {
  return phase === 'Progressing' && members.some((one) => one.name === name && one.isLearner);
}

/** The users and roles that differ from their spec although the cluster is available. */
export async function accessFindings(
  call: CommandContext,
  cluster: Cluster,
): Promise<readonly Finding[]> {
  if (conditionIn(cluster.status, 'Available')?.status !== 'True') return [];
  const kinds = [resources.etcdUser, resources.etcdRole];
  const all = await Promise.all(kinds.map((kind) => listForCluster(call, cluster, kind)));
  const findings = all.flat().flatMap((one) => {
    const ready = conditionIn(statusOfDeclared(one), 'Ready');
    const what = `${one.kind} ${one.metadata?.name}: ${ready?.message}`;
    return ready?.status === 'False' ? [{ what }] : [];
  });
  if (findings.length <= accessLinesMax) return findings;
  const more = findings.length - accessLinesMax;
  const what = `${plural(more, 'more user or role is', 'more users and roles are')} not ready`;
  return [
    ...findings.slice(0, accessLinesMax),
    { what, next: kubectlCommand(call, 'get etcdusers,etcdroles') },
  ];
}
