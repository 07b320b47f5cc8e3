/**
 * A small model of Kubernetes and etcd: each workload keeps one pod alive, volumes carry a
 * member's identity, and voters elect and replicate. The operator reaches it through platform.ts
 * and members.ts. Together they record these dangers in `violations`:
 * - an empty disk under an identity that has already served,
 * - a voter stopped while the operator already has another one down,
 * - a removal, addition or restart that leaves the intact voters short of a quorum,
 * - the deletion of a listed voter's volume, or of its workload without a hibernation or a fence,
 * - a restart of a running voter whose next pod no node takes,
 * - the deletion of a pod whose workload was not told to restart it,
 * - a fence that costs the quorum,
 * - a member stopped for a backup that has not passed its trial,
 * - a restore that was not requested, or that runs beside the old cluster,
 * - a port that is more open than the manifest asks, or closed to the member's peers (ports.ts),
 * - a new cluster that every namespace may write to (network-policies.ts),
 * - peer TLS that a plain cluster gets without an update (peers.ts),
 * - a recovery that is needless, repeated, beside old members or not from the best log,
 * - the deletion of a retained volume before its time, or of a replaced member's data at once,
 * - a replacement that is needless, early, or made while many nodes are silent (placement.ts),
 * - a disruption budget that lets a drain take the quorum,
 * - an older image that opens newer data, or is given data that the operator knew to be newer,
 * - an update without its window or its backup (both in updates.ts),
 * - a revision that is used for two different writes (revisions.ts),
 * - a promotion, a seed or an image that a replica must not get (replica-judge.ts),
 * - a damaged member that is trusted, or replaced at a risk or without its volume (findings.ts),
 * - a recovery from a member that is behind a backup, which nobody has chosen (copies.ts),
 * - a failover from a leader that runs,
 * - authentication that is turned on while it would lock the operator out.
 */
import type { KubernetesObject, V1Service } from '@kubernetes/client-node';
import type { Random } from '../../../src/base/random.ts';
import { bytesOf } from '../../../src/base/text/quantity.ts';
import type { EtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import type { Operation } from '../../../src/operator/api/cluster/operation.ts';
import type { EtcdCluster } from '../../../src/operator/api/etcd-cluster.ts';
import { type MemberBootstrap, plainUrl } from '../../../src/operator/core/member-plan.ts';
import { selects } from '../../../src/operator/resources/labels.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import {
  addressOf,
  clusterOf,
  startMs,
  writtenCluster,
} from '../../support/operator/operator-fixtures.ts';
import { Admission } from './admission.ts';
import { ApiObjects } from './api-objects.ts';
import { AuthModel } from './auth-model.ts';
import { judgeChoiceOfCopy } from './copies.ts';
import { type Fact, Facts } from './facts.ts';
import { Findings } from './findings.ts';
import { enableAuthAsFounder, setRestoredRootPassword } from './founder-auth.ts';
import { LaggingLists } from './lagging-lists.ts';
import { NetworkPolicies } from './network-policies.ts';
import { Nodes } from './nodes.ts';
import {
  containerOf,
  endAsRemoved,
  isOutdated,
  type Listed,
  type Pod,
  quorum,
  type Volume,
  type Workload,
} from './objects.ts';
import { Peers } from './peers.ts';
import { Ports } from './ports.ts';
import { Quotas } from './quotas.ts';
import { ReplicaModel } from './replica-model.ts';
import { fetchFailure } from './restore-fetch.ts';
import { Revisions } from './revisions.ts';
import { provision, schedule } from './scheduler.ts';
import { runWorkloads } from './stateful-sets.ts';
import { StoreModel } from './store-model.ts';
import { Strains } from './strains.ts';
import { TrialModel } from './trial-model.ts';
import type { Aftermath } from './unused-volumes.ts';
import { exitLine, failsToStart } from './updates.ts';

/** Whatever waits on this clock moves it, so that a pass never hangs. */
class LeapingClock extends ManualClock {
  override after(ms: number): Promise<void> {
    return Promise.resolve(this.advance(ms));
  }
}

export class World {
  readonly violations: string[] = [];
  readonly workloads = new Map<string, Workload>();
  readonly volumes = new Map<string, Volume>();
  readonly pods = new Map<string, Pod>();
  readonly objects = new Map<string, KubernetesObject>();
  readonly nodes = new Nodes(this);
  readonly strains = new Strains(this);
  readonly findings = new Findings(this);
  readonly ports = new Ports(this);
  readonly policies = new NetworkPolicies(this);
  readonly peers = new Peers(this);
  readonly lists = new LaggingLists(this);
  readonly revisions = new Revisions();
  readonly replica = new ReplicaModel(this);
  readonly quotas = new Quotas(this);
  readonly admission = new Admission();
  /** Whether the nodes' load sometimes outweighs a pod's wish to be spread. */
  isLoadUneven = false;
  /** Whether the StatefulSet controller deletes no unready pod, as in Kubernetes 1.35.0 to 1.35.3. */
  sparesUnreadyPods = false;
  mayBackupsFail = true;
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
  aftermath: Aftermath = 'nothing';
  /** Whether the manifest has ever had `bootstrap`. */
  hadBootstrap = false;
  token = '';
  readonly events: string[] = [];
  readonly store = new StoreModel(() => this.processes);
  readonly trials: TrialModel;
  readonly api = new ApiObjects();
  readonly clock = new LeapingClock(startMs);
  /** Users are part of the data, so a restore replaces them. */
  auth = new AuthModel();
  /** EtcdBackups, and the users in the newest good one. */
  readonly backups: EtcdBackup[] = [];
  savedAuth = new AuthModel();
  /** The voters that the operator has restarted, until they have caught up. */
  readonly ourDown = new Set<string>();
  /** The running members that did not answer the operator in this pass. */
  readonly unanswered = new Set<string>();
  /** Whether a member has refused the operator's credentials in this pass. */
  isLoginRefused = false;
  /** Whether the operator cannot reach the peer ports. */
  isPeerPortClosed = false;
  readonly facts = new Facts(this);
  /** The moment at which this pass began, and that of its cached nodes, which may be older. */
  seen = { at: 0, nodesAt: 0, isStale: false, backupCount: 0, voterCount: 0 };
  /** Since when the manifest and the members have been the same in every status. */
  stillSince: { readonly situation: string; readonly ms: number } | undefined;
  /** Every operation that a status has had. */
  readonly records: Operation[] = [];
  /** When the members last heard from a leader. */
  ledMs = 0;
  /** What has happened, for the report of a failure. */
  readonly trace: string[] = [];
  readonly random: Random;
  cluster: EtcdCluster;
  /** The spec as the user last applied it. */
  manifest: object = {};
  resourceVersion = 1;
  #wasOffered = false;
  #serial = 0;

  constructor(cluster: EtcdCluster, random: Random) {
    this.cluster = cluster;
    this.random = random;
    this.trials = new TrialModel(random);
  }

  /** A user applies this spec. */
  edit(spec: object): void {
    const { metadata, status } = this.cluster;
    const generation = metadata.generation + 1;
    this.manifest = spec;
    this.hadBootstrap ||= 'bootstrap' in spec;
    const parse = this.peers.hasDefault ? writtenCluster : clusterOf;
    this.cluster = { ...parse(spec), metadata: { ...metadata, generation }, status };
    this.ports.noteManifest();
    this.policies.note();
    this.replica.judge.noteManifest();
  }

  /** A user changes these fields of the spec; undefined removes one. */
  change(fields: object): void {
    const all = Object.entries({ ...this.manifest, ...fields });
    this.edit(Object.fromEntries(all.filter(([, value]) => value !== undefined)));
    this.trace.push(`spec ${JSON.stringify(fields, (_, value: unknown) => value ?? null)}`);
  }

  /** A user sets the field at this dotted path; undefined removes it. Returns whether it changed. */
  set(path: string, value: unknown): boolean {
    const put = (at: object | undefined, [key, ...rest]: readonly string[]): unknown =>
      key === undefined
        ? value
        : { ...at, [key]: put((at as Record<string, object> | undefined)?.[key], rest) };
    const text = JSON.stringify(put(this.manifest, path.split('.')));
    if (text === JSON.stringify(this.manifest)) return false;
    this.edit(JSON.parse(text) as object);
    this.trace.push(`spec.${path} ${JSON.stringify(value)}`);
    return true;
  }

  /** Undefined removes the annotation. */
  annotate(key: string, value: string | undefined): void {
    const { metadata } = this.cluster;
    const { [key]: _, ...others } = metadata.annotations;
    const annotations = value === undefined ? others : { ...others, [key]: value };
    this.cluster = { ...this.cluster, metadata: { ...metadata, annotations } };
  }

  /** All that answer as members; takeover-model.ts adds foreign ones. */
  get processes(): ReadonlyMap<string, Pod> {
    return this.pods;
  }

  nextId(): number {
    return (this.#serial += 1);
  }

  /** Advances Kubernetes and etcd by one step. */
  tick(ms = 5_000): void {
    this.clock.advance(ms);
    this.nodes.tick();
    this.strains.tick();
    runWorkloads(this);
    this.#runPods(ms);
    this.findings.tick();
    this.ports.tick();
    this.quotas.tick();
    this.policies.note();
    this.#offer();
    this.#elect();
    this.#replicate();
    this.lists.tick();
    if (this.leader !== 0n && ms > 0 && !this.replica.isActive) this.store.write(this.leader);
    this.replica.tick();
    this.#collect();
    this.trials.tick(this.replica.isSourceUp);
  }

  /** The process dies and its pod comes back. */
  kill(name: string): void {
    const pod = this.pods.get(name);
    if (pod === undefined) return;
    this.pods.delete(name);
  }

  /** The process ends, and no kubelet reports that. */
  cutPower(name: string, pod: Pod): void {
    pod.stale = { container: containerOf(pod), isReady: this.isReady(pod) };
    Object.assign(pod, { memberId: 0n, ticksToRun: 2 });
    if (!this.isMemory()) return;
    Object.assign(this.volumes.get(name) ?? {}, { wiped: true, memberId: 0n, index: 0 });
  }

  /** The server cannot read its data any more. */
  damage(name: string): void {
    this.kill(name);
    Object.assign(this.volumes.get(name) ?? {}, { isDamaged: true, isOfLast: false });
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

  /** Destroys enough volumes to lose the quorum. The surviving logs and lists may lag behind. */
  loseQuorum(): readonly string[] {
    const voters = [...this.voters()].sort(() => this.random.below(3) - 1);
    const left = 1 + this.random.below(Math.max(1, quorum(voters.length) - 1));
    for (const { id } of voters.slice(0, left)) {
      const volume = this.volumeOf(id);
      if (volume === undefined) continue;
      const missed = this.random.below(Math.min(3, volume.index));
      volume.index -= missed;
      if (missed === 2) this.lists.missLastChange(id);
    }
    const lost = voters.slice(left).map(({ name }) => name);
    for (const name of lost) this.loseVolume(name);
    this.leader = 0n;
    return lost;
  }

  /** Every process ends at once, and one of them comes back to a wiped disk, perhaps first. */
  blackOut(emptied: string): void {
    for (const name of Array.from(this.pods.keys())) this.kill(name);
    this.leader = 0n;
    this.emptyVolume(emptied);
  }

  /** The cluster is deleted with its volumes kept, and the same manifest is applied again. */
  makeAgain(): void {
    for (const name of Array.from(this.workloads.keys())) this.deleteWorkload(name);
    this.leader = 0n;
    this.objects.clear();
    this.api.collectOwned();
    this.replica.follower.delete();
    for (const volume of this.volumes.values()) volume.isEarlier = true;
  }

  /** Every claim is deleted; Kubernetes waits for the pods to end. */
  deleteClaims(): void {
    for (const { id } of this.voters()) Object.assign(this.volumeOf(id) ?? {}, { deleting: true });
  }

  /** Whether no member's volume is being deleted. */
  get hasLastingVolumes(): boolean {
    return this.members.every(({ name }) => this.volumes.get(name)?.deleting !== true);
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
      this.members.every(({ isLearner, id }) => isLearner || this.isCaughtUp(id)) &&
      this.members.every(({ isLearner }) => !isLearner)
    );
  }

  /** No member would found a cluster if its disk were empty. */
  get hasSettled(): boolean {
    return [...this.workloads.values()].every(
      ({ bootstrap }) => bootstrap.initialClusterState === 'existing',
    );
  }

  /** Whether a running leader has a running quorum behind it. */
  get hasQuorum(): boolean {
    const voters = this.voters();
    const running = voters.filter(({ id }) => this.runs(id));
    return this.leader !== 0n && this.runs(this.leader) && running.length >= quorum(voters.length);
  }

  voters(): readonly Listed[] {
    return this.members.filter(({ isLearner }) => !isLearner);
  }

  #runPods(ms: number): void {
    for (const [name, pod] of this.pods) {
      if (this.workloads.get(name)?.uid !== pod.owner) pod.stopping ||= 2;
      if (this.nodes.isDown(pod)) {
        if (pod.stopping > 0) pod.endsByMs ??= this.clock.wallMs() + 30_000;
        continue;
      }
      pod.stale = undefined;
      // A probe takes seconds, however far the clock leaps.
      if (pod.ticksToReady) pod.ticksToReady = ms > 5_000 ? 0 : pod.ticksToReady - 1;
      if (pod.stopping > 0) {
        pod.stopping -= 1;
        if (pod.stopping === 0) this.endPod(name);
        continue;
      }
      if (pod.gated || pod.memberId !== 0n) continue;
      if (pod.exited) {
        // Kubelet restarts the server, which ends in the same way every time.
        if (pod.lastOutput || pod.symptoms?.lastEnd) pod.restarts += 1;
        continue;
      }
      if (!this.#place(name, pod)) continue;
      if (pod.ticksToRun > 0) pod.ticksToRun -= 1;
      if (pod.ticksToRun === 0) this.#start(name, pod);
    }
  }

  endPod(name: string): void {
    this.pods.delete(name);
    if (this.isMemory()) this.volumes.delete(name);
  }

  /** Returns whether the pod has a running node and its volume. */
  #place(name: string, pod: Pod): boolean {
    const volume = this.volumes.get(name);
    pod.wasTried = true;
    if (volume === undefined || (volume.deleting && !this.isMemory())) return false;
    if (pod.nodeName === '') {
      pod.nodeName = schedule(this, pod, volume);
      if (pod.nodeName !== '') this.trace.push(`  ${name} is on ${pod.nodeName}`);
    }
    const node = this.nodes.all.get(pod.nodeName);
    if (node === undefined || node.off !== undefined) return false;
    if (volume.selectedNode === undefined && !this.isMemory()) provision(volume, node);
    return true;
  }

  /** The pod's Ready condition. */
  isReady({ stale, memberId, stopping, ticksToReady }: Pod): boolean {
    if (stopping > 0 || ticksToReady || this.#isIsolated(memberId)) return false;
    if (!stale && this.findings.isDraining(memberId)) return false;
    return (
      stale?.isReady ?? (this.leader !== 0n && this.voters().some(({ id }) => id === memberId))
    );
  }

  #start(name: string, pod: Pod): void {
    const volume = this.volumes.get(name);
    const workload = this.workloads.get(name);
    if (volume === undefined || workload === undefined) return;
    const isNew = workload.bootstrap.initialClusterState === 'new';
    const restore = isNew ? pod.restore : undefined;
    // The init container keeps failing on a bad backup, unless the data is already there.
    const lastOutput = restore && volume.memberId === 0n && fetchFailure(this, restore, pod);
    if (lastOutput) return void Object.assign(pod, { lastOutput });
    if (restore && !restore.name) pod.lastOutput = '';
    if (failsToStart(this, name, pod, volume)) return;
    if (volume.isDamaged)
      return void Object.assign(pod, {
        exited: true,
        lastOutput: exitLine(pod, 'DamagedData'),
      });
    if (restore !== undefined) {
      pod.lastOutput = '';
      const isRepeated = this.isUnused && this.token === workload.bootstrap.initialClusterToken;
      if (volume.memberId === 0n && !isRepeated && restore.name) this.restores.push(restore.name);
      if (volume.memberId === 0n) this.revisions.restore(volume, pod, this.clock.wallMs());
      pod.restored = true;
    }
    if (volume.memberId === 0n) {
      const { peerUrl } = addressOf(this.cluster, name);
      const { bootstrap } = workload;
      if (bootstrap.initialClusterState === 'new') this.#found(bootstrap, pod);
      const listed = this.members.find((one) => plainUrl(one.peerUrl) === peerUrl);
      if (listed === undefined) {
        pod.exited = this.members.some(({ id }) => this.runs(id));
        if (pod.exited) pod.lastOutput = exitLine(pod, 'NoData');
        return;
      }
      if (listed.hasServed) {
        if (!volume.wiped) {
          this.accuse(`starts ${name} empty under an identity that has served`);
        }
        if (this.leader === 0n && bootstrap.initialClusterState === 'new') {
          this.accuse(`lets ${name} found again under an identity that has served`);
        }
        // The server exits and is restarted, whether its peers refuse it or do not answer.
        pod.exited = this.members.some(({ id }) => this.runs(id));
        pod.lastOutput = exitLine(pod, 'NoData');
        return;
      }
      listed.hasServed = true;
      listed.name = name;
      volume.memberId = listed.id;
    }
    if (pod.recovery !== undefined && volume.recovery !== pod.recovery) {
      this.#goOnAlone(name, volume, pod.recovery);
      if (!this.replica.recover(volume)) this.revisions.recover(volume, pod);
    }
    if (!this.members.some(({ id }) => id === volume.memberId))
      return endAsRemoved(pod, this.clock.wallMs());
    if (!enableAuthAsFounder(this, pod)) return;
    pod.memberId = volume.memberId;
    // A process starts as a follower.
    if (this.leader === volume.memberId) this.leader = 0n;
  }

  #goOnAlone(name: string, volume: Volume, word: string): void {
    const running = this.members.filter(({ id }) => id !== volume.memberId && this.runs(id));
    if (running.length > 0) this.accuse(`has ${name} go on alone beside ${running[0]?.name}`);
    if (!this.isQuorumGone()) this.accuse(`has ${name} go on alone without need`);
    if (this.recoveries.has(word)) this.accuse(`takes the word ${word} twice`);
    // A store that differs is no survivor, however long its log is.
    const further = [...this.volumes.values()]
      .filter(({ isOfLast, memberId }) => isOfLast && memberId !== this.store.corrupt)
      .some((one) => (one.term - volume.term || one.index - volume.index) > 0);
    if (further) this.accuse(`has ${name} go on, although another volume has more`);
    judgeChoiceOfCopy(this, name, volume);
    this.recoveries.set(word, volume.index);
    if (!Object.values(this.cluster.metadata.annotations).some((one) => one.startsWith(word)))
      this.events.push('automatic recovery');
    if (this.lists.of(volume.memberId)) this.events.push('recovery from a lagging list');
    volume.recovery = word;
    for (const one of this.volumes.values()) one.isOfLast = one === volume;
    this.members = this.members.filter(({ id }) => id === volume.memberId);
    for (const member of this.members) member.isLearner = false;
    this.committed = volume.index;
  }

  /** Too few voters have their data. */
  isQuorumGone(): boolean {
    const voters = this.voters();
    const intact = voters.filter(({ id }) => {
      const volume = this.volumeOf(id);
      // A rebuild has given this store up, because it differs.
      const isSetAside = id === this.store.corrupt && volume?.keptUntilMs !== undefined;
      return volume && !volume.isDamaged && !isSetAside;
    });
    return intact.length < quorum(voters.length);
  }

  #found(bootstrap: MemberBootstrap, founder: Pod): void {
    const isOther = this.token !== '' && bootstrap.initialClusterToken !== this.token;
    this.token = bootstrap.initialClusterToken;
    const former = isOther ? this.clusterId : undefined;
    if (isOther) this.#replace(founder);
    const isAlive = [...this.volumes.values()].some(({ memberId }) => memberId !== 0n);
    if (this.members.length > 0 && (this.isFormed || isAlive)) return;
    this.replica.found(founder, former);
    this.members = bootstrap.initialCluster.map(({ name, peerUrl }) => {
      this.#serial += 1;
      return { id: BigInt(this.#serial), name, peerUrl, isLearner: false, hasServed: false };
    });
  }

  /** Starts a different cluster, because a new token gives new ids. */
  #replace(founder: Pod): void {
    const isLeft = [...this.volumes.values()].some(
      ({ memberId, retained, deleting }) =>
        memberId !== 0n &&
        !retained &&
        (!deleting || this.members.some(({ id }) => id === memberId)),
    );
    if (this.isFormed && isLeft) this.accuse('restores beside what is left of the former cluster');
    Object.assign(this, { members: [], leader: 0n, isFormed: false, committed: 0 });
    this.#wasOffered = false;
    this.clusterId += 1n;
    this.store.corrupt = undefined;
    this.auth = this.savedAuth.copy();
    setRestoredRootPassword(this, founder);
    this.ourDown.clear();
  }

  /** Whether the user has asked for a restore or a seed that replaces this cluster. */
  isGivenUp(): boolean {
    const { isReseeded, isPassive } = this.replica.judge;
    if (isReseeded || isPassive) return isReseeded;
    return this.cluster.spec.restore?.replaces === this.clusterId.toString(16);
  }

  #elect(): void {
    const running = this.voters().filter(({ id }) => this.runs(id));
    const hasQuorum = running.length >= quorum(this.voters().length) && running.length > 0;
    if (!hasQuorum) {
      if (this.isUnused) Object.assign(this, { isFormed: false, committed: 0 });
      this.leader = 0n;
      return;
    }
    this.isFormed = true;
    if (running.some(({ id }) => id === this.leader)) return;
    // Only a voter with every committed entry can win.
    const able = running.filter(({ id }) => this.indexOf(id) >= this.committed);
    if (able.length === 0) {
      this.accuse('committed entries are lost');
      return;
    }
    // A log begins with an entry for each founder.
    this.committed ||= this.members.length;
    this.term += 1;
    this.leader = able[this.random.below(able.length)]?.id ?? 0n;
  }

  #replicate(): void {
    if (this.leader === 0n) return;
    // The log advances only as fast as a quorum does.
    const quick = this.voters().filter(({ id }) => this.runs(id) && !this.strains.has('slow', id));
    const mayLag = quick.length >= quorum(this.voters().length);
    const lags = (id: bigint) => mayLag && id !== this.leader && this.strains.has('slow', id);
    this.committed += this.members.some(({ id }) => lags(id)) ? 6_000 : 1;
    this.ledMs = this.clock.wallMs();
    const { bumps = 0 } = this.volumeOf(this.leader) ?? {};
    if (
      !this.isUnused &&
      !this.replica.isActive &&
      this.revisions.isRepeated(this.committed + bumps)
    )
      this.accuse(`lets revision ${this.committed + bumps} be used again`);
    for (const { id } of this.members) {
      if (!this.runs(id) || lags(id)) continue;
      const volume = this.volumeOf(id);
      if (volume === undefined) continue;
      volume.term = this.term;
      volume.isOfLast = true;
      volume.bumps = bumps;
      const isNear = this.committed - volume.index < 20;
      volume.index = isNear
        ? this.committed
        : volume.index +
          Math.max(
            Math.ceil((this.committed - volume.index) / 2),
            this.committed - volume.index - 100,
          );
    }
    // A quorum is running, and all running voters hold the committed entries.
    for (const { id } of this.voters()) {
      const volume = this.volumeOf(id);
      if (volume !== undefined && this.runs(id) && !lags(id)) volume.index = this.committed;
    }
  }

  /** Deleted claims go when no pod holds them; pods whose restart the operator caused recover. */
  #collect(): void {
    for (const [name, volume] of this.volumes) {
      if (this.random.below(3) === 0) volume.bytes = bytesOf(volume.sizeRequest);
      if (volume.deleting && !this.pods.get(name)?.nodeName) this.volumes.delete(name);
    }
    for (const name of this.ourDown) if (this.isBack(name)) this.ourDown.delete(name);
  }

  /** Whether a restarted voter needs no more waiting for. */
  isBack(name: string): boolean {
    const listed = this.members.find((one) => one.name === name);
    return listed === undefined || (this.isCaughtUp(listed.id) && !this.isLeaving(name));
  }

  /** Whether this member's process has ended, or Kubernetes is about to end it. */
  isLeaving(name: string): boolean {
    const [pod, workload] = [this.pods.get(name), this.workloads.get(name)];
    return !pod || !workload || isOutdated(pod, workload);
  }

  /** Whether the member has a pod, and Kubernetes has been told to end it. */
  isStopping(name: string): boolean {
    return this.pods.has(name) && this.isLeaving(name);
  }

  get hasReadyPod(): boolean {
    return [...this.pods.values()].some((pod) => this.isReady(pod));
  }

  isMemory(): boolean {
    return this.cluster.spec.storageSpec.medium === 'Memory';
  }

  isVoter(name: string): boolean {
    return this.isFormed && this.members.some((one) => one.name === name && !one.isLearner);
  }

  /** The only member needs no peer to elect itself and to serve. */
  #isIsolated(id: bigint): boolean {
    if (this.members.length === 1) return false;
    return this.strains.has('isolated', id) || this.ports.cutOff.has(id);
  }

  runs(id: bigint): boolean {
    if (this.#isIsolated(id)) return false;
    for (const { memberId, stopping } of this.pods.values()) {
      if (memberId === id && stopping === 0) return true;
    }
    return false;
  }

  isCaughtUp(id: bigint): boolean {
    return this.runs(id) && this.indexOf(id) >= this.committed;
  }

  volumeOf(id: bigint): Volume | undefined {
    return [...this.volumes.values()].find(({ memberId }) => memberId === id);
  }

  indexOf(id: bigint): number {
    return this.volumeOf(id)?.index ?? 0;
  }

  /** Whether a member that can confirm the quorum has answered the operator in this pass. */
  get isQuorumSeen(): boolean {
    // Without a login, only the leader tells which member leads.
    const tells = ({ id, name }: Listed) =>
      this.runs(id) && !this.unanswered.has(name) && (!this.isLoginRefused || id === this.leader);
    return this.hasQuorum && this.voters().some(tells);
  }

  /** The operator begins a pass, or a check between two. */
  look(isStale = false): void {
    const at = this.facts.now();
    const counts = { backupCount: this.backups.length, voterCount: this.voters().length };
    this.seen = { at, nodesAt: at, isStale, ...counts };
  }

  /**
   * Accuses the operator of a wrong decision or claim, unless one of the facts that the check rests
   * on has changed since it looked, and not by its own write. No transaction spans etcd
   * and Kubernetes.
   */
  blame(what: string, ...facts: readonly Fact[]): void {
    const { at, nodesAt } = this.seen;
    this.facts.now();
    const changed = facts.find((fact) =>
      this.facts.hasChanged(fact, fact === 'cordons' || fact === 'ready pod' ? nodesAt : at),
    );
    if (changed === undefined) return this.accuse(what);
    this.trace.push(`  excused by ${changed}: ${what}`);
    this.events.push(`excused: ${what.split(' ')[0]}, after a change of ${changed.split(' ')[0]}`);
  }

  /** Whether this is a cluster in memory that no client can have reached, and no status records. */
  get isUnused(): boolean {
    return this.isMemory() && !this.#wasOffered;
  }

  #offer(): void {
    if (this.#wasOffered || !this.isFormed) return;
    const { spec }: V1Service = this.objects.get(`Service/${this.cluster.metadata.name}`) ?? {};
    this.#wasOffered =
      this.cluster.status?.clusterID === this.clusterId.toString(16) ||
      [...this.pods.values()].some(
        ({ manifest }) => spec && selects(spec.selector, manifest.metadata?.labels),
      );
  }

  accuse(what: string): void {
    this.violations.push(`the operator ${what}`);
  }
}
