/**
 * Simulates a replica, that is, a cluster that is a live copy of a source cluster. The simulation
 * covers its role (primary, replica or promoted), and its follower, which is the process that
 * replays the source's changes. It starts from the EtcdCluster's status. The source is assumed to
 * answer and to have the same data.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import { replicaStatusOf } from '../../operator/api/cluster/replica.ts';
import { seedOf } from '../../operator/api/cluster/restore.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import type { Action } from '../../operator/core/action.ts';
import type { Observed } from '../../operator/core/observed.ts';
import type { PlanInput } from '../../operator/core/step.ts';
import { followerPlan } from '../../operator/features/replica/follower.ts';
import type { ReplicaRecord } from '../../operator/features/replica/observed.ts';
import { contentHash } from '../../operator/resources/content-hash.ts';
import type { AssumedMembers } from './assumed-members.ts';

const seeded: ReplicaRecord = {
  sourceId: '',
  sourceRevision: 0,
  completeMs: 0,
  reportMs: 0,
  problem: '',
  changedUsers: '',
  unverified: '',
};

export class AssumedReplica {
  #record: ReplicaRecord | undefined;
  /** False for volumes that a new EtcdCluster adopts, which may be those of a replica. */
  #isRoleKnown: boolean;
  #followerHash: string | undefined;

  constructor(cluster: EtcdCluster) {
    const { role = 'Primary', sourceClusterID = '', promotion } = replicaStatusOf(cluster) ?? {};
    this.#isRoleKnown = Boolean(cluster.status?.clusterID);
    if (role === 'Primary') return;
    const { revision = 0, isForced = false } = promotion ?? {};
    this.#record = {
      ...seeded,
      sourceId: sourceClusterID,
      stop: cluster.status?.replica?.stop,
      ...(role === 'Promoted' && { promotion: { revision, isForced, atMs: 0 } }),
    };
  }

  get refusesWrites(): boolean {
    return this.#record !== undefined && this.#record.promotion === undefined;
  }

  get hasFollower(): boolean {
    return this.#followerHash !== undefined;
  }

  /**
   * Assumes that the follower already runs with the settings of the old manifest, which is in
   * `input`.
   */
  assumeFollower(input: PlanInput): void {
    const plan = followerPlan(input);
    this.#followerHash = plan && contentHash(plan);
  }

  observed(members: AssumedMembers, nowMs: number): Pick<Observed, 'role' | 'follower'> {
    const { clusterId, hasQuorum: isConfirmed, revision, running } = members;
    const record = this.#record && { ...this.#record, completeMs: nowMs, reportMs: nowMs };
    const isKnown = this.#isRoleKnown && running.size > 0;
    const hash = this.#followerHash;
    return {
      role: isKnown ? { clusterId, isConfirmed, revision, record } : undefined,
      follower:
        hash === undefined ? undefined : { uid: 'assumed', hash, blocker: '', report: undefined },
    };
  }

  /** Ignores the actions that change neither the role nor the follower. */
  execute(action: Action, nowMs: number): void {
    if (action.kind === 'run-follower') this.#followerHash = action.hash;
    if (action.kind === 'stop-follower') this.#followerHash = undefined;
    if (action.kind === 'ensure-member' && action.member.restore !== undefined) {
      this.#record = seedOf(action.member.restore) && seeded;
      this.#isRoleKnown = true;
    }
    if (this.#record === undefined) return;
    if (action.kind === 'request-promotion' || action.kind === 'refuse-promotion')
      this.#record = { ...this.#record, request: action.request };
    if (action.kind === 'request-promotion' && action.request.isForced) {
      const answer = { reason: 'NoObjection', message: 'the source is assumed not to be ahead' };
      this.#record = { ...this.#record, request: { ...action.request, ...answer } };
    }
    const isForced = action.kind === 'force-promotion';
    if (isForced || isPlannedPromotion(action))
      this.#record = { ...this.#record, promotion: { revision: 0, atMs: nowMs, isForced } };
  }
}

/**
 * Whether the action asks for a promotion that is not forced. A request with a `reason` does not
 * count: the operator also writes requests that it has already refused.
 */
export function isPlannedPromotion(action: Action): boolean {
  if (action.kind !== 'request-promotion') return false;
  return action.request.reason === '' && !action.request.isForced;
}
