/**
 * The world with a foreign installation: its StatefulSet's controller, its start script and hooks,
 * and Helm. Besides the dangers of cluster-model.ts it records these:
 * - a write before the confirmation,
 * - an old pod that is stopped as the leader, beside a dead voter, or without a comparison,
 * - an old member that is removed while its pod could restart with its data,
 * - a returning member that starts empty under an old identity, or after the version has risen,
 * - a retired pod that starts and empties its volume,
 * - fewer voters than the source had.
 */

import type {
  KubernetesObject,
  V1EndpointSlice,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { Random } from '../../../src/base/random.ts';
import type { Client } from '../../../src/operator/features/takeover/io/takeover-platform.ts';
import { isDeleted } from '../../../src/operator/features/takeover/progress.ts';
import type { DeleteOptions } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import {
  type OldInstallation,
  type OldOptions,
  objectsOf,
  oldInstallation,
  oldPassword,
} from '../../support/operator/old-installations.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { World } from './cluster-model.ts';
import { downAmong } from './facts.ts';
import type { Node } from './nodes.ts';
import { emptyVolume, type Listed, type Pod, quorum, type Volume } from './objects.ts';
import { OldApi } from './old-api.ts';

const claimKind = 'PersistentVolumeClaim';

type Wire = Record<'read' | 'write', (name: string, work: () => unknown) => Promise<unknown>>;
type Named = { readonly name: string };
type Kind = { readonly kind: string };

export class OldWorld extends World {
  readonly old = new OldApi();
  readonly options: OldOptions;
  readonly installation: OldInstallation;
  /** Whether every new member after the first gets a store that differs, also when it is rebuilt. */
  copiesDiffer = false;
  /** Throws to refuse one of the takeover's own writes. It gets the object, or the patch. */
  admit: (written: KubernetesObject) => void = () => {};
  /** How often a script has emptied an old volume. */
  wipes = 0;
  /** These two are by the name of the StatefulSet's pod. */
  readonly #disks = new Map<string, Volume>();
  readonly #processes = new Map<string, Pod>();
  readonly #hashed = new Set<bigint>();
  /** The pods that were retired. The operator may also delete one that it has scaled away. */
  readonly #retired = new Set<string | undefined>();
  /** The node of each old disk. */
  readonly #homes = new Map<string, string>();
  /** The pods whose member is gone for good with its disk or its node, until they run again. */
  readonly #failed = new Set<string>();
  #hasRisen = false;
  /** Whether the owner has struck in the one step of the way back that lifts the gate. */
  #wasOpen = false;

  constructor(options: OldOptions, random: Random) {
    super(clusterOf({}), random);
    this.options = options;
    this.token = 'old';
    for (let more = 2 + random.below(4); more > 0; more -= 1) this.nodes.add({});
    this.installation = oldInstallation(options);
    for (const object of objectsOf(this.installation)) this.#apiOf(object).create(object);
    this.old.create({ kind: 'EtcdCluster', metadata: { name: 'main', uid: 'uid-main' } });
    for (const [at, peerUrl] of this.installation.urls(2380).entries()) {
      const [id, name] = [BigInt(this.nextId()), `old-${at}`];
      this.members.push({ id, name, peerUrl, isLearner: false, hasServed: true });
      this.#disks.set(name, { ...emptyVolume(name), memberId: id });
      this.#homes.set(name, [...this.nodes.all.keys()][at % this.nodes.all.size] ?? '');
    }
    this.auth.setUser('root', { password: oldPassword, roles: ['root'] });
    this.auth.isEnabled = this.#hasScripts;
    while (!this.allVotersRun()) this.tick();
  }

  get statefulSet(): V1StatefulSet | undefined {
    return this.old.get('StatefulSet', 'old');
  }

  get aliases(): readonly (string | undefined)[] {
    return this.old
      .list<V1EndpointSlice>('EndpointSlice')
      .flatMap(({ endpoints = [] }) => endpoints.map(({ hostname }) => hostname));
  }

  override get processes(): ReadonlyMap<string, Pod> {
    return new Map([...this.pods, ...this.#processes]);
  }

  override runs(id: bigint): boolean {
    if (this.strains.has('isolated', id)) return false;
    return super.runs(id) || [...this.#processes.values()].some(({ memberId }) => memberId === id);
  }

  override isStopping(name: string): boolean {
    if (!this.#disks.has(name)) return super.isStopping(name);
    const pod = this.old.get('Pod', name);
    if (pod === undefined) return isDeleted(this.old.get('Pod', `${name}-return`));
    const replicas = this.statefulSet?.spec?.replicas ?? 0;
    return isDeleted(pod) || Number(name.replace('old-', '')) >= replicas;
  }

  override volumeOf(id: bigint): Volume | undefined {
    return super.volumeOf(id) ?? [...this.#disks.values()].find(({ memberId }) => memberId === id);
  }

  hashOf(name: string, id: bigint): number {
    this.#hashed.add(id);
    return Number((this.copiesDiffer && /^main-[1-9]/.test(name)) || id === this.store.corrupt);
  }

  /** An old pod stays with its volume. */
  nodeOf(name: string): Node | undefined {
    return this.nodes.all.get(this.#homes.get(name) ?? this.pods.get(name)?.nodeName ?? '');
  }

  override kill(name: string): void {
    if (this.#disks.has(name)) this.old.delete('Pod', name);
    else super.kill(name);
  }

  override emptyVolume(name: string): void {
    if (!this.#disks.has(name)) return super.emptyVolume(name);
    this.#disks.set(name, { ...emptyVolume(name), wiped: true });
    this.#processes.delete(name);
    this.#failed.add(name);
  }

  /** A new claim gets a disk on a node that runs. */
  override loseVolume(name: string): void {
    if (!this.#disks.has(name)) return super.loseVolume(name);
    this.emptyVolume(name);
    this.#disks.set(name, emptyVolume(name));
    this.old.delete(claimKind, `data-${name}`);
    for (const pod of [name, `${name}-return`]) this.old.delete('Pod', pod);
    this.#homes.set(name, [...this.nodes.all.values()].find(({ off }) => !off)?.name ?? '');
  }

  override setAside(name: string): void {
    if (!this.#disks.has(name)) return super.setAside(name);
    if (!this.old.get(claimKind, `data-${name}`)) return;
    // Behind a failed pod the controller makes no other, and the operator starts none either.
    if (this.#isHeldUp(name) && !this.old.get('Pod', name))
      Object.assign(this.#disks.get(name) ?? {}, { isDamaged: true, isOfLast: false });
    this.old.patch(claimKind, `data-${name}`, {
      metadata: { labels: { 'etcd-ts.dev/retained': 'true' } },
    });
  }

  override tick(ms?: number): void {
    this.#revise();
    this.old.nowMs = this.clock.wallMs() + (ms ?? 5_000);
    for (const name of this.#disks.keys())
      if ((this.nodeOf(name) ?? { off: { untilMs: Infinity } }).off?.untilMs === Infinity)
        this.emptyVolume(name);
    for (const [at, name] of [...this.#disks.keys()].entries()) this.#control(name, at);
    for (const pod of this.old.list<V1Pod>('Pod')) this.#runPod(pod);
    if (this.objects.has('Service/main') && !this.old.get('Service', 'main')) {
      this.old.create({
        kind: 'Service',
        metadata: { name: 'main' },
        spec: { clusterIP: '10.0.0.1' },
      });
    }
    super.tick(ms);
    // Kubelet also counts the restarts of a member that ends while there is no leader.
    for (const one of this.pods.values()) if (one.lastOutput && !one.exited) one.restarts += 1;
    for (const pod of this.old.list<V1Pod>('Pod')) this.#reportOn(pod);
    this.store.compact();
    const isHeld = [...this.workloads.values()].some(({ template }) =>
      template.etcdOptions.includes('--hold-cluster-version=true'),
    );
    this.#hasRisen ||=
      this.workloads.size > 0 &&
      !isHeld &&
      !this.members.some(({ peerUrl }) => peerUrl.includes('//old-'));
  }

  /** Helm runs the hook, and merges its manifests into the objects. Returns whether it got that far. */
  upgrade(): boolean {
    if (this.options.kind === 'hookJob') {
      this.old.delete('Job', 'old-pre-upgrade');
      if (this.old.get('Job', 'old-pre-upgrade')) return false;
      if (this.workloads.size > 0) this.accuse('lets the hook remove its members');
    }
    const managedFields = [{ manager: 'helm', fieldsV1: { 'f:spec': { 'f:replicas': {} } } }];
    for (const { kind = '', metadata, spec } of [
      this.installation.statefulSet,
      ...this.installation.services,
    ]) {
      this.old.patch(kind, metadata?.name ?? '', { metadata: { managedFields }, spec });
    }
    return true;
  }

  uninstall(): void {
    for (const one of objectsOf(this.installation))
      this.#apiOf(one).delete(one.kind ?? '', one.metadata?.name ?? '');
  }

  /** The operator's way to these objects. */
  client(wire: Wire): Client {
    const write = (what: string, work: () => unknown) =>
      wire.write(what, () => {
        if (!this.cluster.spec.bootstrap?.adopt?.confirm)
          this.accuse(`writes without a confirmation: ${what}`);
        return work();
      });
    const client = {
      get: (of: Kind, { name }: Named) => Promise.resolve(this.#apiOf(of).get(of.kind, name)),
      list: ({ kind }: Kind, _: string, selector: string) =>
        wire.read('list', () => ({
          items: kind === claimKind && selector ? [...this.volumes.values()] : this.old.list(kind),
        })),
      create: ({ kind }: Kind, object: KubernetesObject, _?: unknown, options?: object) =>
        options
          ? this.#dryRun(object)
          : write(`create ${kind}`, () => {
              this.admit(object);
              this.#apiOf(object).create(object);
            }),
      mergePatch: (
        { kind }: Kind,
        { name }: Named,
        patch: V1StatefulSet,
        _?: string,
        options?: object,
      ) =>
        options
          ? this.#dryRun({ ...patch, kind })
          : write(`patch ${kind}`, () => {
              this.old.requireVersion(kind, name, patch.metadata?.resourceVersion);
              this.admit({ ...patch, kind });
              const { replicas = Infinity } = patch.spec ?? {};
              if (replicas < (this.statefulSet?.spec?.replicas ?? 0))
                this.#judgeStop(`old-${replicas}`, true);
              if (kind === 'Secret') this.api.apply({ ...patch, kind, metadata: { name } });
              else this.old.patch(kind, name, patch);
            }),
      delete: ({ kind }: Kind, { name }: Named, { uid, resourceVersion }: DeleteOptions) =>
        write(`delete ${kind}`, () => {
          if (this.old.get(kind, name)?.metadata?.uid !== uid) return;
          this.old.requireVersion(kind, name, resourceVersion);
          if (kind === 'Pod')
            this.#judgeStop(name.replace('-return', ''), !name.endsWith('-return'));
          this.old.delete(kind, name);
        }),
    };
    return client as unknown as Client;
  }

  /** It bypasses the wire, so that it draws nothing. A Service gets an address that is not kept. */
  async #dryRun(object: KubernetesObject): Promise<object> {
    this.admit(object);
    return object.kind === 'Service' ? { ...object, spec: { clusterIP: '10.0.0.0' } } : object;
  }

  judgeRemoval({ name, id }: Listed): void {
    const pod = this.old.get<V1Pod>('Pod', name);
    // A person has abandoned it.
    if (this.old.get(claimKind, `data-${name}`)?.metadata?.labels?.['etcd-ts.dev/retained'])
      return void this.#failed.add(name);
    if (pod && !pod.spec?.schedulingGates && !this.#failed.has(name) && !this.nodeOf(name)?.off)
      this.accuse(`removes ${name} before its pod has stopped`);
    const isShort = this.voters().filter((one) => one.id !== id).length < this.options.replicas;
    // A damaged voter leaves before its successor joins, but only while no other is missing.
    const mayLeave = this.findings.has(id) && this.voters().length >= this.options.replicas;
    const isSound = this.runs(id) && id !== this.store.corrupt && !mayLeave;
    if (isShort && isSound && this.voters().some((one) => one.id === id))
      this.accuse(`leaves too few voters without ${name}`);
  }

  #judgeStop(name: string, isForGood: boolean): void {
    const member = this.#listed(name);
    const uid = this.old.get('Pod', name)?.metadata?.uid;
    // Stopping a pod that does not run, or that has no quorum left to serve, costs nothing.
    if (this.isQuorumGone() || this.#failed.has(name) || (isForGood && this.#retired.has(uid)))
      return;
    const others = this.voters().filter((one) => one !== member);
    const running = others.filter(({ id }) => this.runs(id));
    if (member?.id === this.leader) this.blame(`stops the leader ${name}`, 'leader');
    const demand = (count: number, what: string): void => {
      const lacking = count - running.length;
      if (lacking > 0) this.blame(what, ...downAmong(this, others, lacking));
    };
    demand(quorum(this.voters().length), `stops ${name} at the cost of the quorum`);
    if (!isForGood) return;
    const all = Math.max(others.length, this.options.replicas);
    demand(all, `retires ${name} while a voter is missing`);
    this.#retired.add(uid);
    if (this.voters().some(({ id }) => !this.#hashed.has(id)))
      this.accuse(`retires ${name} without comparing hashes`);
    if (this.copiesDiffer) this.accuse(`retires ${name} although the hashes differ`);
    if (member) this.#hashed.clear();
  }

  get #hasScripts(): boolean {
    return this.options.kind === 'preStop' || this.options.kind === 'hookJob';
  }

  #apiOf({ kind }: KubernetesObject) {
    return kind === 'Secret' ? this.api : this.old;
  }

  #listed(name: string): Listed | undefined {
    return this.members.find(({ peerUrl }) => peerUrl.includes(`//${name}.`));
  }

  /** Without replicas a rollout is complete at once. Pods below the partition get that revision. */
  #revise(): void {
    const { spec, status } = this.statefulSet ?? {};
    const updateRevision = JSON.stringify(spec?.template.spec?.schedulingGates ?? null);
    const currentRevision =
      spec?.replicas === 0 ? updateRevision : (status?.currentRevision ?? 'null');
    if (spec) this.old.patch('StatefulSet', 'old', { status: { currentRevision, updateRevision } });
  }

  #isHeldUp(name: string): boolean {
    const isOrdered = this.statefulSet?.spec?.podManagementPolicy === 'OrderedReady';
    return isOrdered && [...this.#failed].some((one) => one < name);
  }

  /** The StatefulSet's controller, which leaves one that is being deleted alone. */
  #control(name: string, ordinal: number): void {
    const { metadata, spec, status } = this.statefulSet ?? {};
    if (isDeleted(this.statefulSet)) return;
    if (spec === undefined) return this.old.delete('Pod', name);
    if (this.#isHeldUp(name)) return;
    if (ordinal >= (spec.replicas ?? 0)) return this.old.delete('Pod', name);
    if (!this.old.get(claimKind, `data-${name}`))
      this.old.create({ kind: claimKind, metadata: { name: `data-${name}` } });
    const isUpdated = ordinal >= (spec.updateStrategy?.rollingUpdate?.partition ?? 0);
    const schedulingGates = isUpdated
      ? spec.template.spec?.schedulingGates
      : (JSON.parse(status?.currentRevision ?? 'null') as object | null);
    const pod = this.old.get<V1Pod>('Pod', name);
    if (pod && isUpdated && !pod.spec?.schedulingGates !== !schedulingGates)
      this.old.delete('Pod', name);
    if (pod) return;
    const owner = {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      name: 'old',
      uid: metadata?.uid ?? '',
    };
    this.old.create({
      kind: 'Pod',
      metadata: { ...spec.template.metadata, name, ownerReferences: [owner] },
      spec: { hostname: name, schedulingGates },
    });
  }

  #runPod(pod: V1Pod): void {
    const { name: podName = '', uid = '' } = pod.metadata ?? {};
    const name = pod.spec?.hostname ?? '';
    const process = this.#processes.get(name);
    const isRunning = process?.uid === uid;
    const node = this.nodeOf(name);
    if (this.nodes.all.get(pod.spec?.nodeName ?? '')?.off) return void this.#processes.delete(name);
    if (isRunning && (isDeleted(pod) || this.#listed(name)?.id !== process.memberId)) {
      const hasHook = podName === name && this.installation.container.lifecycle !== undefined;
      // The hook sometimes fails.
      if (hasHook && this.hasQuorum && this.random.below(4) > 0)
        this.members = this.members.filter(({ id }) => id !== process.memberId);
      this.#processes.delete(name);
    }
    // Kubelet kills a pod at the end of its grace period, also within a leap of the clock.
    const isDue =
      new Date(pod.metadata?.deletionTimestamp ?? NaN).getTime() <= this.old.nowMs + 15_000;
    if (!isDue && this.random.below(2) === 0) return;
    if (isDeleted(pod)) return this.old.patch('Pod', podName, { metadata: { finalizers: [] } });
    const disk = this.#disks.get(name);
    if (process || pod.spec?.schedulingGates || !disk) return;
    if (!node || node.off || !this.old.get(claimKind, `data-${name}`)) return;
    this.old.patch('Pod', podName, { spec: { nodeName: node.name } });
    const member =
      podName === name ? this.#startScript(name, disk) : this.#joining(name, disk, pod);
    if (member === undefined) return;
    if (this.#hasRisen) this.accuse(`lets the version rise before ${name} returns`);
    if (disk.memberId !== member.id) Object.assign(disk, { memberId: member.id, index: 0 });
    Object.assign(member, { name, hasServed: true });
    this.#processes.set(name, { uid, memberId: member.id, stopping: 0 } as Pod);
    this.#failed.delete(name);
  }

  /** What kubelet, the scheduler and the node controller make of a pod. */
  #reportOn({ metadata: { name = '', uid } = {}, spec, status }: V1Pod): void {
    const { hostname = '', nodeName } = spec ?? {};
    const node = this.nodes.all.get(nodeName ?? '');
    const nowMs = this.clock.wallMs();
    if (nodeName && nowMs - (node ? (node.off?.sinceMs ?? nowMs) : 0) >= 350_000)
      this.old.delete('Pod', name);
    if (node?.off && !node.silentSinceMs) return;
    const runs = this.#processes.get(hostname)?.uid === uid;
    const crashes = nodeName && !node?.off && this.#failed.has(hostname);
    const reason = crashes
      ? 'CrashLoopBackOff'
      : this.nodeOf(hostname)?.off || !this.nodeOf(hostname)
        ? 'Unschedulable'
        : 'Pending';
    const {
      restartCount = 0,
      lastState = {
        terminated: { exitCode: 1, reason: 'Error', finishedAt: new Date(nowMs).toISOString() },
      },
    } = status?.containerStatuses?.[0] ?? {};
    const container = {
      name: this.installation.container.name,
      state: runs || node?.off ? { running: {} } : { waiting: { reason } },
      ...(crashes && { restartCount: restartCount + 1, lastState }),
    };
    const isReady = runs && this.hasQuorum && this.runs(this.#listed(hostname)?.id ?? 0n);
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
    this.old.patch('Pod', name, {
      status: { podIP: nodeName && hostname, conditions, containerStatuses: [container] },
    });
  }

  /** Bitnami's script empties the volume of a removed member, and adds it as a voter. */
  #startScript(name: string, disk: Volume): Listed | undefined {
    const listed = this.#listed(name);
    if (listed !== undefined) return listed.id === disk.memberId ? listed : undefined;
    const isWhole = this.hasQuorum && this.voters().every(({ id }) => this.runs(id));
    if (!this.#hasScripts || this.options.replicas === 1 || !isWhole) return undefined;
    const peerUrl = this.installation.urls(2380).find((url) => url.includes(`//${name}.`)) ?? '';
    this.wipes += 1;
    const { metadata, spec } = this.statefulSet ?? {};
    const kept = Number(metadata?.annotations?.['etcd-ts.dev/replicas']);
    this.#wasOpen ||= kept === 0 && !spec?.template.spec?.schedulingGates;
    if (Number(name.slice(4)) >= kept && !this.#wasOpen)
      this.accuse(`lets the retired ${name} empty its volume`);
    this.members.push({
      id: BigInt(this.nextId()),
      name,
      peerUrl,
      isLearner: false,
      hasServed: true,
    });
    return this.#listed(name);
  }

  /** etcd joins only with the exact list, and its peers must find it by its name. */
  #joining(name: string, disk: Volume, { spec }: V1Pod): Listed | undefined {
    const listed = this.#listed(name);
    if (this.aliases.includes(name)) return undefined;
    if (listed === undefined || listed.id === disk.memberId) return listed;
    // No object shows a wiped disk. etcd panics at the commit index of the first heartbeat.
    if (listed.hasServed && disk.wiped) return undefined;
    if (listed.hasServed) this.accuse(`starts ${name} empty under an identity that has served`);
    const { args = [], env = [] } = spec?.containers[0] ?? {};
    const list =
      args.findLast((one) => one.startsWith('--initial-cluster=')) ??
      env.find((one) => one.name === 'ETCD_INITIAL_CLUSTER')?.value;
    const urls = list
      ?.match(/http[^,]*/g)
      ?.sort()
      .join();
    return urls ===
      this.members
        .map(({ peerUrl }) => peerUrl)
        .sort()
        .join()
      ? listed
      : undefined;
  }
}
