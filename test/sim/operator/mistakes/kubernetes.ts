/**
 * The part of Kubernetes that decides what a deletion takes with it: finalizers, the garbage
 * collector, claims and their retained volumes. Its StatefulSets run the members of a World.
 */

import { isDeepStrictEqual } from 'node:util';
import type {
  KubernetesObject,
  V1PersistentVolume,
  V1PersistentVolumeClaim,
  V1Pod,
  V1PodSpec,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { MemberPlan } from '../../../../src/operator/core/member-plan.ts';
import {
  type DeleteOptions,
  nameOf,
} from '../../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { readWorkload } from '../../../../src/operator/kubernetes-client/read-objects.ts';
import {
  type ObjectName,
  objectPath,
  type Resource,
  resourceOf,
} from '../../../../src/operator/kubernetes-client/resources.ts';
import { contentHash } from '../../../../src/operator/resources/content-hash.ts';
import { restoreContainerName } from '../../../../src/operator/resources/founder-restore.ts';
import { annotationKeys, labelKeys } from '../../../../src/operator/resources/labels.ts';
import { FakeApiServer } from '../../../support/operator/fake-api-server.ts';
import type { World } from '../cluster-model.ts';
import { containerOf, emptyVolume, type Pod, workloadOf } from '../objects.ts';
import { StoredData } from './stored-data.ts';

export type Stored = KubernetesObject & {
  spec?: object;
  status?: object;
  data?: Record<string, string>;
};

export const namespace = 'db';
/** Pods take time to stop, and claims wait for their pods. */
const lingering = ['Pod', 'PersistentVolumeClaim'];

export class Kubernetes extends FakeApiServer {
  readonly data: StoredData;
  readonly #world: World;

  constructor(world: World, original?: Kubernetes) {
    super();
    this.#world = world;
    this.data = new StoredData(world, original?.data);
    if (original)
      Object.assign(this, { objects: new Map(original.objects), version: original.version });
  }

  all<T extends KubernetesObject = Stored>(kind: string): T[] {
    return [...this.objects.values()].filter((object) => object.kind === kind) as T[];
  }

  find<T extends KubernetesObject = Stored>(
    kind: string | undefined,
    name = 'none',
  ): T | undefined {
    return this.objects.get(objectPath(resourceOf(kind), { namespace, name })) as T | undefined;
  }

  put(object: Stored): void {
    this.store(resourceOf(object.kind), object);
  }

  /** `kubectl delete`. */
  terminate({ kind, metadata }: KubernetesObject): void {
    const object = this.find(kind, metadata?.name);
    if (object === undefined || object.metadata?.deletionTimestamp) return;
    this.put({
      ...object,
      metadata: { ...object.metadata, deletionTimestamp: this.#time(30_000) },
    });
  }

  override store(resource: Resource, object: Stored): KubernetesObject {
    const { name, deletionTimestamp, finalizers = [] } = object.metadata ?? {};
    if (deletionTimestamp && finalizers.length === 0 && !lingering.includes(resource.kind)) {
      this.remove(resource, nameOf(object));
      return object;
    }
    const before = this.find(resource.kind, name);
    const isChanged = before === undefined || !isDeepStrictEqual(before.spec, object.spec);
    const generation = (before?.metadata?.generation ?? 0) + Number(isChanged);
    const born = { uid: `uid-${this.version}`, creationTimestamp: this.#time() };
    return super.store(resource, {
      ...object,
      metadata: { ...born, ...object.metadata, generation },
    });
  }

  /** The operator is the only manager, so what it leaves out is removed. */
  override apply<T extends Stored>(resource: Resource, object: T): Promise<T> {
    const before = this.find(resource.kind, object.metadata?.name);
    if (before === undefined || resource.kind === 'PersistentVolumeClaim')
      return super.apply(resource, object);
    const managed = ({ spec, data, metadata }: Stored) => ({
      spec,
      data,
      annotations: metadata?.annotations,
    });
    const { annotations, ...rest } = replacing(managed(before), managed(object)) as {
      annotations: unknown;
    };
    return super.apply(resource, {
      ...object,
      ...rest,
      metadata: { ...object.metadata, annotations },
    });
  }

  override async delete<T extends KubernetesObject>(
    resource: Resource,
    at: ObjectName,
    options: DeleteOptions,
  ) {
    const object = this.find(resource.kind, at.name);
    if (!lingering.includes(resource.kind) || object?.metadata?.uid !== options.uid)
      return await super.delete<T>(resource, at, options);
    const { volumeName } = (object as V1PersistentVolumeClaim).spec ?? {};
    this.data.judgeDeletion(at.name, volumeName);
    this.terminate(object);
    return await this.get<T>(resource, at);
  }

  /** The disk behind this claim is gone for good, with its PersistentVolume. */
  destroyVolume({ spec }: V1PersistentVolumeClaim): void {
    const name = spec?.volumeName ?? '';
    for (const [member, { id }] of this.#world.volumes)
      if (id === name) this.#world.loseVolume(member);
    this.data.disks.delete(name);
    this.remove(resourceOf('PersistentVolume'), { namespace: '', name });
  }

  tick(ms: number): void {
    const world = this.#world;
    this.#collectGarbage();
    for (const claim of this.all<V1PersistentVolumeClaim>('PersistentVolumeClaim'))
      this.#bind(claim);
    world.workloads.clear();
    for (const name of world.volumes.keys()) if (!world.pods.has(name)) world.volumes.delete(name);
    for (const workload of this.all<V1StatefulSet>('StatefulSet')) this.#run(workload);
    // The world's founders read root's password from its own objects.
    const root = this.find('Secret', 'main-root');
    if (root && !world.hasSettled) world.api.apply(root);
    world.tick(ms);
    for (const pod of this.all('Pod')) {
      const { uid, labels, deletionTimestamp } = pod.metadata ?? {};
      const member = labels?.[labelKeys.member];
      const hasEnded = member ? world.pods.get(member)?.uid !== uid : deletionTimestamp;
      if (hasEnded) this.remove(resourceOf('Pod'), nameOf(pod));
    }
    for (const [name, pod] of world.pods) this.#report(name, pod);
  }

  #collectGarbage(): void {
    const uids = new Set([...this.objects.values()].map(({ metadata }) => metadata?.uid));
    for (const object of this.objects.values()) {
      const owners = object.metadata?.ownerReferences ?? [];
      if (owners.length > 0 && !owners.some(({ uid }) => uids.has(uid))) this.terminate(object);
    }
  }

  #bind(claim: V1PersistentVolumeClaim): void {
    const { name, uid, deletionTimestamp } = claim.metadata ?? {};
    const volumeName = claim.spec?.volumeName ?? `pv-${uid}`;
    const volume = this.find<V1PersistentVolume>('PersistentVolume', volumeName);
    const phase = (name: string) => ({ phase: name, lastPhaseTransitionTime: this.#time() });
    if (deletionTimestamp) {
      if (this.all<V1Pod>('Pod').some(({ spec }) => spec?.nodeName && claimOf(spec) === name))
        return;
      this.remove(resourceOf(claim.kind), nameOf(claim));
      if (volume) this.put({ ...volume, status: phase('Released') });
    } else if (claim.status?.phase !== 'Bound' && isFreeFor(name, volume)) {
      const capacity = claim.spec?.resources?.requests;
      const annotations = { 'pv.kubernetes.io/provisioned-by': 'model' };
      const spec = {
        capacity,
        storageClassName: claim.spec?.storageClassName,
        persistentVolumeReclaimPolicy: 'Retain',
        claimRef: { namespace, name, uid },
      };
      const metadata = volume?.metadata ?? { name: volumeName, annotations };
      if (!volume) this.data.disks.set(volumeName, emptyVolume(volumeName));
      this.put({ kind: 'PersistentVolume', metadata, spec, status: phase('Bound') });
      this.put({
        ...claim,
        spec: { ...claim.spec, volumeName },
        status: { phase: 'Bound', capacity },
      });
    }
  }

  /** The StatefulSet controller. A pod that would wait for a Secret is left out. */
  #run(statefulSet: V1StatefulSet): void {
    const { pods, workloads, volumes } = this.#world;
    const { metadata, spec } = statefulSet;
    const observed = readWorkload(statefulSet);
    const { memberName: name } = observed;
    const isSeen = statefulSet.status?.observedGeneration === metadata?.generation;
    const updateRevision =
      (isSeen && statefulSet.status?.updateRevision) || contentHash(spec?.template);
    if (!isSeen)
      this.put({
        ...statefulSet,
        status: { observedGeneration: metadata?.generation, updateRevision },
      });
    const pod = pods.get(name);
    const stored = this.find('Pod', `${name}-0`)?.metadata;
    if (pod && stored?.deletionTimestamp) pod.stopping ||= 1;
    if (
      pod?.clusterState &&
      stored?.annotations?.[annotationKeys.initialClusterState] === 'existing'
    )
      pod.clusterState = 'existing';
    const secrets = spec?.template.spec?.volumes?.flatMap(({ secret }) =>
      secret?.optional ? [] : (secret?.secretName ?? []),
    );
    if (!pod && secrets?.some((secret) => !this.find('Secret', secret))) return;
    const plan = {
      ...observed.template,
      ...observed,
      ...observed.address,
    } as unknown as MemberPlan;
    const isHeld = pod && spec?.updateStrategy?.type === 'OnDelete';
    const revision = isHeld ? pod.revision : updateRevision;
    workloads.set(name, { ...workloadOf(plan, observed.uid, statefulSet), revision });
    const claim = this.find<V1PersistentVolumeClaim>(
      'PersistentVolumeClaim',
      claimOf(spec?.template.spec),
    );
    const disk =
      claim?.status?.phase === 'Bound' && this.data.disks.get(claim.spec?.volumeName ?? '');
    if (disk && !claim.metadata?.deletionTimestamp) volumes.set(name, disk);
    else if (!pod?.nodeName) volumes.delete(name);
    if (disk) this.data.judgeStart(name, disk.id);
    if (disk && disk.memberId === 0n && observed.bootstrap.initialClusterState === 'new')
      this.data.prepareFounder(restoreIn(spec?.template.spec));
  }

  /** The kubelet. */
  #report(member: string, pod: Pod): void {
    const before = this.find<V1Pod>('Pod', `${member}-0`);
    const { uid, nodeName, manifest, owner, revision } = pod;
    const metadata = before?.metadata ?? {
      ...manifest.metadata,
      namespace,
      name: `${member}-0`,
      uid,
      labels: { ...manifest.metadata?.labels, 'controller-revision-hash': revision },
      ownerReferences: [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: member, uid: owner }],
    };
    const hasRestored = restoreIn(manifest.spec) && pod.memberId !== 0n;
    const terminated = { exitCode: 0, message: JSON.stringify(this.data.restored) };
    const initContainerStatuses = [{ name: restoreContainerName, state: { terminated } }];
    const status = {
      ...podStatus(pod, this.#world.isReady(pod)),
      ...(hasRestored && { initContainerStatuses }),
    };
    const next = { kind: 'Pod', metadata, spec: { ...manifest.spec, nodeName }, status };
    if (!isDeepStrictEqual(before?.status, status)) this.put(next);
    if (pod.stopping > 0) this.terminate(next);
  }

  /** The client's types say Date, and the API server sends text. */
  #time(inMs = 0): Date {
    return new Date(this.#world.clock.wallMs() + inMs).toISOString() as unknown as Date;
  }
}

function podStatus(pod: Pod, isReady: boolean): object {
  const ready = { type: 'Ready', status: isReady ? 'True' : 'False' };
  if (pod.nodeName === '')
    return {
      conditions: [ready, { type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }],
    };
  const { state, ...details } = pod.symptoms?.container ?? containerOf(pod);
  const { lastOutput: message, restarts: restartCount, exited } = pod;
  const terminated = message
    ? { reason: 'Error', exitCode: 1, message }
    : { reason: 'Completed', exitCode: 0 };
  const container = {
    name: 'etcd',
    ready: isReady,
    restartCount,
    state: { [state]: state === 'terminated' ? terminated : details },
    lastState: exited || message ? { terminated } : {},
  };
  return { podIP: '127.0.0.1', conditions: [ready], containerStatuses: [container] };
}

function isFreeFor(claim: string | undefined, volume: V1PersistentVolume | undefined): boolean {
  const { uid, name = claim } = volume?.spec?.claimRef ?? {};
  return !uid && name === claim;
}

function restoreIn(pod: V1PodSpec | undefined) {
  return pod?.initContainers?.find(({ name }) => name === restoreContainerName);
}

export function claimOf(pod: V1PodSpec | undefined): string | undefined {
  return pod?.volumes?.flatMap(({ persistentVolumeClaim: claim }) => claim?.claimName ?? [])[0];
}

/** The merge patch that turns one value into the other. */
function replacing(before: unknown, after: unknown): unknown {
  const isMap = (value: unknown): value is Record<string, unknown> =>
    typeof value === 'object' && value !== null && !Array.isArray(value);
  if (!isMap(before) || !isMap(after)) return after ?? null;
  const keys = Object.keys({ ...before, ...after });
  return Object.fromEntries(keys.map((key) => [key, replacing(before[key], after[key])]));
}
