import { type RestoreSource, seedOf } from '../../../src/operator/api/cluster/restore.ts';
import type { World } from './cluster-model.ts';
import type { Pod } from './objects.ts';
import { formatOf } from './updates.ts';

/** Why a founder's init container cannot get its data now; '' if it can. */
export function fetchFailure({ replica }: World, from: RestoreSource, founder: Pod): string {
  if (seedOf(from) === undefined)
    return from.name === 'good' || from.name === 'first' ? '' : 'there is no such backup';
  if (formatOf(founder) === 3) return 'unknown command "replica"';
  return replica.isSourceUp ? '' : 'the source does not answer';
}

/** What the pod's status shows of that container. Only a replica's status needs the details. */
export function fetchOf({ clusterId, cluster, clock }: World, pod: Pod) {
  const backup = cluster.spec.replica && pod.restore?.name;
  const restored = { clusterID: clusterId.toString(16), ...(backup && { backup }) };
  if (pod.restored) return { restored };
  const isFailing = seedOf(pod.restore) && pod.memberId === 0n && pod.lastOutput !== '';
  return { restored: undefined, ...(isFailing && { restoringSinceMs: clock.wallMs() }) };
}
