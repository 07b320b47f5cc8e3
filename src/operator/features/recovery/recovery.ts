import {
  defaultRecovery,
  olderCopySuffix,
  type QuorumLossStatus,
  recoverAnnotation,
} from '../../api/cluster/recovery.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { logHoleOf } from '../../core/lost-data.ts';
import { type ClusterState, hasQuorum, isInMemory, isLost } from '../../core/state.ts';
import type { PlanInput, StepInput } from '../../core/step.ts';
import { withheldRecovery } from '../../core/unsupported-members.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { copiesOf, newerBackupOf } from './copies.ts';
import { withLogHoles } from './log-holes.ts';
import { type LostQuorum, lostQuorumOf } from './lost-quorum.ts';

/** A permanently lost quorum and the state of its recovery. */
export type Recovery = {
  readonly loss: QuorumLossStatus;
  /**
   * Whether this reconcile pass observed the loss. Otherwise it comes from the status, while the
   * other members stop or the survivor restarts.
   */
  readonly isCertain: boolean;
};

/**
 * Returns the loss of the quorum and the state of its recovery; undefined as long as the quorum may
 * come back by itself.
 */
export function recoveryOf(input: PlanInput): Recovery | undefined {
  const { cluster, state, nowMs } = input;
  // A cluster that a restore is replacing no longer needs a quorum.
  if (state.lifecycle === 'Restoring') return undefined;
  // `hasQuorum` needs both a leader and a confirmed list, because a member may confirm the list
  // just after reporting no leader.
  if (hasQuorum(state)) return undefined;
  const before = cluster.status?.recovery?.quorumLoss;
  const quorum = withLogHoles(input, lostQuorumOf(state, cluster));
  if (quorum === undefined) {
    const isUnderWay = before?.phase === 'Recovering' && isWanted(input, before);
    if (!isUnderWay || !hasSurvivor(state, before)) return undefined;
    const isCertain = isUnchangedWithoutList(state, before) || hasSameHole(input, before);
    return { loss: before, isCertain };
  }
  const confirmation = confirmationOf(input, quorum);
  const since = isoSeconds(nowMs);
  const seen: QuorumLossStatus =
    before?.confirmation === confirmation
      ? before
      : { ...remainsOf(quorum, state), confirmation, since, phase: 'WaitingForConfirmation' };
  // A continuous backup may report its last changes only after the loss. An operator that has just
  // started has not listed the backups yet, so it begins no recovery that a newer backup might rule
  // out.
  const { backups, isListingBackups } = input.observed;
  const isKnown = backups !== undefined || seen.copies === undefined;
  const copies = isKnown ? copiesOf(input, quorum) : seen.copies;
  const loss = { ...seen, copies: copies ?? [] };
  const mustWait = isListingBackups === true && seen.phase !== 'Recovering';
  const phase = isWanted(input, loss) && !mustWait ? 'Recovering' : 'WaitingForConfirmation';
  return { loss: { ...loss, phase }, isCertain: true };
}

function remainsOf(quorum: LostQuorum, { members }: ClusterState) {
  return {
    survivor: quorum.best,
    lostMembers: quorum.lost,
    keptVolumes: members
      .filter(({ name }) => quorum.others.includes(name))
      .flatMap(({ volume, old }) => volume?.name ?? old?.volumeName ?? []),
    revision: quorum.revision,
    raftTerm: quorum.logEnd.term,
    raftIndex: quorum.logEnd.index,
    ...(quorum.hasLogHole && { hasLogHole: true }),
  };
}

/**
 * A short confirmation code. It is never valid twice, because the log grows past `logEnd` after a
 * recovery.
 */
function confirmationOf({ cluster }: StepInput, { best, logEnd }: LostQuorum): string {
  const { metadata, status } = cluster;
  return contentHash({ of: [metadata.uid, status?.clusterID], best, logEnd }).slice(0, 10);
}

/** Whether the survivor keeps its data across the restart that a recovery needs. */
export function mayRestart({ cluster, state }: PlanInput, survivor: string): boolean {
  const volume = state.members.find(({ name }) => name === survivor)?.volume;
  return !isInMemory(cluster) && volume?.state !== 'deleting';
}

function isWanted(input: PlanInput, loss: QuorumLossStatus): boolean {
  const { cluster, nowMs } = input;
  if (withheldRecovery(input) !== undefined) return false;
  const { policy, graceWindowMs } = (cluster.spec.recovery ?? defaultRecovery).quorumLoss;
  if (policy === 'Disabled' || !mayRestart(input, loss.survivor)) return false;
  const given = cluster.metadata.annotations[recoverAnnotation];
  if (given === loss.confirmation + olderCopySuffix) return true;
  // Once members have stopped, a backup's late report must not leave the recovery half done.
  const isNewest = newerBackupOf(loss) === undefined || loss.phase === 'Recovering';
  if (given === loss.confirmation && isNewest) return true;
  // Truncating a WAL at a damaged part (a hole) loses acknowledged writes for certain, so only a
  // person decides that.
  if (loss.hasLogHole) return false;
  return policy === 'Automatic' && nowMs - Date.parse(loss.since) >= graceWindowMs;
}

function hasSurvivor({ members }: ClusterState, loss: QuorumLossStatus): boolean {
  const survivor = members.find(({ name }) => name === loss.survivor);
  if (survivor === undefined) return false;
  // A member with a hole in its log counts as lost until it has restarted.
  const mayBeCut = loss.hasLogHole === true && survivor.verdict.problem?.kind === 'DataDamaged';
  return !isLost(survivor) || mayBeCut;
}

/** Once the others have stopped, only the survivor's last exit shows that nothing has changed. */
function hasSameHole(input: PlanInput, { survivor, raftIndex }: QuorumLossStatus): boolean {
  const member = input.state.members.find(({ name }) => name === survivor);
  return member !== undefined && logHoleOf(input, member)?.index === raftIndex;
}

/**
 * Whether the survivor's log still ends where it did, for the cases in which no member list shows
 * the loss. A learner behind a closed peer port gives no list, and a list that is built from the
 * status lacks the lost members once they have stopped.
 */
function isUnchangedWithoutList(state: ClusterState, loss: QuorumLossStatus): boolean {
  const { report, logEnd } = state.members.find(({ name }) => name === loss.survivor) ?? {};
  if (report?.leader !== 0n || !(report.isLearner || state.membership.isGuessed)) return false;
  return (logEnd?.index ?? report.raftIndex) === loss.raftIndex;
}
