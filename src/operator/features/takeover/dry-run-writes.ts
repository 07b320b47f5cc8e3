/**
 * Lists the writes that a planned takeover will make to the old cluster's Kubernetes objects, such
 * as its StatefulSet, so that they can be tried in a dry run. A takeover migrates an existing etcd
 * StatefulSet to the operator.
 */

import type { Phase, Source } from '../../api/cluster/takeover.ts';
import { clusterStatus, type EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { stateOf } from '../../core/derive-state.ts';
import type { StepInput } from '../../core/step.ts';
import { takeoverMark } from './names.ts';
import { change, type ObservedTakeover, type TakeoverAction } from './observed.ts';
import { dryRunScaleActions, objectChanges } from './old-objects.ts';
import { type Progress, progressOf } from './progress.ts';
import { returnPod } from './return-pod.ts';

type LaterWrites = {
  readonly forward: readonly TakeoverAction[];
  /** The writes that are needed only to undo the takeover (`giveBack`). */
  readonly back: readonly TakeoverAction[];
};

/** The writes come from the code that plans the real writes, run on the objects as they are now. */
export function dryRunWrites(
  input: StepInput,
  seen: ObservedTakeover,
  source: Source,
): LaterWrites {
  const state = stateOf(input);
  const { replicas = 1 } = seen.statefulSet?.spec ?? {};
  const members = Array.from({ length: replicas }, () => ({ id: '', peerUrl: '' }));
  const progressIn = (phase: Phase, stored = seen.stored): Progress | undefined => {
    const takeover = { phase, source: { ...source, members } };
    const status = { ...clusterStatus.parse({}), takeover } as unknown as EtcdClusterStatus;
    const observed = { ...input.observed, takeover: { ...seen, stored } };
    return progressOf({ ...input, cluster: { ...input.cluster, status }, observed, state });
  };
  // Nothing else is planned before the EtcdCluster has its finalizer.
  const marked = { ...seen.stored, metadata: { finalizers: [takeoverMark] } };
  const phases = [progressIn('Joining'), progressIn('Joining', marked), progressIn('Held', marked)];
  const [first] = phases;
  const last = first?.old.at(-1);
  if (!first?.set || !last) return { forward: [], back: [] };
  const all = [
    ...phases.flatMap((progress) => (progress ? objectChanges(progress) : [])),
    ...dryRunScaleActions(first, first.set),
  ];
  const object = returnPod(first, first.set, last);
  return {
    forward: [...new Map(all.map((write) => [write.what, write])).values()],
    back: [change(`starting pod ${object.metadata?.name}`, { do: 'create', object })],
  };
}
