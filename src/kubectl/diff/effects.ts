/**
 * Collects what the operator's simulated actions mean for members, writes and data.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import { replicaStatusOf } from '../../operator/api/cluster/replica.ts';
import { describeSource, seedOf } from '../../operator/api/cluster/restore.ts';
import type { Action } from '../../operator/core/action.ts';
import { activeRestore } from '../../operator/core/active-restore.ts';
import type { AssumedCluster } from './assumed-cluster.ts';
import { isPlannedPromotion } from './assumed-replica.ts';

export type MemberEffect = {
  readonly name: string;
  /** A member that moves is replaced by its successor, which joins first. */
  readonly action: 'restart' | 'move' | 'join' | 'leave' | 'stop' | 'start';
  readonly successor?: string;
  /** Why the member restarts, in the words of the operator's Kubernetes event. */
  readonly message?: string | undefined;
};

export type VolumeEffect = {
  readonly name: string;
  readonly action: 'delete' | 'retain' | 'expand' | 'adopt' | 'deleteWithCluster';
};

export class Effects {
  readonly members: MemberEffect[] = [];
  readonly volumes: VolumeEffect[] = [];
  readonly dataLoss = new Set<string>();
  readonly notes = new Set<string>();
  /** Whether there is no quorum at some moment. */
  hasOutage = false;

  /**
   * Call this before the action is executed. `batch` has the actions that are executed together
   * with it, among them the Kubernetes event that describes it.
   */
  note(world: AssumedCluster, action: Action, batch: readonly Action[]): void {
    this.#noteRestore(world);
    if ('volumeName' in action) return this.#noteVolume(world, action);
    if (action.kind === 'ensure-member') return this.#noteStart(world, action, batch);
    if (action.kind === 'remove-member') return this.#noteRemoval(world, action.memberName);
    if (action.kind === 'promote-member')
      this.members.push({ name: action.memberName, action: 'join' });
    if (action.kind === 'delete-member' && world.members.isVoter(action.memberName))
      this.#noteDown(world, { name: action.memberName, action: 'stop' });
    if (action.kind === 'change-access') this.notes.add(`authentication is ${action.change.do}d`);
    if (action.kind === 'save-backup')
      this.notes.add('the update begins once a backup is verified');
    if (action.kind === 'try-restore')
      this.notes.add(
        `the members stop once a trial ${seedOf(action.source) ? 'seed' : 'restore'} has passed`,
      );
    this.#noteReplica(world, action);
  }

  /**
   * In a restore, the old data counts as lost once its members stop, even if the API server then
   * refuses the next pod.
   */
  #noteRestore({ cluster }: AssumedCluster): void {
    const restore = activeRestore(cluster);
    if (restore === undefined) return;
    this.dataLoss.add(`all keys, leases and users are replaced by ${describeSource(restore)}`);
    if (seedOf(restore) && replicaStatusOf(cluster)?.role !== 'Replica')
      this.dataLoss.add('this cluster takes writes, and all that the source lacks are lost');
  }

  #noteReplica({ replica }: AssumedCluster, action: Action): void {
    if (action.kind === 'run-follower')
      this.notes.add(`the follower ${replica.hasFollower ? 'restarts' : 'starts'}`);
    if (action.kind === 'stop-follower') this.notes.add('the follower stops');
    if (isPlannedPromotion(action))
      this.notes.add(
        'the replica is promoted if its source takes no writes and both are equal: cut all clients off from the source first',
      );
    if (action.kind === 'request-promotion' && action.request.isForced)
      this.notes.add('the promotion is refused if the source answers and is ahead');
    if (action.kind !== 'force-promotion') return;
    this.dataLoss.add("the source's changes that have not arrived are lost");
    this.notes.add('the replica is promoted by force, and clients list again');
  }

  #noteStart(
    world: AssumedCluster,
    { member, permit }: Extract<Action, { kind: 'ensure-member' }>,
    batch: readonly Action[],
  ): void {
    const { name, restore, recovery } = member;
    if (restore !== undefined && seedOf(restore))
      this.notes.add(`${name} begins as ${describeSource(restore)}, and the cluster is a replica`);
    if (recovery !== undefined)
      this.dataLoss.add(`the writes that ${name} has not received are lost`);
    if (world.members.isLearner(name) && recovery === undefined) return;
    if (permit === undefined) return void this.members.push({ name, action: 'start' });
    const message = batch.find((one) => one.kind === 'emit-event')?.message;
    this.#noteDown(world, { name, action: 'restart', message });
  }

  #noteDown({ members }: AssumedCluster, effect: MemberEffect): void {
    this.members.push(effect);
    this.hasOutage ||= members.hasQuorum && !members.hasQuorumWithout(effect.name);
  }

  #noteRemoval({ cluster, members }: AssumedCluster, name: string): void {
    if (!members.isVoter(name)) return;
    const last = this.members.at(-1);
    if (last?.action === 'join' && last.name === cluster.status?.operation?.successor)
      this.members.splice(-1, 1, { name, action: 'move', successor: last.name });
    else this.members.push({ name, action: 'leave' });
  }

  #noteVolume({ input }: AssumedCluster, action: Extract<Action, { volumeName: string }>): void {
    const volume = input.observed.volumes.find(({ id }) => id === action.volumeId);
    // A volume that was kept after its member left is deleted when its time is up, whatever the
    // manifest says. That is no effect of the manifest.
    if (volume?.isRetained && action.kind === 'delete-volume') return;
    if (action.kind === 'own-volume' && !action.isOwned) return;
    const effect = volumeEffects[action.kind];
    if (effect !== undefined) this.volumes.push({ name: action.volumeName, action: effect });
  }
}

const volumeEffects: Partial<Record<Action['kind'], VolumeEffect['action']>> = {
  'delete-volume': 'delete',
  'retain-volume': 'retain',
  'set-volume-aside': 'retain',
  'grow-volume': 'expand',
  'adopt-volume': 'adopt',
  'own-volume': 'deleteWithCluster',
};
