import { annotationKeys } from '../../operator/resources/labels.ts';
import { findAwakeCluster, isFullyAvailable, isReady, podsOf, requestChange } from '../cluster.ts';
import { type Command, printLine } from '../command.ts';
import { done, followCluster, waitFlags } from '../wait.ts';

export const restart: Command = {
  name: 'restart',
  usage: '[CLUSTER]',
  about: 'Restarts the members one by one, the leader last',
  flags: waitFlags,
  async run(call) {
    const cluster = await findAwakeCluster(call);
    const key = annotationKeys.restartedAt;
    const time = new Date(call.clock.wallMs()).toISOString();
    await requestChange(call, cluster, { annotations: { [key]: time } });
    if (cluster.spec.size < 3)
      printLine(call, 'With fewer than three members, writes wait during a restart.');
    await followCluster(call, cluster, async (now) => {
      if (!isFullyAvailable(now)) return false;
      // An annotation does not increase the generation, so only the pods show that the operator has
      // acted on it.
      const asked = now.metadata.annotations[key] ?? time;
      const pods = [...(await podsOf(call, now)).values()];
      const { length } = pods.filter(
        (pod) => isReady(pod) && pod.metadata?.annotations?.[key] === asked,
      );
      return (
        length >= now.spec.size && done(`${now.name} has restarted: ${now.status.ready} ready`)
      );
    });
  },
};
