/** Detects that no member has usable data, and suggests a restore. */

import { type LogHole, readLogHole } from '../../base/reports/exit-reason.ts';
import type { Suggestion } from '../api/cluster/remedies.ts';
import { isReplica } from '../api/cluster/replica.ts';
import { type Cause, withRemedies } from '../api/conditions.ts';
import { formedClusterId, requestedRestore } from './active-restore.ts';
import { isBeingTakenOver } from './lifecycle.ts';
import { exitsWithoutData } from './pod-state.ts';
import { reseedRemedy, restoreSuggestions } from './restore-advice.ts';
import { hasQuorum, isInMemory, type MemberState } from './state.ts';
import type { PlanInput } from './step.ts';

export const needsRestore = 'NeedsRestore';

/**
 * The hole in the member's WAL, which is a damaged part with intact records after it. Returns
 * undefined unless a quorum recovery may truncate the WAL at that hole.
 */
export function logHoleOf({ cluster, nowMs }: PlanInput, member: MemberState): LogHole | undefined {
  const { pod, volume, workload, isRemoved } = member;
  if (!pod || !exitsWithoutData(member, nowMs) || isRemoved || isInMemory(cluster))
    return undefined;
  if (volume?.state !== 'bound' || volume.id !== workload?.volumeId) return undefined;
  if (cluster.spec.recovery?.quorumLoss.policy === 'Disabled') return undefined;
  return readLogHole(pod.lastOutput);
}

/** Whether no member can start on its data, and no other volume may have it. */
export function hasNoUsableMember(input: PlanInput): boolean {
  return restoreAdvice(input) !== undefined;
}

/**
 * Returns the cause and the commands to suggest if all data is lost. Undefined while any member or
 * volume may have the data, and once a restore is requested.
 */
export function lossOfAllData(input: PlanInput): Cause | undefined {
  const isSalvageable = input.state.members.some((member) => logHoleOf(input, member));
  return isSalvageable ? undefined : restoreAdvice(input);
}

function restoreAdvice(input: PlanInput): Cause | undefined {
  const { cluster, observed, state, nowMs } = input;
  const { spec, status } = cluster;
  const id = formedClusterId(cluster);
  if (id === '' || hasQuorum(state) || requestedRestore(cluster) || spec.hibernate)
    return undefined;
  // While an existing etcd is being taken over, its members have volumes too. features/takeover
  // says how to use them.
  if (isBeingTakenOver(state.takeover)) return undefined;
  const hasOtherVolumes =
    observed.keptVolumes.length > 0 ||
    observed.replacedVolumes?.some(({ clusterId }) => clusterId === id);
  // A member that was added by hand is not observed without a quorum.
  const hasForeignMember = status?.members.some(
    ({ peerURL, state }) => peerURL === undefined && state !== undefined && state !== 'Lost',
  );
  if (hasOtherVolumes || hasForeignMember) return undefined;
  // An unbound claim is empty if it was made for a learner or for a restore that was withdrawn. A
  // voter's unbound claim may be waiting for a volume that is restored from a snapshot.
  const learners = status?.members.filter(({ isLearner }) => isLearner).map(({ name }) => name);
  const members = state.members.filter(
    ({ name, volume }) =>
      volume?.state !== 'pending' || !(learners?.includes(name) || volume.replaces === id),
  );
  if (!members.every((member) => isWithoutData(member, nowMs))) return undefined;
  const { deletedClaims = [] } = observed;
  const isTried = members.every((member) => exitsWithoutData(member, nowMs));
  if (deletedClaims.some(({ kind }) => kind === 'recreated') && !isTried) return undefined;
  const restores = isReplica(cluster) ? [reseedRemedy(input, 'it')] : restoreSuggestions(input);
  const isDamaged = !isReplica(cluster) && members.some(({ damage, volume }) => damage && volume);
  const steps = restores.length > 0 ? restores : [withoutBackupObject(input, isDamaged)];
  const retained = deletedClaims.filter((one) => one.kind === 'retained');
  if (retained.length === 0) {
    const way = isReplica(cluster) ? 'a new seed' : 'a restore';
    const message = isDamaged
      ? 'no member can start on its data. A restore brings the cluster back, and a salvage of the damaged store may too (docs/damaged-data.md)'
      : `no member has usable data, and only ${way} brings the cluster back`;
    return withRemedies({ reason: needsRestore, message }, ...steps);
  }
  const pairs = retained.map(({ claimName, volumeName }) => `${claimName} on ${volumeName}`);
  const names = retained.map(({ volumeName }) => volumeName).join(' ');
  const message = `the members' claims are deleted, but their data is retained: ${pairs.join(', ')}`;
  const rebind = {
    object: `pv/${retained[0]?.volumeName}`,
    action:
      'To continue with that data, create each PVC again with its name and volumeName, and free the volumes',
    command: `kubectl patch pv ${names} -p '{"spec":{"claimRef":{"uid":null}}}'`,
  };
  return withRemedies({ reason: needsRestore, message }, rebind, ...restores);
}

/**
 * Whether the member has no usable data. A running pod keeps its deleted claim, and so its data.
 */
function isWithoutData(member: MemberState, nowMs: number): boolean {
  const { verdict, report, volume, workload, pod } = member;
  // During a CORRUPT alarm, `alone` means that this member's data differed from that of a quorum.
  // Such data is never used for a recovery.
  if (exitsWithoutData(member, nowMs) || report?.store === 'alone') return true;
  // No leader has reached this learner yet.
  if (report?.isLearner && report.raftIndex === 0) return true;
  const holdsClaim =
    volume?.state === 'deleting' &&
    volume.id === workload?.volumeId &&
    pod?.container.state === 'running' &&
    !pod.isBeingDeleted &&
    !verdict.nodeProblem;
  return verdict.state === 'Lost' && report === undefined && !holdsClaim;
}

/**
 * Returns what to suggest if no EtcdBackup can be restored. The backup destination may still have
 * backups: stored backups outlive their EtcdBackups, and some never had an EtcdBackup.
 */
function withoutBackupObject(
  { cluster, settings: { advice } }: PlanInput,
  isDamaged: boolean,
): Suggestion {
  const without = isDamaged ? 'Only if a salvage fails too' : 'Without one';
  const last = cluster.status?.backup?.lastSuccessful;
  const field = `spec.restore, with replaces: "${cluster.status?.clusterID}"`;
  const action = last
    ? `The newest known backup is ${last.location || last.name}. Name its destination in ${field}`
    : `The operator knows of no backup. ${without}, delete the EtcdCluster and its volumes, and apply it again to start empty. If you have one, name it in ${field}`;
  return { action, command: advice.edit(cluster) };
}
