/**
 * Simulates etcd's member list and the members' answers, starting from the EtcdCluster's status.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import { revisionBump } from '../../base/revision-bump.ts';
import { optionValue } from '../../operator/api/cluster/etcd-options.ts';
import type { EtcdClusterStatus } from '../../operator/api/etcd-cluster.ts';
import type { MemberAction } from '../../operator/core/action.ts';
import type { MemberPlan } from '../../operator/core/member-plan.ts';
import type { ListedMember, MemberView, ObservedWorkload } from '../../operator/core/observed.ts';
import { quorumOf } from '../../operator/core/state.ts';
import { quotaFor } from '../../operator/resources/store-quota.ts';

/** Stands for the ID of a cluster that has not formed yet. */
export const assumedClusterId = 'ffffffffffffffff';

export class AssumedMembers {
  /** The names of the members that answer. */
  readonly running = new Set<string>();
  /** An entry has no name until its member has started. */
  readonly #list = new Map<string, ListedMember>();
  readonly #quotas = new Map<string, number | undefined>();
  #status: EtcdClusterStatus | undefined;
  #leader: string | undefined;
  #lastId = 1n << 64n;
  #restoredRevision = 0;

  constructor(status: EtcdClusterStatus | undefined, workloads: readonly ObservedWorkload[]) {
    this.#status = status;
    for (const { name, id, peerURL = '', isLearner, ...member } of status?.members ?? []) {
      if (id === '' || member.phase === 'Removing') continue;
      const published = isLearner && member.version === '' ? '' : name;
      this.#list.set(name, {
        id: BigInt(`0x${id}`),
        name: published,
        peerUrls: [peerURL],
        isLearner,
      });
      if (member.isHealthy) this.running.add(name);
      if (member.isLeader) this.#leader = name;
    }
    for (const { memberName, template, volumeBytes } of workloads)
      this.#setQuota(memberName, template?.etcdOptions ?? [], volumeBytes && quotaFor(volumeBytes));
  }

  get hasQuorum(): boolean {
    return this.hasQuorumWithout('');
  }

  /** In hexadecimal. */
  get clusterId(): string {
    return this.#status?.clusterID || assumedClusterId;
  }

  get revision(): number {
    const recorded = this.#status?.highestRevision ?? this.#restoredRevision;
    return Math.max(this.#highest('revision'), recorded);
  }

  hasQuorumWithout(absent: string): boolean {
    const voters = this.#voters();
    const { length } = voters.filter((name) => name !== absent && this.running.has(name));
    return length >= quorumOf(voters.length);
  }

  isVoter(name: string): boolean {
    return this.#list.get(name)?.isLearner === false;
  }

  isLearner(name: string): boolean {
    return this.#list.get(name)?.isLearner === true;
  }

  /** A voter raises NOSPACE at the first write that its quota has no room for. */
  get isOverQuota(): boolean {
    const quotas = this.#voters().map((name) => this.#quotas.get(name) ?? 0);
    return quotas.some((bytes) => bytes > 0 && bytes <= this.#highest('dbSizeInUse'));
  }

  /** Applies the effects that a member's command line has when the member starts. */
  configure({ name, peerUrl, bootstrap, recovery, restore, ...plan }: MemberPlan): void {
    this.#setQuota(name, plan.etcdOptions, plan.quotaBytes);
    if (restore !== undefined) this.#status = undefined;
    if (restore?.bumpFrom !== undefined) this.#restoredRevision = restore.bumpFrom + revisionBump;
    if (restore !== undefined || recovery !== undefined) {
      this.#list.clear();
      this.#add(name, peerUrl, false);
    }
    // The members of a new cluster list each other from the start. So do members that start on
    // existing volumes, which a new EtcdCluster has adopted.
    const founders = this.#list.size === 0 ? bootstrap.initialCluster : [];
    for (const founder of founders) this.#add(founder.name, founder.peerUrl, false);
  }

  start(name: string): void {
    this.#change(name, { name });
    if (this.#list.has(name)) this.running.add(name);
  }

  call(action: MemberAction): void {
    switch (action.kind) {
      case 'add-learner':
        return this.#add(action.memberName, action.peerUrl, true);
      case 'promote-member':
        return this.#change(action.memberName, { isLearner: false });
      case 'update-member':
        return this.#change(action.memberName, { peerUrls: action.peerUrls });
      case 'remove-member':
        this.running.delete(action.memberName);
        return void this.#list.delete(action.memberName);
      case 'move-leader':
        this.#leader = action.toName;
        return;
      // The stores are assumed to need no compaction or defragmentation. AssumedReplica handles the
      // calls that promote a replica cluster.
      default:
        return;
    }
  }

  /** What the members would answer to the operator. Every member that runs has caught up. */
  views(): readonly MemberView[] {
    const { hasQuorum } = this;
    if (!this.running.has(this.#leader ?? ''))
      this.#leader = this.#voters().find((name) => this.running.has(name));
    const [index, size] = [this.#highest('raftIndex'), this.#highest('dbSizeInUse')];
    const shared = {
      clusterId: BigInt(`0x${this.clusterId}`),
      leader: (hasQuorum && this.#list.get(this.#leader ?? '')?.id) || 0n,
      term: this.#highest('raftTerm'),
      revision: this.revision,
      raftIndex: index,
      raftAppliedIndex: index,
      dbSize: size,
      dbSizeInUse: size,
      version: '',
      alarms: [],
      errors: [],
    };
    const memberList = { isConfirmed: hasQuorum, members: [...this.#list.values()] };
    return [...this.#list].map(([memberName, { id: memberId, isLearner }]) => {
      if (!this.running.has(memberName))
        return { kind: 'unreachable', memberName, reason: 'it is down' };
      const own = { memberId, isLearner, memberList: isLearner ? undefined : memberList };
      const store = { dbSizeQuota: this.#quotas.get(memberName), logEnd: this.#logEnd(memberName) };
      return { kind: 'reported', memberName, report: { ...shared, ...own, ...store } };
    });
  }

  /**
   * The term and index of a member's last log entry. For the survivor of a lost quorum they must be
   * the real values, because the code with which a person confirms the recovery is derived from
   * them.
   */
  #logEnd(name: string) {
    const loss = this.#status?.recovery?.quorumLoss;
    if (loss?.survivor !== name) return { term: 0, index: 0 };
    return { term: loss.raftTerm, index: loss.raftIndex };
  }

  #highest(figure: 'raftTerm' | 'raftIndex' | 'revision' | 'dbSizeInUse') {
    return Math.max(1, ...(this.#status?.members ?? []).map((member) => member[figure]));
  }

  #voters(): readonly string[] {
    return [...this.#list.keys()].filter((name) => this.isVoter(name));
  }

  #add(name: string, peerUrl: string, isLearner: boolean): void {
    this.#lastId -= 1n << 32n;
    this.#list.set(name, { id: this.#lastId, name: '', peerUrls: [peerUrl], isLearner });
  }

  #change(name: string, fields: Partial<ListedMember>): void {
    const entry = this.#list.get(name);
    if (entry !== undefined) this.#list.set(name, { ...entry, ...fields });
  }

  #setQuota(name: string, options: readonly string[], ofVolume: number | undefined): void {
    this.#quotas.set(name, Number(optionValue(options, 'quota-backend-bytes')) || ofVolume);
  }
}
