import { isReplica, replicaStatusOf } from '../../operator/api/cluster/replica.ts';
import { seedOf } from '../../operator/api/cluster/restore.ts';
import { requestedRestore } from '../../operator/core/active-restore.ts';
import { replacingPatch } from '../../operator/kubernetes-client/replacing-patch.ts';
import { hasRestoreSettings } from '../../operator/resources/founder-restore.ts';
import {
  type Cluster,
  findAwakeCluster,
  isFullyAvailable,
  kubectlCommand,
  requestChange,
} from '../cluster.ts';
import { type Command, type CommandContext, confirm, yesFlag } from '../command.ts';
import {
  done,
  failed,
  followCluster,
  type Progress,
  stalledCondition,
  waitFlags,
} from '../wait.ts';
import { chooseSource, sourceFlags } from './restore-source.ts';

export const restore: Command = {
  name: 'restore',
  usage: '[CLUSTER]',
  about: 'Restores the cluster to a backup, a time or a revision',
  details: `Takes the cluster back to an EtcdBackup, or to a point in the continuous backup of its
schedule. It first prints the cluster ID, revision and time, and any other history that goes
further. A trial restore runs before any member stops, and the old volumes are kept.`,
  flags: [...sourceFlags, yesFlag, ...waitFlags],
  async run(call) {
    const cluster = await findAwakeCluster(call);
    const { name, status, stored, spec } = cluster;
    const replaces = status.clusterID;
    if (replaces === '')
      throw new Error(`${name} has not formed: a new cluster restores by spec.bootstrap.restore`);
    requireNoReplica(call, cluster);
    const { written, text, notes } = await chooseSource(call, cluster);
    const old =
      spec.storageSpec.medium === 'Memory'
        ? 'Its present data is in memory and will be gone'
        : 'The old volumes are kept';
    const loss = `${name} will stop and go back to ${text}, without any later write. ${old}.`;
    confirm(call, name, [loss, ...notes].join(' '));
    // A merge patch would keep the fields of an earlier restore, so this patch removes them.
    await requestChange(call, cluster, {
      spec: { restore: replacingPatch(stored.spec?.['restore'], written) },
    });
    await followCluster(call, cluster, (now) => judge(call, now, replaces), { isRepair: true });
  },
};

function requireNoReplica(call: CommandContext, cluster: Cluster): void {
  const { name, spec } = cluster;
  const see = `see ${kubectlCommand(call, 'etcd status', name)}`;
  if (isReplica(cluster))
    throw new Error(
      `${name} is a replica, and a restored cluster would take writes beside its source. ` +
        'Promote it first, or restore into a new EtcdCluster',
    );
  if (seedOf(requestedRestore(cluster)))
    throw new Error(`spec.replica.reseeds already asks to replace the data of ${name}; ${see}`);
  if (spec.replica && !spec.replica.promote && replicaStatusOf(cluster) === undefined)
    throw new Error(`${name} may be a replica, because no member has reported its role; ${see}`);
}

async function judge(
  call: CommandContext,
  now: Cluster,
  replaces: string,
): Promise<Progress | false> {
  const { clusterID, restored, restoring, ready } = now.status;
  if (clusterID !== replaces) {
    const { revision, warning } = restored?.clusterID === clusterID ? restored : {};
    const point = revision === undefined ? '' : ` to revision ${revision}`;
    // Wait until the operator has restarted the first member once more, to remove the settings with
    // which it read the backup.
    const isSettled = !now.status.members.some(({ templateHash }) =>
      hasRestoreSettings(templateHash),
    );
    return (
      isSettled &&
      isFullyAvailable(now) &&
      done(`${now.name} is restored${point}: ${ready} ready${warning ? `. ${warning}` : ''}`)
    );
  }
  if (now.stored.spec?.['restore'] === undefined) return failed('the request was withdrawn');
  const stall = stalledCondition(now);
  if (stall?.reason !== 'Restoring' || restoring !== undefined) return false;
  // Withdraw the request. The operator first tries a restore in temporary space. If the request
  // stayed, a later try could pass, and stop the cluster without warning.
  await requestChange(call, now, { spec: { restore: null } });
  return failed(`${stall.message}\nThe request is withdrawn.`);
}
