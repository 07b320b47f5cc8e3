import { AlarmType } from '../../../proto/generated/etcdserverpb.ts';
import {
  acceptLossAnnotation,
  type DataLossStatus,
  olderCopySuffix,
  type QuorumLossStatus,
  type RecoveryStatus,
  recoverAnnotation,
} from '../../api/cluster/recovery.ts';
import {
  type Cause,
  conditionIn,
  isoSeconds,
  withMessage,
  withRemedies,
} from '../../api/conditions.ts';
import { type Action, event } from '../../core/action.ts';
import { lossOfAllData, needsRestore } from '../../core/lost-data.ts';
import { unhealthyReason } from '../../core/member-reason.ts';
import { retainVolumeRemedy } from '../../core/operations/remedy.ts';
import { requester } from '../../core/operations/request.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { upgradeRemedy, withheldRecovery } from '../../core/unsupported-members.ts';
import { awaitQuorum } from '../../core/waits.ts';
import type { Feature } from '../../feature.ts';
import { disarm } from '../../member-client/member-actions.ts';
import { describeCopy, lostWrites, newerBackupOf } from './copies.ts';
import { withSalvage } from './damage-advice.ts';
import { reportDamage } from './damage-report.ts';
import { disarmAlarms } from './disarm-alarms.ts';
import { unresponsiveMembers } from './lost-quorum.ts';
import { deleteExpiredVolume, rebuildFailed } from './rebuild-failed.ts';
import { recoverQuorum } from './recover-quorum.ts';
import { clientNotice } from './recovered-revision.ts';
import { mayRestart, recoveryOf } from './recovery.ts';
import { replaceDamaged } from './replace-damaged.ts';

const report: Reporter = (input, _, soFar) => {
  const status = recoveryStatusOf(input, isoSeconds(input.nowMs));
  const { quorumLoss, dataLoss } = status ?? {};
  const before = input.cluster.status?.recovery;
  const allLost = withSalvage(input, lossOfAllData(input));
  const advice = quorumLoss ? lossAdvice(input, quorumLoss) : (allLost ?? silenceAdvice(input));
  const conditions =
    advice === undefined
      ? []
      : [...withMessage(soFar, 'QuorumLost', advice.message, advice.remedies)];
  const events: Action[] = [];
  if (quorumLoss !== undefined && advice !== undefined) {
    const { phase: reason, confirmation } = quorumLoss;
    conditions.push({ type: 'QuorumLost', status: 'True', ...advice, reason });
    const isNew = before?.quorumLoss?.confirmation !== confirmation;
    if (isNew) events.push(event('Warning', 'QuorumLost', advice.message));
  } else if (allLost !== undefined) {
    conditions.push({ type: 'QuorumLost', status: 'True', ...allLost });
    const isNew = conditionIn(input.cluster.status, 'QuorumLost')?.reason !== needsRestore;
    if (isNew) events.push(event('Warning', 'QuorumLost', allLost.message));
  }
  if (dataLoss !== undefined) {
    const { message, remedies } = costOf(input, dataLoss);
    const verdict = dataLoss.isAccepted
      ? ({ status: 'False', reason: 'Accepted' } as const)
      : ({ status: 'True', reason: 'QuorumRecovered' } as const);
    conditions.push({ type: 'DataLossPossible', ...verdict, message, remedies });
    const isNew = before?.dataLoss?.recoveredAt !== dataLoss.recoveredAt;
    if (isNew) events.push(event('Warning', 'QuorumRecovered', message));
  }
  return { status: { recovery: status }, conditions, events };
};

const awaitSurvivors = requester({ order: 'Health' }, (input) =>
  awaitQuorum.plan(input).map((one) => ({ ...one, remedy: silenceAdvice(input)?.remedies?.[0] })),
);

/** Advice for a lost quorum that cannot be recovered yet, because a silent member may have data. */
function silenceAdvice(input: PlanInput): Cause | undefined {
  const { cluster, state } = input;
  const [silent] = unresponsiveMembers(state, cluster);
  const volume = silent?.volume?.name ?? silent?.old?.volumeName;
  if (silent === undefined || volume === undefined) return undefined;
  const message = `the quorum is permanently lost, and ${silent.name} may have the latest data but does not answer: ${unhealthyReason(silent)}`;
  const action = `If ${silent.name} cannot return, retain its volume to recover without it`;
  return withRemedies(
    { reason: 'SurvivorSilent', message },
    { ...retainVolumeRemedy(input, volume, action), member: silent.name },
  );
}

/** The current quorum loss, and the possible data loss of the last recovery. */
function recoveryStatusOf(input: PlanInput, now: string): RecoveryStatus | undefined {
  const { cluster } = input;
  const before = cluster.status?.recovery;
  const quorumLoss = recoveryOf(input)?.loss;
  const found = recoveredJustNow(input, now) ?? before?.dataLoss;
  const word = cluster.metadata.annotations[acceptLossAnnotation];
  const dataLoss = found && {
    ...found,
    isAccepted: found.isAccepted || word === found.confirmation,
  };
  if (quorumLoss === undefined && dataLoss === undefined) return undefined;
  return { ...(quorumLoss && { quorumLoss }), ...(dataLoss && { dataLoss }) };
}

/** Detects a finished recovery: the survivor leads a cluster without any of the lost members. */
function recoveredJustNow({ cluster, state }: PlanInput, now: string): DataLossStatus | undefined {
  const loss = cluster.status?.recovery?.quorumLoss;
  if (loss?.phase !== 'Recovering' || state.leader === undefined) return undefined;
  const { phase: _, since: __, copies: ___, ...remains } = loss;
  const survivor = state.members.find(({ name }) => name === loss.survivor);
  const isAlone = state.list?.every(({ name }) => !loss.lostMembers.includes(name)) === true;
  if (!isAlone || survivor?.workload?.recovery !== loss.confirmation) return undefined;
  const newer = newerBackupOf(loss);
  return {
    ...remains,
    ...(newer && { backedUpRevision: newer.revision }),
    recoveredAt: now,
    isAccepted: false,
  };
}

/** Names the lost members and the command that recovers the cluster. */
function lossAdvice(input: PlanInput, loss: QuorumLossStatus): Cause {
  const { cluster, settings } = input;
  const { survivor, lostMembers, revision, phase, confirmation } = loss;
  const cause = loss.hasLogHole
    ? `the longest log, that of ${survivor}, has a hole, and a recovery loses every write after it`
    : `the data of ${lostMembers.join(', ')} is gone`;
  const what = `the quorum is permanently lost: ${cause}`;
  const isDamaged = input.state.members.some(({ name, damage }) => name === survivor && damage);
  const reach = `revision ${revision}${loss.hasLogHole ? ' or later' : ''}`;
  const rest = `the ${isDamaged ? 'damaged ' : ''}data of ${survivor} (${reach})`;
  const lost = (more: string): Cause => ({ reason: 'QuorumLost', message: `${what}${more}` });
  if (phase === 'Recovering') return lost(`; recovering from ${rest}`);
  if (!mayRestart(input, survivor)) {
    return withRemedies(lost(`, and ${survivor} loses its own when its pod ends`), {
      action: `Save ${rest}, and then restore it into a new cluster`,
      command: settings.advice.etcdctl(cluster, 'snapshot save FILE', survivor),
    });
  }
  if (cluster.spec.recovery?.quorumLoss.policy === 'Disabled') {
    return lost(
      `. spec.recovery.quorumLoss.policy is Disabled: the cluster is not recovered from ${rest}`,
    );
  }
  const problem = withheldRecovery(input);
  if (problem !== undefined) {
    const { updateStrategy, maintenance } = cluster.spec;
    // An update that waits for a backup or a window would keep the survivor on its image.
    const waits = updateStrategy?.backup !== undefined || maintenance?.windows !== undefined;
    const atOnce = { updateStrategy: { backup: null }, maintenance: { windows: null } };
    const remedy = waits
      ? { ...upgradeRemedy(input, atOnce), action: 'To upgrade without a backup or a window' }
      : upgradeRemedy(input);
    return withRemedies(lost(`, and it is not recovered yet: ${problem}`), remedy);
  }
  const given = cluster.metadata.annotations[recoverAnnotation];
  const stale =
    given === undefined || given === confirmation
      ? ''
      : `. The code in the annotation does not match ${survivor}'s current log`;
  const { copies = [] } = loss;
  const left = copies.length > 1 ? `. What is left: ${copies.map(describeCopy).join(', ')}` : '';
  return withRemedies(lost(left + stale), ...waysBack(input, loss, rest));
}

/** The ways to get the cluster back. The way that loses the least data comes first. */
function waysBack({ cluster, settings }: PlanInput, loss: QuorumLossStatus, rest: string) {
  const confirm = (code: string) => settings.advice.annotate(cluster, recoverAnnotation, code);
  const newer = newerBackupOf(loss);
  if (newer === undefined) {
    return [{ action: `To recover from ${rest}`, command: confirm(loss.confirmation) }];
  }
  return [
    { action: `To restore ${newer.name}, which is the newest`, command: newer.restore ?? '' },
    {
      action: `To give its later writes up, and recover from ${rest}`,
      command: confirm(loss.confirmation + olderCopySuffix),
    },
  ];
}

/** What the backup still holds after a recovery from an older copy. */
function backedUpWrites({ backedUpRevision: revision }: DataLossStatus): string {
  if (revision === undefined) return 'and there may have been none';
  // The recovered cluster's backups begin a new sequence of revisions (a history), so a restore
  // with `--latest` no longer reaches those writes.
  return (
    `but the backups still hold the writes up to revision ${revision}. With --to-revision ${revision}, ` +
    '"kubectl etcd restore" takes the whole cluster there, and "kubectl etcd rewind" one prefix'
  );
}

function costOf(input: PlanInput, loss: DataLossStatus): Cause {
  const { cluster, settings } = input;
  const { survivor, revision, recoveredAt, confirmation, keptVolumes } = loss;
  const kept = keptVolumes.length === 0 ? '' : `; retained volumes: ${keptVolumes.join(', ')}`;
  const what =
    `at ${recoveredAt} the cluster was recovered from ${survivor} at revision ` +
    `${revision}; any ${lostWrites(loss)} is lost, ` +
    `${backedUpWrites(loss)}${kept}. ${clientNotice(input, loss)}`;
  const cost: Cause = { reason: 'QuorumRecovered', message: what };
  const command = settings.advice.annotate(cluster, acceptLossAnnotation, confirmation);
  return loss.isAccepted ? cost : withRemedies(cost, { action: 'To acknowledge this', command });
}

export const recovery: Feature = {
  subReconcilers: [disarmAlarms, deleteExpiredVolume],
  requests: [recoverQuorum, rebuildFailed, replaceDamaged, awaitSurvivors],
  reports: [report, reportDamage],
  io: ({ members }) => ({
    execute: { 'disarm-corrupt': (action) => disarm(action, AlarmType.CORRUPT, members.clientOf) },
  }),
};
