import type { Condition, EtcdCluster } from '../api/etcd-cluster.ts';
import { acceptLossAnnotation, recoverAnnotation } from '../api/recovery-spec.ts';
import type { DataLossStatus, QuorumLossStatus, RecoveryStatus } from '../api/recovery-status.ts';
import type { Action } from '../model/action.ts';
import { silentMembers } from '../model/lost-quorum.ts';
import { mayRestart } from '../model/recovery.ts';
import type { PlanInput } from '../model/step.ts';
import { labelKeys } from '../resources/labels.ts';
import { reasonOf } from './member-reason.ts';

type Verdict = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

/** The current quorum loss, and the possible data loss of the last recovery. */
export function recoveryStatusOf(input: PlanInput, now: string): RecoveryStatus | undefined {
  const { cluster, recovery } = input;
  const before = cluster.status?.recovery;
  const quorumLoss = recovery?.loss;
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
function recoveredJustNow(
  { cluster, picture }: PlanInput,
  now: string,
): DataLossStatus | undefined {
  const loss = cluster.status?.recovery?.quorumLoss;
  if (loss?.phase !== 'Recovering' || picture.leader === undefined) return undefined;
  const { phase: _, since: __, ...remains } = loss;
  const survivor = picture.members.find(({ name }) => name === loss.survivor);
  const isAlone = picture.list?.every(({ name }) => !loss.lostMembers.includes(name)) === true;
  if (!isAlone || survivor?.workload?.recovery !== loss.confirmation) return undefined;
  return { ...remains, recoveredAt: now, isAccepted: false };
}

/** The QuorumLost and DataLossPossible conditions, each only when it applies. */
export function recoveryConditions(
  input: PlanInput,
  recovery: RecoveryStatus | undefined,
): readonly Verdict[] {
  const { cluster } = input;
  const { quorumLoss, dataLoss } = recovery ?? {};
  const found: Verdict[] = [];
  if (quorumLoss !== undefined) {
    const message = lossAdvice(input, quorumLoss);
    found.push({ type: 'QuorumLost', status: 'True', reason: quorumLoss.phase, message });
  }
  if (dataLoss !== undefined) {
    const { isAccepted } = dataLoss;
    const status = isAccepted ? 'False' : 'True';
    const reason = isAccepted ? 'Accepted' : 'QuorumRecovered';
    const message = costOf(cluster, dataLoss);
    found.push({ type: 'DataLossPossible', status, reason, message });
  }
  return found;
}

/** Advice for a cluster without a quorum; undefined if waiting may be enough. */
export function quorumAdvice(
  input: PlanInput,
  recovery: RecoveryStatus | undefined,
): string | undefined {
  const { cluster, picture } = input;
  if (recovery?.quorumLoss !== undefined) return lossAdvice(input, recovery.quorumLoss);
  const [silent] = silentMembers(picture, cluster);
  if (silent?.volume === undefined) return undefined;
  const { namespace } = cluster.metadata;
  return (
    `the quorum is lost for good, and ${silent.name} may have the latest data but does not answer: ` +
    `${reasonOf(silent)}. If it never will, this sets its volume aside: kubectl label pvc ` +
    `-n ${namespace} ${silent.volume.name} ${labelKeys.retained}=true`
  );
}

/** Names the lost members and the command that recovers the cluster. */
function lossAdvice({ cluster, picture }: PlanInput, loss: QuorumLossStatus): string {
  const { survivor, lostMembers, revision, phase, confirmation } = loss;
  const what = `the quorum is lost for good: the data of ${lostMembers.join(', ')} is gone`;
  const rest = `what ${survivor} has (revision ${revision})`;
  if (phase === 'Recovering') return `${what}; the cluster goes on with ${rest}`;
  if (!mayRestart(cluster, picture, survivor)) {
    return (
      `${what}, and ${survivor} loses its own when its pod ends. Save ${rest}: etcdctl snapshot ` +
      'save FILE; then restore it into a new cluster'
    );
  }
  if (cluster.spec.recovery?.quorumLoss.policy === 'Disabled') {
    return `${what}. spec.recovery.quorumLoss.policy is Disabled: the cluster is not recovered from ${rest}`;
  }
  const stale =
    cluster.metadata.annotations[recoverAnnotation] === undefined
      ? ''
      : ` The code in the annotation is not that of ${survivor}'s present log.`;
  const command = annotate(cluster, recoverAnnotation, confirmation);
  return `${what}.${stale} To go on with ${rest}: ${command}`;
}

function costOf(cluster: EtcdCluster, loss: DataLossStatus): string {
  const { survivor, lostMembers, revision, recoveredAt, confirmation, keptVolumes } = loss;
  const kept = keptVolumes.length === 0 ? '' : `; kept as they were: ${keptVolumes.join(', ')}`;
  const what =
    `at ${recoveredAt} the cluster went on with what ${survivor} had, everything up to revision ` +
    `${revision}; a later write that only ${lostMembers.join(', ')} had is missing${kept}`;
  if (loss.isAccepted) return what;
  return `${what}. When that is dealt with: ${annotate(cluster, acceptLossAnnotation, confirmation)}`;
}

function annotate({ metadata }: EtcdCluster, key: string, word: string): string {
  const { namespace, name } = metadata;
  return `kubectl annotate --overwrite etcdcluster -n ${namespace} ${name} ${key}=${word}`;
}

/** Emits one event when a loss is certain and one when the cluster has recovered. */
export function recoveryNotices(
  input: PlanInput,
  recovery: RecoveryStatus | undefined,
): readonly Action[] {
  const { cluster } = input;
  const before = cluster.status?.recovery;
  const { quorumLoss, dataLoss } = recovery ?? {};
  const notices: Action[] = [];
  const warn = (reason: 'QuorumLost' | 'QuorumRecovered', message: string): void => {
    notices.push({ kind: 'emit-event', type: 'Warning', reason, message });
  };
  if (quorumLoss !== undefined && before?.quorumLoss?.confirmation !== quorumLoss.confirmation) {
    warn('QuorumLost', lossAdvice(input, quorumLoss));
  }
  if (dataLoss !== undefined && before?.dataLoss?.recoveredAt !== dataLoss.recoveredAt) {
    warn('QuorumRecovered', costOf(cluster, dataLoss));
  }
  return notices;
}
