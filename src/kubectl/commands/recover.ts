import { alignColumns } from '../../base/text/table.ts';
import {
  acceptLossAnnotation,
  olderCopySuffix,
  type QuorumLossStatus,
  recoverAnnotation,
} from '../../operator/api/cluster/recovery.ts';
import { isReplica } from '../../operator/api/cluster/replica.ts';
import { conditionIn } from '../../operator/api/conditions.ts';
import { lostWrites, newerBackupOf } from '../../operator/features/recovery/copies.ts';
import {
  type Cluster,
  findAwakeCluster,
  findCluster,
  isFullyAvailable,
  kubectlCommand,
  requestChange,
} from '../cluster.ts';
import { type Command, type CommandContext, confirm, printLine, yesFlag } from '../command.ts';
import { findingLines, remedyFindings, withConnection } from '../remedies.ts';
import { done, failed, followCluster, waitFlags } from '../wait.ts';

export const recover: Command = {
  name: 'recover',
  usage: '[CLUSTER]',
  about: 'Recovers from the most up-to-date member after most volumes were lost',
  flags: [
    {
      name: 'acknowledge',
      type: 'bool',
      about: 'Only acknowledge the possible loss of the last recovery',
    },
    {
      name: 'from-older-copy',
      type: 'bool',
      about: 'Recover from the member although a backup has later writes',
    },
    yesFlag,
    ...waitFlags,
  ],
  async run(call) {
    if (call.flags.isOn('acknowledge')) await acknowledge(call, await findCluster(call));
    else await recoverQuorum(call, await findAwakeCluster(call));
  },
};

async function recoverQuorum(call: CommandContext, cluster: Cluster): Promise<void> {
  const { name, spec, status } = cluster;
  const loss = status.recovery?.quorumLoss;
  const state = conditionIn(status, 'Available')?.message ?? 'it has no status';
  if (loss === undefined) {
    const steps = remedyFindings(call, cluster).flatMap(findingLines);
    const hasSteps = status.phase === 'QuorumLost' && steps.length > 0;
    const why = hasSteps ? ['. What helps now:', ...steps].join('\n') : `: ${state}`;
    throw new Error(`the operator offers no recovery of ${name}${why}`);
  }
  if (spec.storageSpec.medium === 'Memory' || spec.recovery?.quorumLoss.policy === 'Disabled')
    throw new Error(state);
  const { survivor, revision, confirmation } = loss;
  const newer = chooseCopy(call, cluster, loss);
  const source = `${survivor} at revision ${revision}`;
  const fate = isReplica(cluster)
    ? 'must come from the source again, and is lost if that is gone'
    : 'will be lost';
  confirm(
    call,
    name,
    `${name} will recover from ${source}. ` +
      `Any ${lostWrites(loss)} ${fate}; ` +
      (newer ? `${newer.name} has some of them.` : 'there may have been none.'),
  );
  // The code identifies the data that was just shown. The operator ignores it if the surviving
  // member or its data has changed.
  const code = confirmation + (newer ? olderCopySuffix : '');
  await requestChange(call, cluster, { annotations: { [recoverAnnotation]: code } });
  const command = kubectlCommand(call, 'etcd recover', name, '--acknowledge');
  const next = `Tell the data's owners, then: ${command}`;
  const judge = (now: Cluster) => {
    const { quorumLoss, dataLoss } = now.status.recovery ?? {};
    const isWaiting = quorumLoss?.phase === 'WaitingForConfirmation';
    if (
      isWaiting &&
      (quorumLoss.confirmation !== confirmation || (!newer && newerBackupOf(quorumLoss)))
    ) {
      return failed('the surviving data has changed: run this command again');
    }
    const isRecovered = dataLoss?.confirmation === confirmation;
    return (
      isFullyAvailable(now) &&
      done(
        isRecovered
          ? `${name} has recovered from ${source}. ${next}`
          : `${name} has its quorum back`,
      )
    );
  };
  await followCluster(call, cluster, judge, { isRepair: true });
}

/**
 * Prints the copies of the data that exist: the surviving member's, and backups. If a backup is
 * newer than that member, this throws, unless `--from-older-copy` is given. In that case it returns
 * the newer backup.
 */
function chooseCopy(call: CommandContext, cluster: Cluster, loss: QuorumLossStatus) {
  const { copies = [] } = loss;
  const rows = copies.map(({ name, revision, time }, at) => {
    return [name, String(revision), time, at === 0 ? 'the newest' : ''];
  });
  if (rows.length > 0)
    printLine(call, ...alignColumns([['COPY', 'REVISION', 'TIME', ''], ...rows]));
  const newer = newerBackupOf(loss);
  if (newer === undefined || call.flags.isOn('from-older-copy')) return newer;
  const restore = withConnection(call, newer.restore ?? '');
  const anyway = kubectlCommand(call, 'etcd recover', cluster.name, '--from-older-copy');
  throw new Error(
    `${newer.name} has writes that ${loss.survivor} lacks.\nTo restore it: ${restore}\nTo give them up: ${anyway}`,
  );
}

async function acknowledge(call: CommandContext, cluster: Cluster): Promise<void> {
  const loss = cluster.status.recovery?.dataLoss;
  if (loss === undefined) throw new Error(`${cluster.name} has had no recovery to acknowledge`);
  await requestChange(call, cluster, {
    annotations: { [acceptLossAnnotation]: loss.confirmation },
  });
  const text = `The possible loss of writes after revision ${loss.revision} is acknowledged`;
  await followCluster(
    call,
    cluster,
    ({ status }) => status.recovery?.dataLoss?.isAccepted === true && done(text),
  );
}
