/**
 * Presents the pods of the StatefulSet that is being taken over (the old pods) to the code in
 * core/, which then checks and removes their members like the operator's own.
 */

import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import type { Source } from '../../api/cluster/takeover.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isRecovering } from '../../core/lifecycle.ts';
import { newestList, type ObservedOldMember, reportsIn } from '../../core/observed.ts';
import { isHealthy } from '../../core/state.ts';
import type { StepInput } from '../../core/step.ts';
import { labelKeys } from '../../resources/labels.ts';
import type { ObservedTakeover } from './observed.ts';
import { isDeleted, type Progress, slotsOf } from './progress.ts';

export function oldMembersOf(
  { cluster, observed }: StepInput,
  source: Source,
  seen: ObservedTakeover,
): readonly ObservedOldMember[] {
  const { set, slots, kept } = slotsOf(source, seen);
  const listed = reportsIn(observed).flatMap(({ memberList }) => memberList?.members ?? []);
  return slots.flatMap(({ name, ordinal, pod: own, returnPod, claim, claimName }) => {
    const { peerUrl = '', claimUid } = source.members[ordinal] ?? {};
    const found = observed.oldPods?.find(({ uid }) => uid === (returnPod ?? own)?.metadata?.uid);
    const isRetired = ordinal >= kept && !returnPod;
    const mayVote =
      listed.length > 0
        ? listed.some((one) => one.name === name || one.peerUrls.includes(peerUrl))
        : cluster.status?.members.some((one) => one.name === name && one.phase !== 'Removing');
    if (isRetired && !found && !mayVote) return [];
    const hasLog = observed.views.some(
      (one) =>
        one.memberName === name &&
        one.kind === 'reported' &&
        one.report.raftIndex >= source.raftIndex,
    );
    const id = newestList(reportsIn(observed))?.find((one) => one.peerUrls.includes(peerUrl))?.id;
    const mayLackData = !hasLog && !hasRejoined(cluster, name, id);
    const [loss] = (
      [
        hasRetainedLabel(claim) && 'VolumeRetained',
        mayLackData && isClaimLost(claim, claimUid, found?.isReady) && 'VolumeLost',
        isRetired && isRecovering(cluster) && 'StoppedForRecovery',
        !set && !found && 'Uninstalled',
      ] as const
    ).filter((one) => one !== false);
    const pod = found && {
      ...found,
      ...(isRetired && { isBeingDeleted: true, isReady: false }),
    };
    return { name, peerUrl, pod, loss, volumeName: claimName };
  });
}

export function hasRetainedLabel(claim: V1PersistentVolumeClaim | undefined): boolean {
  return claim?.metadata?.labels?.[labelKeys.retained] === 'true';
}

/** A deleted claim keeps its data for as long as its pod runs. */
function isClaimLost(
  claim: V1PersistentVolumeClaim | undefined,
  uid: string | undefined,
  isInUse = false,
): boolean {
  if (uid === undefined) return false;
  return (
    claim?.metadata?.uid !== uid || claim.status?.phase === 'Lost' || (isDeleted(claim) && !isInUse)
  );
}

/**
 * Records the claim of each healthy member, because the StatefulSet recreates a lost claim empty.
 */
export function withClaims({ cluster, source, old, state }: Progress): Source {
  const members = source.members.map(({ claimUid: before, ...one }, ordinal) => {
    const { name = '', member, claim } = old[ordinal] ?? {};
    const claimUid = member && isHealthy(member) ? claim?.metadata?.uid : before;
    const hasLeft = state.list && (!member || hasRejoined(cluster, name, member.listed?.id));
    return claimUid && !hasLeft ? { ...one, claimUid } : one;
  });
  return { ...source, members };
}

/**
 * A removed member's pod may join again through its chart's start script, on a new claim, between
 * two reconcile passes.
 */
function hasRejoined({ status }: EtcdCluster, name: string, id: bigint | undefined): boolean {
  const recorded = status?.members.find((one) => one.name === name)?.id;
  return Boolean(recorded) && id !== undefined && id.toString(16) !== recorded;
}
