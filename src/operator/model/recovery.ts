import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { recoverAnnotation, recoveryByDefault } from '../api/recovery-spec.ts';
import type { QuorumLossStatus } from '../api/recovery-status.ts';
import { openRestore } from '../api/replaced-cluster.ts';
import { contentHash } from '../resources/content-hash.ts';
import { type LostQuorum, lostQuorumOf } from './lost-quorum.ts';
import type { StepInput } from './outcome.ts';
import type { Picture } from './picture.ts';

/** A permanently lost quorum and the state of its recovery. */
export type Recovery = {
  readonly loss: QuorumLossStatus;
  /**
   * Whether this pass observed the loss. Otherwise it comes from the status, while the other
   * members stop or the survivor restarts.
   */
  readonly isCertain: boolean;
};

/** undefined as long as the quorum may come back by itself. */
export function recoveryOf(input: StepInput, picture: Picture): Recovery | undefined {
  const { cluster, nowMs } = input;
  // A cluster that a restore is replacing no longer needs a quorum.
  if (openRestore(cluster) !== undefined) return undefined;
  // Both are checked, because a member may confirm the list just after reporting no leader.
  if (picture.list !== undefined && picture.leader !== undefined) return undefined;
  const before = cluster.status?.recovery?.quorumLoss;
  const quorum = lostQuorumOf(picture, cluster);
  if (quorum === undefined) {
    const isUnderWay = before?.phase === 'Recovering' && isWanted(input, picture, before);
    if (!isUnderWay || !hasSurvivor(picture, before)) return undefined;
    return { loss: before, isCertain: false };
  }
  const confirmation = confirmationOf(input, quorum);
  const since = new Date(Math.floor(nowMs / 1_000) * 1_000).toISOString().replace('.000', '');
  const loss: QuorumLossStatus =
    before?.confirmation === confirmation
      ? before
      : { ...remainsOf(quorum, picture), confirmation, since, phase: 'WaitingForConfirmation' };
  const phase = isWanted(input, picture, loss) ? 'Recovering' : 'WaitingForConfirmation';
  return { loss: { ...loss, phase }, isCertain: true };
}

function remainsOf(quorum: LostQuorum, { members }: Picture) {
  return {
    survivor: quorum.best,
    lostMembers: quorum.lost,
    keptVolumes: members
      .filter(({ name }) => quorum.others.includes(name))
      .flatMap(({ volume }) => (volume === undefined ? [] : [volume.name])),
    revision: quorum.revision,
    raftTerm: quorum.logEnd.term,
    raftIndex: quorum.logEnd.index,
  };
}

/**
 * A short confirmation code. It is never valid twice, since a recovered log grows past this end.
 */
function confirmationOf({ cluster }: StepInput, { best, logEnd }: LostQuorum): string {
  const { metadata, status } = cluster;
  return contentHash({ of: [metadata.uid, status?.clusterID], best, logEnd }).slice(0, 10);
}

/** Whether the survivor keeps its data across the restart that a recovery needs. */
export function mayRestart({ spec }: EtcdCluster, picture: Picture, survivor: string): boolean {
  const volume = picture.members.find(({ name }) => name === survivor)?.volume;
  return spec.storageSpec.medium !== 'Memory' && volume?.state !== 'deleting';
}

function isWanted(
  { cluster, nowMs }: StepInput,
  picture: Picture,
  loss: QuorumLossStatus,
): boolean {
  const { policy, graceWindowMs } = (cluster.spec.recovery ?? recoveryByDefault).quorumLoss;
  if (policy === 'Disabled' || !mayRestart(cluster, picture, loss.survivor)) return false;
  if (cluster.metadata.annotations[recoverAnnotation] === loss.confirmation) return true;
  return policy === 'Automatic' && nowMs - Date.parse(loss.since) >= graceWindowMs;
}

function hasSurvivor({ members }: Picture, { survivor }: QuorumLossStatus): boolean {
  return members.some(({ name, isVolumeLost }) => name === survivor && !isVolumeLost);
}
