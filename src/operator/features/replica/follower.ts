/**
 * Runs the follower, the process that replays a source cluster's changes on a replica cluster.
 * After the replica's promotion the follower keeps running, to watch for writes at the former
 * source.
 */

import { needsRootLogin, rootSecret } from '../../api/cluster/users.ts';
import { event } from '../../core/action.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import { ownEndpoints } from '../../core/client-tls.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { act, type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { isRollingOut, lastGoodOf } from '../../core/template/last-good.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { type FollowerPlan, startingFollower } from './observed.ts';
import { roleOf } from './role.ts';

/**
 * This step needs no quorum: the follower waits for a quorum by itself, and two may run at once.
 */
export const ensureFollower = subReconciler({ order: 'Last' }, (input) => {
  const { cluster, observed } = input;
  const present = observed.follower;
  const follower = followerPlan(input);
  if (follower === undefined) {
    // A lost status must not interrupt the copying.
    const isUnsure = isWanted(input) && roleOf(input) !== 'Primary';
    if (present === undefined || isUnsure) return proceed;
    const stop = {
      kind: 'stop-follower',
      what: 'stopping the follower',
      uid: present.uid,
    } as const;
    const stopped = event('Normal', 'FollowerStopped', 'stopped the follower');
    return isBackingOff(input, stop) ? proceed : act('ApplyingServices', [stop, stopped]);
  }
  const hash = contentHash(follower);
  const run = { kind: 'run-follower', what: startingFollower, follower, hash } as const;
  if (present?.hash === run.hash || isBackingOff(input, run)) return proceed;
  const message = `${present ? 'restarted' : 'started'} the follower of ${cluster.spec.replica?.source.endpoints.join(', ')}`;
  return act('ApplyingServices', [run, event('Normal', 'FollowerStarted', message)]);
});

function isWanted({ cluster, state }: PlanInput): boolean {
  const { replica, hibernate } = cluster.spec;
  const isAsleep = hibernate === true && cluster.status?.phase === 'Hibernated';
  return replica !== undefined && !isAsleep && state.lifecycle !== 'Restoring';
}

export function followerPlan(input: PlanInput): FollowerPlan | undefined {
  const { cluster, state, settings } = input;
  const { replica } = cluster.spec;
  const role = roleOf(input);
  if (!replica || !isWanted(input) || (role !== 'Replica' && role !== 'Promoted')) return undefined;
  const { client = '', members = [], secret } = ownEndpoints(cluster);
  if (client === '' || formedClusterId(cluster) === '') return undefined;
  const { name, key } = rootSecret(cluster);
  // A new template (image, options and pod settings) reaches the follower last, so that a bad
  // template does not stop the copying.
  const { image, podTemplate } =
    (isRollingOut(cluster.status?.update) && lastGoodOf(cluster)) || state.template;
  return {
    source: replica.source,
    clusterId: formedClusterId(cluster),
    // `etcd-ts up` has no Service in front of its members.
    endpoints: settings.ignoresImages && members.length > 0 ? members : [client],
    isSecured: secret !== undefined,
    password: needsRootLogin(cluster) ? { name, key } : undefined,
    image,
    podTemplate,
    pod: replica.follower,
  };
}
