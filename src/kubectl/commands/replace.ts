import { replaceAnnotation } from '../../operator/core/operations/remedy.ts';
import {
  type Cluster,
  findAwakeCluster,
  findMember,
  isFullyAvailable,
  kubectlCommand,
  requestChange,
} from '../cluster.ts';
import { type Command, confirm, yesFlag } from '../command.ts';
import { done, failed, followCluster, waitFlags } from '../wait.ts';

export const replace: Command = {
  name: 'replace',
  usage: '[CLUSTER] MEMBER',
  about: 'Replaces a member by a new one on a new volume',
  details: `Replaces a member by a new one on a new volume. A working member leaves after its
successor has caught up, which needs room for one more pod. One that is down leaves first.`,
  flags: [yesFlag, ...waitFlags],
  takes: 1,
  async run(call) {
    const cluster = await findAwakeCluster(call);
    const { name, id, volume, workload } = findMember(cluster, call.args[0] ?? '');
    const { spec, status } = cluster;
    if (status.leaderID === '') {
      throw new Error(
        `no member can be replaced without a quorum; see ${kubectlCommand(call, 'etcd status', cluster.name)}`,
      );
    }
    if (id === '' || workload === undefined)
      throw new Error(`the operator does not run ${name} as a member`);
    if (spec.fencedMembers?.includes(name))
      throw new Error(`${name} is fenced: remove it from spec.fencedMembers first`);
    const other = status.members.find((one) => one.id !== id && one.id === askedId(cluster));
    if (other !== undefined) {
      const withdraw = kubectlCommand(
        call,
        'annotate etcdcluster',
        cluster.name,
        `${replaceAnnotation}-`,
      );
      throw new Error(`${other.name} is still being replaced; to withdraw that: ${withdraw}`);
    }
    const fate = spec.storageSpec.retentionPolicy.whenScaled === 'Retain' ? 'retained' : 'deleted';
    confirm(
      call,
      name,
      `${name} will leave ${cluster.name} permanently, and ${volume || 'its volume'} will be ${fate}.`,
    );
    await requestChange(call, cluster, { annotations: { [replaceAnnotation]: id } });
    await followCluster(call, cluster, (now) => {
      const { members } = now.status;
      if (members.some((one) => one.id === id))
        return askedId(now) !== id && failed('the request was withdrawn');
      const added = members.filter((one) => !status.members.some((old) => old.id === one.id));
      const successor = added.map((one) => one.name).join(', ') || 'another member';
      return (
        isFullyAvailable(now) &&
        done(`${successor} has replaced ${name}: ${now.status.ready} ready`)
      );
    });
  },
};

function askedId({ metadata }: Cluster): string | undefined {
  return metadata.annotations[replaceAnnotation];
}
