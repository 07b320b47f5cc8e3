/**
 * A small model of Kubernetes and etcd for the operator's closed loop: each workload keeps one
 * instance alive, volumes carry a member's identity, and voters elect and replicate. It executes
 * actions and records these dangers in `violations`:
 * - an empty disk under an identity that has already served,
 * - a voter stopped while the operator already has another one down,
 * - a removal, addition or restart that leaves the intact voters short of a quorum,
 * - the deletion of a listed voter's workload or volume,
 * - a member stopped for a backup that has not passed its trial,
 * - a restore that was not requested, or that runs beside the old cluster,
 * - a peer URL that its member does not serve, or that others cannot dial,
 * - a recovery that is needless, repeated, beside old members or not from the best log,
 * - the deletion of a retained volume.
 */
import type { Random } from '../../../src/base/random.ts';
import type { EtcdCluster } from '../../../src/operator/api/etcd-cluster.ts';
import { bytesOf } from '../../../src/operator/api/quantity.ts';
import type { Action } from '../../../src/operator/core/action.ts';
import {
  type MemberBootstrap,
  plainUrl,
  type VolumePlan,
} from '../../../src/operator/core/member-plan.ts';
import type {
  MemberView,
  Observed,
  ObservedInstance,
} from '../../../src/operator/core/observed.ts';
import { restoreHash } from '../../../src/operator/features/restore/founder-restore.ts';
import type { ObservedTls } from '../../../src/operator/features/tls/observed.ts';
import { addressOf } from './operator-fixtures.ts';
import { StoreModel } from './store-model.ts';
import { TrialModel } from './trial-model.ts';
import {
  askForMore,
  containerOf,
  emptyVolume,
  type Instance,
  isOutdated,
  type Listed,
  listOf,
  logEndsOf,
  quorum,
  type Volume,
  type Workload,
  workloadOf,
} from './world-objects.ts';

export class World {
  readonly violations: string[] = [];
  readonly workloads = new Map<string, Workload>();
  readonly volumes = new Map<string, Volume>();
  readonly instances = new Map<string, Instance>();
  readonly objects = new Map<string, { kind: string; name: string; hash: string }>();
  members: Listed[] = [];
  leader = 0n;
  term = 1;
  committed = 0;
  isFormed = false;
  /** The survivor's last log index for each recovery, by confirmation code. */
  readonly recoveries = new Map<string, number>();
  clusterId = 0xc1n;
  /** What restores have set aside, by cluster and member. */
  readonly aside = new Map<string, { memberName: string; clusterId: string; volume: Volume }>();
  /** Names of the backups that clusters began with, in order. */
  readonly restores: string[] = [];
  #token = '';
  /** Pre-issued certificates; certificate-world.ts models their life cycle. */
  tls: ObservedTls | undefined;
  readonly events: string[] = [];
  readonly store = new StoreModel();
  readonly trials: TrialModel;
  readonly #random: Random;
  #cluster: EtcdCluster;
  #serial = 0;

  constructor(cluster: EtcdCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.trials = new TrialModel(random);
  }

  set cluster(cluster: EtcdCluster) {
    this.#cluster = cluster;
  }

  /** Advances Kubernetes and etcd by one step. */
  tick(): void {
    this.#runWorkloads();
    this.#runInstances();
    this.#elect();
    this.#connect();
    this.#replicate();
    if (this.leader !== 0n) this.store.write(this.leader);
    this.#collect();
    this.trials.tick();
  }

  observe(unreachable: (name: string) => boolean): Observed {
    return {
      objects: [...this.objects.values()].map((one) => ({
        ...one,
        uid: one.name,
        content: undefined,
        isBeingDeleted: false,
      })),
      workloads: [...this.workloads].map(([memberName, { deleting, restore, ...rest }]) => ({
        ...{ memberName, name: memberName, ...rest },
        restoreHash: restore && restoreHash(restore),
        isAltered: false,
        replicas: 1,
        isBeingDeleted: deleting,
      })),
      volumes: this.#observedVolumes(),
      instances: [...this.instances].map(([memberName, one]) =>
        this.#observedInstance(memberName, one),
      ),
      takenNames: this.#earlierVolumes().map(([name]) => name),
      keptVolumes: this.#earlierVolumes().flatMap(([memberName, { id, retained }]) => {
        if (retained) return [];
        const name = `data-${memberName}`;
        return [{ memberName, name, id, clusterUid: 'earlier', isInUse: false }];
      }),
      replacedVolumes: [...this.aside].map(([name, { memberName, clusterId, volume }]) => {
        return { memberName, name, id: volume.id, clusterId, removal: `rm ${clusterId}` };
      }),
      foreignObjects: [],
      views: [...this.workloads.keys()].map((name) => this.#view(name, unreachable(name))),
      streams: logEndsOf(this, (id) => this.#volumeOf(id)),
      failovers: [],
      tls: this.tls,
      trial: this.trials.observed,
    };
  }

  /** Returns false when the action fails: nothing after it in the pass is executed. */
  execute(action: Action): boolean {
    switch (action.kind) {
      case 'apply-object': {
        const { kind = '', metadata } = action.object;
        const name = metadata?.name ?? '';
        this.objects.set(`${kind}/${name}`, { kind, name, hash: action.hash });
        return true;
      }
      case 'ensure-volume':
        return this.#ensureVolume(action.volume);
      case 'grow-volume':
        return this.#withVolume(action.memberName, action.volumeId, (volume) => {
          if (!askForMore(volume, action.sizeRequest)) this.#accuse('shrinks a volume');
        });
      case 'own-volume':
      case 'run-member':
      case 'mark-unready':
      case 'write-secret':
        return true;
      case 'adopt-volume':
        return this.#withVolume(action.memberName, action.volumeId, (volume) => {
          Object.assign(volume, { isEarlier: false, origin: 'earlier' });
        });
      case 'settle-member': {
        const workload = this.workloads.get(action.memberName);
        if (workload?.uid !== action.uid) return false;
        workload.bootstrap = { ...workload.bootstrap, initialClusterState: 'existing' };
        return true;
      }
      case 'retain-volume':
        return this.#withVolume(action.memberName, action.volumeId, (volume) => {
          volume.retained = true;
        });
      case 'set-volume-aside':
        return this.#withVolume(action.memberName, action.volumeId, (volume) => {
          const { memberName, clusterId } = action;
          if (this.instances.has(memberName)) this.#accuse(`takes the disk of ${memberName} away`);
          this.aside.set(`${clusterId}/${memberName}`, { memberName, clusterId, volume });
          this.volumes.delete(memberName);
        });
      case 'take-volume-back': {
        const found = this.aside.get(action.volumeName);
        if (found === undefined) return true;
        if (this.volumes.has(action.memberName)) this.#accuse('mixes two clusters’ disks');
        this.volumes.set(action.memberName, found.volume);
        this.aside.delete(action.volumeName);
        return true;
      }
      case 'delete-volume':
        return this.#withVolume(action.memberName, action.volumeId, (volume) => {
          if (volume.retained) this.#accuse(`deletes the kept volume of ${action.memberName}`);
          if (this.#isVoter(action.memberName))
            this.#accuse(`deletes the volume of voter ${action.memberName}`);
          volume.deleting = true;
        });
      case 'ensure-member':
        return this.#ensureMember(action.member);
      case 'delete-member':
        return this.#deleteMember(action.memberName, action.uid);
      case 'record-volume': {
        const workload = this.workloads.get(action.memberName);
        if (workload === undefined) return false;
        if (workload.volumeId !== '') this.#accuse(`re-binds ${action.memberName}`);
        workload.volumeId = action.volumeId;
        return true;
      }
      case 'start-instance': {
        const instance = this.instances.get(action.memberName);
        if (instance?.uid !== action.instanceUid) return false;
        instance.gated = false;
        return true;
      }
      case 'add-learner':
        return this.#addLearner(action.memberName, action.peerUrl);
      case 'promote-member':
        return this.#promote(action.memberId);
      case 'remove-member':
        return this.#remove(action.memberId);
      case 'update-member': {
        const listed = this.members.find(({ id }) => id === action.memberId);
        if (this.leader === 0n) return false;
        if (listed !== undefined) listed.peerUrl = action.peerUrls[0] ?? '';
        return true;
      }
      case 'move-leader':
        return this.#moveLeader(action.toId);
      case 'compact':
      case 'disarm-alarm':
      case 'defragment':
        if (action.kind === 'defragment' && this.members.some(({ id }) => !this.#runs(id)))
          this.#accuse('defragments while a member is not there');
        return this.leader !== 0n && this.store.execute(action);
      case 'try-restore':
      case 'end-trial':
        return this.trials.execute(action);
      case 'forget-leader':
      case 'change-access':
      case 'disarm-corrupt':
        return true;
      case 'emit-event':
        this.events.push(action.reason);
        return true;
    }
  }

  /** The process dies and its pod comes back. */
  kill(name: string): void {
    const instance = this.instances.get(name);
    if (instance === undefined) return;
    this.instances.delete(name);
  }

  /** Pod and disk are gone for good. */
  loseVolume(name: string): void {
    this.kill(name);
    this.volumes.delete(name);
  }

  /** The disk is wiped, its claim and its pod's name stay. */
  emptyVolume(name: string): void {
    const volume = this.volumes.get(name);
    if (volume === undefined) return;
    this.kill(name);
    Object.assign(volume, { wiped: true, memberId: 0n, index: 0 });
  }

  /** Destroys enough volumes to lose the quorum. The surviving logs may lag behind. */
  loseQuorum(): readonly string[] {
    const voters = [...this.voters()].sort(() => this.#random.below(3) - 1);
    const left = 1 + this.#random.below(Math.max(1, quorum(voters.length) - 1));
    for (const { id } of voters.slice(0, left)) {
      const volume = this.#volumeOf(id);
      if (volume !== undefined) volume.index -= this.#random.below(Math.min(3, volume.index));
    }
    const lost = voters.slice(left).map(({ name }) => name);
    for (const name of lost) this.loseVolume(name);
    this.leader = 0n;
    return lost;
  }

  /** Every process ends at once, and one of them comes back to a wiped disk, perhaps first. */
  blackOut(emptied: string): void {
    for (const name of [...this.instances.keys()]) this.kill(name);
    this.leader = 0n;
    this.emptyVolume(emptied);
  }

  /** The cluster is deleted with its volumes kept, and the same manifest is applied again. */
  makeAgain(): void {
    for (const name of [...this.workloads.keys()]) this.deleteWorkload(name);
    this.leader = 0n;
    this.objects.clear();
    for (const volume of this.volumes.values()) volume.isEarlier = true;
  }

  /** Every claim is deleted; Kubernetes waits for the pods to end. */
  deleteClaims(): void {
    for (const { id } of this.voters()) Object.assign(this.#volumeOf(id) ?? {}, { deleting: true });
  }

  /** Whether no volume is being deleted. */
  get hasLastingVolumes(): boolean {
    return [...this.volumes.values()].every(({ deleting }) => !deleting);
  }

  /** A person labels the claim. */
  setAside(name: string): void {
    const volume = this.volumes.get(name);
    if (volume !== undefined) Object.assign(volume, { retained: true, isOfLast: false });
  }

  deleteWorkload(name: string): void {
    this.workloads.delete(name);
    this.kill(name);
  }

  allVotersRun(): boolean {
    return (
      this.leader !== 0n &&
      this.members.every(({ isLearner, id }) => isLearner || this.#isCaughtUp(id)) &&
      this.members.every(({ isLearner }) => !isLearner)
    );
  }

  /** No member would found a cluster if its disk were empty. */
  get hasSettled(): boolean {
    return [...this.workloads.values()].every(
      ({ bootstrap }) => bootstrap.initialClusterState === 'existing',
    );
  }

  voters(): readonly Listed[] {
    return this.members.filter(({ isLearner }) => !isLearner);
  }

  #runWorkloads(): void {
    for (const [name, workload] of this.workloads) {
      const instance = this.instances.get(name);
      if (workload.deleting) {
        if (instance === undefined) this.workloads.delete(name);
        else if (instance.stopping === 0) instance.stopping = 2;
        continue;
      }
      if (instance === undefined) {
        this.#serial += 1;
        const isMemory = this.#isMemory();
        const uid = `pod-${this.#serial}`;
        this.instances.set(name, {
          uid,
          tls: workload.tls,
          recovery: workload.recovery,
          hash: workload.templateHash,
          revision: workload.revision,
          gated: isMemory,
          ticksToRun: 1 + this.#random.below(3),
          stopping: 0,
          stoppedByOperator: false,
          memberId: 0n,
          exited: false,
          restarts: 0,
          lastOutput: '',
          restore: workload.restore,
          restored: false,
        });
        if (isMemory) this.volumes.set(name, emptyVolume(uid));
      } else if (isOutdated(instance, workload) && instance.stopping === 0) {
        // The controller takes its time: the old pod looks healthy until then.
        if (this.#random.below(3) > 0) continue;
        instance.stopping = 1 + this.#random.below(2);
      }
    }
  }

  #runInstances(): void {
    for (const [name, instance] of this.instances) {
      if (!this.workloads.has(name) && instance.stopping === 0) instance.stopping = 1;
      if (instance.stopping > 0) {
        instance.stopping -= 1;
        if (instance.stopping === 0) this.#end(name);
        continue;
      }
      if (instance.gated || instance.memberId !== 0n) continue;
      if (instance.exited) {
        // Kubelet restarts the server, which refuses the empty disk every time.
        if (instance.lastOutput !== '') instance.restarts += 1;
        continue;
      }
      if (this.#hasDisk(name) && instance.ticksToRun > 0) instance.ticksToRun -= 1;
      if (instance.ticksToRun === 0) this.#start(name, instance);
    }
  }

  #end(name: string): void {
    this.instances.delete(name);
    if (this.#isMemory()) this.volumes.delete(name);
  }

  #hasDisk(name: string): boolean {
    const volume = this.volumes.get(name);
    return volume !== undefined && (this.#isMemory() || !volume.deleting);
  }

  #start(name: string, instance: Instance): void {
    const volume = this.volumes.get(name);
    const workload = this.workloads.get(name);
    if (volume === undefined || workload === undefined) return;
    const { restore } = instance;
    if (restore !== undefined && workload.bootstrap.initialClusterState === 'new') {
      // The init container keeps failing on a bad backup, unless the data is already there.
      if (restore.name !== 'good' && restore.name !== 'first' && volume.memberId === 0n) {
        instance.lastOutput = 'there is no such backup';
        return;
      }
      instance.lastOutput = '';
      if (volume.memberId === 0n) this.restores.push(restore.name ?? '');
      instance.restored = true;
    }
    if (volume.memberId === 0n) {
      const { peerUrl } = addressOf(this.#cluster, name);
      const { bootstrap } = workload;
      if (bootstrap.initialClusterState === 'new') this.#found(bootstrap);
      const listed = this.members.find((one) => plainUrl(one.peerUrl) === peerUrl);
      if (listed === undefined) {
        instance.exited = true;
        return;
      }
      if (listed.hasServed) {
        if (!volume.wiped) {
          this.#accuse(`starts ${name} empty under an identity that has served`);
        }
        if (this.leader === 0n && bootstrap.initialClusterState === 'new') {
          this.#accuse(`lets ${name} found again under an identity that has served`);
        }
        // The server exits and is restarted, whether its peers refuse it or do not answer.
        instance.exited = this.leader !== 0n;
        instance.lastOutput = `member ${listed.id} has already been bootstrapped`;
        return;
      }
      listed.hasServed = true;
      listed.name = name;
      volume.memberId = listed.id;
    }
    if (instance.recovery !== undefined && volume.recovery !== instance.recovery) {
      this.#goOnAlone(name, volume, instance.recovery);
    }
    if (!this.members.some(({ id }) => id === volume.memberId)) {
      instance.exited = true;
      return;
    }
    instance.memberId = volume.memberId;
  }

  #goOnAlone(name: string, volume: Volume, word: string): void {
    const running = this.members.filter(({ id }) => id !== volume.memberId && this.#runs(id));
    if (running.length > 0) this.#accuse(`has ${name} go on alone beside ${running[0]?.name}`);
    if (!this.#isQuorumGone()) this.#accuse(`has ${name} go on alone without need`);
    if (this.recoveries.has(word)) this.#accuse(`takes the word ${word} twice`);
    const further = [...this.volumes.values()].some(
      (one) => one.isOfLast && (one.term - volume.term || one.index - volume.index) > 0,
    );
    if (further) this.#accuse(`has ${name} go on, although another volume has more`);
    this.recoveries.set(word, volume.index);
    volume.recovery = word;
    for (const one of this.volumes.values()) one.isOfLast = one === volume;
    this.members = this.members.filter(({ id }) => id === volume.memberId);
    for (const member of this.members) member.isLearner = false;
    this.committed = volume.index;
  }

  /** Too few voters have their data. */
  #isQuorumGone(): boolean {
    const voters = this.voters();
    const intact = voters.filter(({ id }) => this.#volumeOf(id) !== undefined);
    return intact.length < quorum(voters.length);
  }

  #found(bootstrap: MemberBootstrap): void {
    const isOther = this.#token !== '' && bootstrap.initialClusterToken !== this.#token;
    this.#token = bootstrap.initialClusterToken;
    if (isOther) this.#replace();
    const isAlive = [...this.volumes.values()].some(({ memberId }) => memberId !== 0n);
    if (this.members.length > 0 && (this.isFormed || isAlive)) return;
    this.members = bootstrap.initialCluster.map(({ name, peerUrl }) => {
      this.#serial += 1;
      return { id: BigInt(this.#serial), name, peerUrl, isLearner: false, hasServed: false };
    });
  }

  /** Starts a different cluster, because a new token gives new ids. */
  #replace(): void {
    const isLeft = [...this.volumes.values()].some(
      ({ memberId, retained }) => memberId !== 0n && !retained,
    );
    if (this.isFormed && isLeft) this.#accuse('restores beside what is left of the former cluster');
    Object.assign(this, { members: [], leader: 0n, isFormed: false, committed: 0 });
    this.clusterId += 1n;
    this.#ourDown.clear();
  }

  /** Whether the user has asked for a restore that replaces this cluster. */
  #isGivenUp(): boolean {
    return this.#cluster.spec.restore?.replaces === this.clusterId.toString(16);
  }

  #elect(): void {
    const running = this.voters().filter(({ id }) => this.#runs(id));
    const hasQuorum = running.length >= quorum(this.voters().length) && running.length > 0;
    if (!hasQuorum) {
      this.leader = 0n;
      return;
    }
    this.isFormed = true;
    if (running.some(({ id }) => id === this.leader)) return;
    // Only a voter with every committed entry can win.
    const able = running.filter(({ id }) => this.#indexOf(id) >= this.committed);
    if (able.length === 0) {
      this.#accuse('committed entries are lost');
      return;
    }
    this.term += 1;
    this.leader = able[this.#random.below(able.length)]?.id ?? 0n;
  }

  /** Checks that all running members can reach each other. */
  #connect(): void {
    const running = this.members.flatMap(({ id, name, peerUrl }) => {
      const instance = [...this.instances.values()].find((one) => one.memberId === id);
      if (instance === undefined || instance.stopping > 0) return [];
      return [
        { name, isSecured: peerUrl.startsWith('https:'), stage: instance.tls?.peer ?? 'plain' },
      ];
    });
    for (const { name, isSecured, stage } of running) {
      const refused = isSecured ? 'plain' : 'tls';
      if (stage === refused) this.#accuse(`has ${name} known by a URL that it does not serve`);
      const stranded = running.find((one) => isSecured && one.stage === 'plain');
      if (stranded) this.#accuse(`leaves ${stranded.name} without a way to ${name}`);
    }
  }

  #replicate(): void {
    if (this.leader === 0n) return;
    this.committed += 1;
    for (const { id } of this.members) {
      if (!this.#runs(id)) continue;
      const volume = this.#volumeOf(id);
      if (volume === undefined) continue;
      volume.term = this.term;
      volume.isOfLast = true;
      const isNear = this.committed - volume.index < 20;
      volume.index = isNear
        ? this.committed
        : volume.index + Math.ceil((this.committed - volume.index) / 2);
    }
    // A quorum is running, and all running voters hold the committed entries.
    for (const { id } of this.voters()) {
      const volume = this.#volumeOf(id);
      if (volume !== undefined && this.#runs(id)) volume.index = this.committed;
    }
  }

  /** Deleted claims go when no pod holds them; pods whose restart the operator caused recover. */
  #collect(): void {
    for (const [name, volume] of this.volumes) {
      if (this.#random.below(3) === 0) volume.bytes = bytesOf(volume.sizeRequest);
      if (volume.deleting && !this.instances.has(name)) this.volumes.delete(name);
    }
    for (const name of this.#ourDown) {
      const listed = this.members.find((one) => one.name === name);
      if (listed === undefined || this.#isCaughtUp(listed.id)) this.#ourDown.delete(name);
    }
  }

  readonly #ourDown = new Set<string>();

  #ensureVolume({ memberName: name, replaces, sizeRequest }: VolumePlan): boolean {
    if (this.volumes.has(name)) return true;
    this.#serial += 1;
    this.volumes.set(name, { ...emptyVolume(`disk-${this.#serial}`, sizeRequest), replaces });
    return true;
  }

  #withVolume(name: string, id: string, change: (volume: Volume) => void): boolean {
    const volume = this.volumes.get(name);
    if (volume?.id === id) change(volume);
    return true;
  }

  #ensureMember(plan: Extract<Action, { kind: 'ensure-member' }>['member']): boolean {
    const { name, bootstrap } = plan;
    const present = this.workloads.get(name);
    if (present?.deleting === true) return false;
    const isBootstrappedAgain =
      bootstrap.initialClusterToken === this.#token && this.#wasServed(name);
    if (bootstrap.initialClusterState === 'new' && present === undefined && isBootstrappedAgain) {
      this.#accuse(`${name} is born again`);
    }
    const next = workloadOf(plan, present?.uid ?? `workload-${this.#serial + 1}`);
    if (present !== undefined && present.revision !== next.revision)
      this.#stopOne(name, 'restarts');
    this.#serial += 1;
    this.workloads.set(name, next);
    return true;
  }

  #wasServed(name: string): boolean {
    return this.isFormed && this.members.some((one) => one.name === name && one.hasServed);
  }

  #deleteMember(name: string, uid: string): boolean {
    const workload = this.workloads.get(name);
    if (workload?.uid !== uid) return true;
    // A restoring founder without data is not a voter yet.
    const isUnstarted = workload.restore !== undefined && this.volumes.get(name)?.memberId === 0n;
    const isMeant = this.#isGivenUp() || isUnstarted || this.#isQuorumGone();
    if (this.#isVoter(name) && !isMeant) {
      this.#accuse(`deletes the workload of voter ${name}`);
    }
    const isFirst = [...this.workloads.values()].every(({ deleting }) => !deleting);
    const isServing = isFirst && this.#isVoter(name) && this.leader !== 0n;
    if (isServing && this.#isGivenUp() && !this.trials.isPassed(this.#cluster)) {
      this.#accuse(`stops ${name} for a backup that was not tried`);
    }
    workload.deleting = true;
    return true;
  }

  #stopOne(name: string, verb: string): void {
    const listed = this.members.find((one) => one.name === name);
    // Restarts are harmless before the first leader is elected.
    if (!this.isFormed || listed === undefined || listed.isLearner) return;
    if (this.#isQuorumGone()) return;
    if (!this.#runs(listed.id)) return;
    const others = [...this.#ourDown].filter((one) => one !== name);
    if (others.length > 0) this.#accuse(`${verb} ${name} while ${others.join()} is down for it`);
    if (listed.id === this.leader && this.voters().length > 1)
      this.#accuse(`${verb} leader ${name}`);
    this.#ourDown.add(name);
  }

  #addLearner(name: string, peerUrl: string): boolean {
    if (this.leader === 0n) return false;
    if (this.members.some((one) => one.peerUrl === peerUrl)) return true;
    if (this.members.some(({ isLearner }) => isLearner)) return false;
    if (this.volumes.has(name)) this.#accuse(`adds ${name}, whose disk is not new`);
    this.#serial += 1;
    const id = BigInt(this.#serial);
    this.members.push({ id, name: '', peerUrl, isLearner: true, hasServed: false });
    return true;
  }

  #promote(id: bigint): boolean {
    const listed = this.members.find((one) => one.id === id);
    if (this.leader === 0n || listed === undefined) return false;
    if (!listed.isLearner) return true;
    if (this.#indexOf(id) < this.committed * 0.9) return false;
    const intact = this.voters().filter((one) => this.#runs(one.id)).length + 1;
    if (intact < quorum(this.voters().length + 1)) this.#accuse('promotes into a lost quorum');
    listed.isLearner = false;
    return true;
  }

  #remove(id: bigint): boolean {
    if (this.leader === 0n) return false;
    const listed = this.members.find((one) => one.id === id);
    if (listed === undefined) return true;
    const rest = this.voters().filter((one) => one !== listed);
    if (!listed.isLearner) {
      if (id === this.leader) this.#accuse(`removes the leader ${listed.name}`);
      const running = rest.filter((one) => this.#runs(one.id));
      if (running.length < quorum(rest.length)) return false; // etcd refuses: unhealthy cluster
    }
    this.members = this.members.filter((one) => one !== listed);
    this.#ourDown.delete(listed.name);
    for (const instance of this.instances.values()) {
      if (instance.memberId !== id) continue;
      instance.memberId = 0n;
      instance.exited = true;
    }
    return true;
  }

  #moveLeader(to: bigint): boolean {
    const target = this.voters().find(({ id }) => id === to);
    if (this.leader === 0n || target === undefined || !this.#runs(to)) return false;
    this.leader = to;
    this.term += 1;
    return true;
  }

  #view(name: string, isUnreachable: boolean): MemberView {
    const instance = this.instances.get(name);
    if (
      isUnreachable ||
      instance === undefined ||
      instance.memberId === 0n ||
      instance.stopping > 0
    ) {
      return { kind: 'unreachable', memberName: name, reason: 'connection refused' };
    }
    const listed = this.members.find(({ id }) => id === instance.memberId);
    const isLearner = listed?.isLearner === true;
    const members = listOf(this.members);
    const index = this.#indexOf(instance.memberId);
    return {
      kind: 'reported',
      memberName: name,
      report: {
        clusterId: this.clusterId,
        memberId: instance.memberId,
        leader: this.leader,
        term: this.term,
        raftIndex: index,
        raftAppliedIndex: index,
        revision: index,
        version: '3.7.0',
        isLearner,
        ...this.store.report(name, instance.memberId),
        memberList: isLearner ? undefined : { isConfirmed: this.leader !== 0n, members },
      },
    };
  }

  #earlierVolumes(): readonly (readonly [string, Volume])[] {
    return [...this.volumes].filter(([, { isEarlier }]) => isEarlier);
  }

  #observedVolumes(): Observed['volumes'] {
    const ours = [...this.volumes].filter(([, { isEarlier }]) => !isEarlier);
    return ours.map(([memberName, volume]) => {
      const { id, retained, deleting, origin, replaces, sizeRequest, bytes } = volume;
      return {
        memberName,
        name: `data-${memberName}`,
        id,
        state: deleting ? 'deleting' : 'bound',
        isRetained: retained,
        origin,
        replaces,
        isOwned: undefined,
        sizeRequest,
        bytes: this.#isMemory() ? undefined : bytes,
        refusedSize: undefined,
      };
    });
  }

  #observedInstance(memberName: string, one: Instance): ObservedInstance {
    const listed = this.members.find(({ id }) => id === one.memberId);
    return {
      memberName,
      uid: one.uid,
      name: `${memberName}-0`,
      templateHash: one.hash,
      revision: one.revision,
      container: containerOf(one),
      isReady: listed?.isLearner === false && this.leader !== 0n && one.stopping === 0,
      message: '',
      restartCount: one.restarts,
      lastOutput: one.lastOutput,
      lastEnd: '',
      ...(one.restored && { restored: { clusterID: this.clusterId.toString(16) } }),
      isFounder: false,
      isGated: one.gated,
      isBeingDeleted: one.stopping > 0,
      endsByMs: undefined,
      nodeName: 'node-a',
      isNodeGone: false,
    };
  }

  #isMemory(): boolean {
    return this.#cluster.spec.storageSpec.medium === 'Memory';
  }

  #isVoter(name: string): boolean {
    return this.isFormed && this.members.some((one) => one.name === name && !one.isLearner);
  }

  #runs(id: bigint): boolean {
    for (const { memberId, stopping } of this.instances.values()) {
      if (memberId === id && stopping === 0) return true;
    }
    return false;
  }

  #isCaughtUp(id: bigint): boolean {
    return this.#runs(id) && this.#indexOf(id) >= this.committed;
  }

  #volumeOf(id: bigint): Volume | undefined {
    return [...this.volumes.values()].find(({ memberId }) => memberId === id);
  }

  #indexOf(id: bigint): number {
    return this.#volumeOf(id)?.index ?? 0;
  }

  #accuse(what: string): void {
    this.violations.push(`the operator ${what}`);
  }
}
