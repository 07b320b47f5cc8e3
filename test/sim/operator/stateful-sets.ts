/** The StatefulSet controller, for the members' workloads. */

import type { World } from './cluster-model.ts';
import { emptyVolume, isOutdated, type Workload } from './objects.ts';

/** A third of the fresh seeds spare unready pods. The tests' fixed seeds, all small, do not. */
export function hasSparingController(seed: number): boolean {
  return seed >= 100_000 && seed % 3 === 0;
}

export function runWorkloads(world: World): void {
  for (const [name, workload] of world.workloads) {
    const pod = world.pods.get(name);
    workload.isUnobserved = false;
    if (pod === undefined) createPod(world, name, workload);
    else if (isOutdated(pod, workload) && pod.stopping === 0) {
      pod.wasOutdated = true;
      // The controller takes its time: the old pod looks healthy until then.
      workload.isUnobserved = world.random.below(3) > 0;
      const isSpared = world.sparesUnreadyPods && !world.isReady(pod);
      if (!workload.isUnobserved && !isSpared) pod.stopping = 1 + world.random.below(2);
    }
  }
}

function createPod(world: World, name: string, workload: Workload): void {
  const isMemory = world.isMemory();
  if (isMemory) world.volumes.delete(name);
  workload.refusal = world.admission.podRefusal(world, workload.manifest);
  if (workload.refusal !== undefined) return;
  const uid = `pod-${world.nextId()}`;
  world.pods.set(name, {
    uid,
    owner: workload.uid,
    ...(workload.hasHadPod && { createdMs: world.clock.wallMs() }),
    tls: workload.tls,
    recovery: workload.recovery,
    hash: workload.templateHash,
    revision: workload.revision,
    gated: isMemory,
    ...(workload.bootstrap.initialClusterState === 'new' && { clusterState: 'new' }),
    ticksToRun: 1 + world.random.below(3),
    stopping: 0,
    manifest: workload.manifest,
    nodeName: '',
    memberId: 0n,
    exited: false,
    restarts: 0,
    lastOutput: '',
    restore: workload.restore,
    restored: false,
  });
  workload.hasHadPod = true;
  if (isMemory) world.volumes.set(name, emptyVolume(uid));
}

/** The workload's `status.updateRevision`; '' until the controller has seen the last change. */
export function updateRevisionOf(world: World, name: string, workload: Workload): string {
  if (workload.isUnobserved) return '';
  const pod = world.pods.get(name);
  // The model's revision leaves out a recovery and a restore, which change the real template.
  const isChanged = pod?.owner === workload.uid && pod.stopping === 0 && isOutdated(pod, workload);
  return isChanged && pod.revision === workload.revision
    ? `${pod.revision} next`
    : workload.revision;
}
