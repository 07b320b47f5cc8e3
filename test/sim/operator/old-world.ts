/**
 * The world with a foreign installation: its StatefulSet's controller, its start script and hooks,
 * and Helm. Besides the dangers of world.ts it records these:
 * - a write before the confirmation,
 * - an old pod that is stopped as the leader, beside a dead voter, or without a comparison,
 * - an old member that is removed while its pod could restart,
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
import { isDeleted } from '../../../src/operator/features/takeover/progress.ts';
import type { Platform } from '../../../src/operator/runner/platform.ts';
import {
  type OldInstallation,
  type OldOptions,
  objectsOf,
  oldInstallation,
  oldPassword,
} from '../../support/operator/old-installations.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import type { Node } from './nodes.ts';
import { emptyVolume, type Instance, type Listed, quorum, type Volume } from './objects.ts';
import { OldApi } from './old-api.ts';
import { World } from './world.ts';

type Wire = Record<'read' | 'write', (name: string, work: () => unknown) => Promise<unknown>>;
type Named = { readonly name: string };
type Kind = { readonly kind: string };

export class OldWorld extends World {
  readonly old = new OldApi();
  readonly options: OldOptions;
  readonly installation: OldInstallation;
  /** The member whose store differs. */
  differing = '';
  /** How often a script has emptied an old volume. */
  wipes = 0;
  /** These two are by the name of the StatefulSet's pod. */
  readonly #disks = new Map<string, Volume>();
  readonly #processes = new Map<string, Instance>();
  readonly #hashed = new Set<bigint>();
  /** The pods that were retired. One whose StatefulSet is deleted just then is stopped twice. */
  readonly #retired = new Set<string | undefined>();
  #hasRisen = false;
  /** Whether the owner has struck in the one step of the way back that lifts the gate. */
  #wasOpen = false;

  constructor(options: OldOptions, random: Random) {
    super(clusterOf({}), random);
    this.options = options;
    for (let more = 2 + random.below(4); more > 0; more -= 1) this.nodes.add({});
    this.installation = oldInstallation(options);
    for (const object of objectsOf(this.installation)) this.#apiOf(object).create(object);
    this.old.create({ kind: 'EtcdCluster', metadata: { name: 'main', uid: 'uid-main' } });
    for (const [at, peerUrl] of this.installation.urls(2380).entries()) {
      const [id, name] = [BigInt(this.nextId()), `old-${at}`];
      this.members.push({ id, name, peerUrl, isLearner: false, hasServed: true });
      this.#disks.set(name, { ...emptyVolume(name), memberId: id });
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

  override get processes(): ReadonlyMap<string, Instance> {
    return new Map([...this.instances, ...this.#processes]);
  }

  override runs(id: bigint): boolean {
    return super.runs(id) || [...this.#processes.values()].some(({ memberId }) => memberId === id);
  }

  override volumeOf(id: bigint): Volume | undefined {
    return super.volumeOf(id) ?? [...this.#disks.values()].find(({ memberId }) => memberId === id);
  }

  hashOf(name: string, id: bigint): number {
    this.#hashed.add(id);
    return Number(name === this.differing);
  }

  /** An old pod stays with its volume. */
  nodeOf(name: string): Node | undefined {
    const { all } = this.nodes;
    return name.startsWith('old-')
      ? [...all.values()][Number(name.slice(4)) % all.size]
      : all.get(this.instances.get(name)?.nodeName ?? '');
  }

  override tick(): void {
    this.#revise();
    for (const [at, name] of [...this.#disks.keys()].entries()) this.#control(name, at);
    for (const pod of this.old.list<V1Pod>('Pod')) this.#runPod(pod);
    if (this.objects.has('Service/main') && !this.old.get('Service', 'main')) {
      this.old.create({
        kind: 'Service',
        metadata: { name: 'main' },
        spec: { clusterIP: '10.0.0.1' },
      });
    }
    super.tick();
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
  client(wire: Wire): Platform['uncached'] {
    const write = (what: string, work: () => unknown) =>
      wire.write(what, () => {
        if (!this.cluster.spec.bootstrap?.adopt?.confirm)
          this.accuse(`writes without a confirmation: ${what}`);
        return work();
      });
    const client = {
      get: (of: Kind, { name }: Named) => Promise.resolve(this.#apiOf(of).get(of.kind, name)),
      list: ({ kind }: Kind) =>
        wire.read('list', () => ({
          items:
            kind === 'PersistentVolumeClaim' ? [...this.volumes.values()] : this.old.list(kind),
        })),
      create: ({ kind }: Kind, object: KubernetesObject) =>
        write(`create ${kind}`, () => this.#apiOf(object).create(object)),
      mergePatch: ({ kind }: Kind, { name }: Named, patch: V1StatefulSet) =>
        write(`patch ${kind}`, () => {
          const { replicas = Infinity } = patch.spec ?? {};
          if (replicas < (this.statefulSet?.spec?.replicas ?? 0))
            this.#judgeStop(`old-${replicas}`, true);
          if (kind === 'Secret') this.api.apply({ ...patch, kind, metadata: { name } });
          else this.old.patch(kind, name, patch);
        }),
      delete: ({ kind }: Kind, { name }: Named) =>
        write(`delete ${kind}`, () => {
          if (kind === 'Pod')
            this.#judgeStop(name.replace('-return', ''), !name.endsWith('-return'));
          this.old.delete(kind, name);
        }),
    };
    return client as unknown as Platform['uncached'];
  }

  judgeRemoval({ name, id }: Listed): void {
    const pod = this.old.get<V1Pod>('Pod', name);
    if (pod && !pod.spec?.schedulingGates)
      this.accuse(`removes ${name} before its pod has stopped`);
    const isShort = this.voters().filter((one) => one.id !== id).length < this.options.replicas;
    if (isShort && this.runs(id) && this.voters().some((one) => one.id === id))
      this.accuse(`leaves too few voters without ${name}`);
  }

  #judgeStop(name: string, isForGood: boolean): void {
    const member = this.#listed(name);
    const others = this.voters().filter((one) => one !== member);
    const running = others.filter(({ id }) => this.runs(id));
    if (member?.id === this.leader) this.accuse(`stops the leader ${name}`);
    if (running.length < quorum(this.voters().length))
      this.accuse(`stops ${name} at the cost of the quorum`);
    if (!isForGood) return;
    if (running.length < Math.max(others.length, this.options.replicas))
      this.accuse(`retires ${name} while a voter is missing`);
    const uid = this.old.get('Pod', name)?.metadata?.uid;
    if (this.#retired.has(uid)) return;
    this.#retired.add(uid);
    if (this.voters().some(({ id }) => !this.#hashed.has(id)))
      this.accuse(`retires ${name} without comparing hashes`);
    if (this.differing !== '') this.accuse(`retires ${name} although the hashes differ`);
    this.#hashed.clear();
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

  /** The StatefulSet's controller, which leaves one that is being deleted alone. */
  #control(name: string, ordinal: number): void {
    const { metadata, spec, status } = this.statefulSet ?? {};
    if (isDeleted(this.statefulSet)) return;
    if (spec === undefined || ordinal >= (spec.replicas ?? 0)) return this.old.delete('Pod', name);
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
    if (node?.off && !pod.spec?.schedulingGates) return void this.#processes.delete(name);
    if (isRunning && (isDeleted(pod) || this.#listed(name)?.id !== process.memberId)) {
      const hasHook = podName === name && this.installation.container.lifecycle !== undefined;
      // The hook sometimes fails.
      if (hasHook && this.hasQuorum && this.random.below(4) > 0)
        this.members = this.members.filter(({ id }) => id !== process.memberId);
      this.#processes.delete(name);
    }
    if (this.random.below(2) === 0) return;
    if (isDeleted(pod)) return this.old.patch('Pod', podName, { metadata: { finalizers: [] } });
    const disk = this.#disks.get(name);
    if (process || pod.spec?.schedulingGates || !disk) return;
    const member =
      podName === name ? this.#startScript(name, disk) : this.#joining(name, disk, pod);
    if (member === undefined) return;
    if (this.#hasRisen) this.accuse(`lets the version rise before ${name} returns`);
    if (disk.memberId !== member.id) Object.assign(disk, { memberId: member.id, index: 0 });
    Object.assign(member, { name, hasServed: true });
    this.#processes.set(name, { uid, memberId: member.id, stopping: 0 } as Instance);
    this.old.patch('Pod', podName, {
      spec: { nodeName: node?.name },
      status: { podIP: name, conditions: [{ type: 'Ready', status: 'True' }] },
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
