import { formedClusterId } from './active-restore.ts';
import type { ObservedWorkload } from './observed.ts';
import { awaitsRestart } from './pod-state.ts';
import { isInMemory, quorumOf } from './state.ts';
import type { StepInput } from './step.ts';

/**
 * Ignores the answers of a new in-memory cluster whose initial members' pods are about to be
 * replaced.
 *
 * Kubelet reports late, so a pod that the operator has given up as stuck may still start and vote
 * before it is replaced. Such a cluster is not recorded, and the bootstrap starts over. That loses
 * nothing, because the client Service selects no pod until the cluster has formed.
 */
export function withoutAbortedBootstrap(input: StepInput): StepInput {
  const { cluster, observed } = input;
  const { workloads, pods, views } = observed;
  if (!isInMemory(cluster) || formedClusterId(cluster) !== '') return input;
  if (workloads.some(({ bootstrap }) => bootstrap.initialClusterState === 'existing')) return input;
  const keepsPod = (workload: ObservedWorkload): boolean => {
    // `etcd-ts up` records no volume for a member in memory.
    const { volumeId } = workload;
    if (volumeId !== '' && !observed.volumes.some(({ id }) => id === volumeId)) return false;
    const pod = pods.find(({ memberName }) => memberName === workload.memberName);
    return (
      pod?.isBeingDeleted === false && !workload.isBeingDeleted && !awaitsRestart(pod, workload)
    );
  };
  const lasting = workloads.filter(keepsPod).map(({ memberName }) => memberName);
  const founders = [...workloads, ...pods.filter(({ isFounder }) => isFounder)];
  if (founders.every(({ memberName }) => lasting.includes(memberName))) return input;
  const answering = views.filter(
    ({ kind, memberName }) => kind === 'reported' && lasting.includes(memberName),
  );
  const needed = quorumOf(workloads[0]?.bootstrap.initialCluster.length ?? 1);
  return answering.length >= needed ? input : { ...input, observed: { ...observed, views: [] } };
}
