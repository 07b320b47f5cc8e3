import { isReplica } from '../../operator/api/cluster/replica.ts';
import { findCluster, isFullyAvailable, kubectlCommand, requestChange } from '../cluster.ts';
import { type Command, printLine } from '../command.ts';
import { done, followCluster, stalledCondition, waitFlags } from '../wait.ts';

export const hibernate: Command = {
  name: 'hibernate',
  usage: '[CLUSTER]',
  about: 'Stops all members and keeps their data',
  flags: waitFlags,
  async run(call) {
    const cluster = await findCluster(call);
    await requestChange(call, cluster, { spec: { hibernate: true } });
    if (isReplica(cluster))
      printLine(
        call,
        'The follower stops too. If the source compacts, this replica needs a new seed.',
      );
    const next = kubectlCommand(call, 'etcd wake', cluster.name);
    const text = `${cluster.name} is hibernated; to start it: ${next}`;
    await followCluster(call, cluster, ({ status }) => status.phase === 'Hibernated' && done(text));
  },
};

export const wake: Command = {
  name: 'wake',
  usage: '[CLUSTER]',
  about: 'Starts the members of a hibernated cluster',
  flags: waitFlags,
  async run(call) {
    const cluster = await findCluster(call);
    await requestChange(call, cluster, { spec: { hibernate: null } });
    await followCluster(call, cluster, (now) => {
      // The cluster may be awake and stalled: if members could not start with a changed spec, the
      // operator has rolled them back.
      const stall = stalledCondition(now);
      const but = stall ? `, but it is stalled (${stall.reason}): ${stall.message}` : '';
      return isFullyAvailable(now) && done(`${now.name} is awake: ${now.status.ready} ready${but}`);
    });
  },
};
