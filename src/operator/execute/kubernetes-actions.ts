import type {
  KubernetesObject,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { clusterKind, type EtcdCluster } from '../api/etcd-cluster.ts';
import type { MemberPlan, VolumePlan } from '../api/member-plan.ts';
import type { SecretPlan } from '../api/secret-plan.ts';
import { type DeleteOptions, hasStatus, nameOf } from '../kubernetes-client/kubernetes-client.ts';
import {
  maybeResourceOf,
  type ObjectName,
  type Resource,
  resources,
} from '../kubernetes-client/resources.ts';
import type { Action } from '../model/action.ts';
import type { Stranger } from '../model/observed.ts';
import { belongsTo } from '../observe/read-objects.ts';
import { driftOf } from '../resources/content-drift.ts';
import { annotationKeys, freshVolumeGate, labelKeys, memberLabels } from '../resources/labels.ts';
import { memberStatefulSet, settlingPatch } from '../resources/member-stateful-set.ts';
import { memberVolumeClaim } from '../resources/member-volume-claim.ts';
import { podName } from '../resources/names.ts';
import { ownerReference } from '../resources/owner.ts';
import { secretOf } from './secret-of.ts';

/** The verbs of the API server that actions use. */
export interface ObjectWriter {
  get<T extends KubernetesObject>(resource: Resource, name: ObjectName): Promise<T | undefined>;
  apply<T extends KubernetesObject>(resource: Resource, object: T): Promise<T>;
  mergePatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: object,
  ): Promise<T>;
  jsonPatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: readonly object[],
  ): Promise<T>;
  delete<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    options: DeleteOptions,
  ): Promise<T | undefined>;
}

/** Where an answered write becomes visible at once: the caches that observe reads. */
export interface WriteWitness {
  known(resource: Resource, name: ObjectName): KubernetesObject | undefined;
  written(resource: Resource, object: KubernetesObject): void;
  /** `left` is the object when it is only on its way out. */
  deleted(
    resource: Resource,
    name: ObjectName,
    uid: string,
    left: KubernetesObject | undefined,
  ): void;
}

export type ObjectAction = Extract<
  Action,
  {
    kind:
      | 'apply-object'
      | 'write-secret'
      | 'ensure-volume'
      | 'grow-volume'
      | 'own-volume'
      | 'adopt-volume'
      | 'retain-volume'
      | 'delete-volume'
      | 'set-volume-aside'
      | 'take-volume-back'
      | 'ensure-member'
      | 'settle-member'
      | 'run-member'
      | 'delete-member'
      | 'record-volume'
      | 'start-instance';
  }
>;

/** Places remembered as taken. When full all are forgotten, and found again by the next writes. */
const STRANGERS_MAX = 1_000;

/**
 * The actions that change Kubernetes objects, one small function each. Every write names the UID it
 * means, so none can hit an object that was deleted and made again in between, and every answer
 * goes to the witness before the action counts as done.
 */
export class KubernetesActions {
  readonly #writer: ObjectWriter;
  readonly #witness: WriteWitness;
  readonly #strangers = new Map<string, Stranger & { readonly clusterUid: string }>();

  constructor(writer: ObjectWriter, witness: WriteWitness) {
    this.#writer = writer;
    this.#witness = witness;
  }

  /** What was in the way when it was last tried; most of it carries no label that a cache follows. */
  strangersOf({ metadata }: EtcdCluster): readonly Stranger[] {
    return [...this.#strangers.values()].filter(({ clusterUid }) => clusterUid === metadata.uid);
  }

  execute(cluster: EtcdCluster, action: ObjectAction): Promise<void> {
    switch (action.kind) {
      case 'apply-object':
        return this.#applyObject(cluster, action.object, action.hash);
      case 'write-secret':
        return this.#writeSecret(cluster, action.secret);
      case 'ensure-volume':
        return this.#ensureVolume(cluster, action.volume);
      case 'grow-volume':
        return this.#growVolume(cluster, action);
      case 'adopt-volume':
        return this.#adoptVolume(cluster, action);
      case 'own-volume':
        return this.#ownVolume(cluster, action);
      case 'retain-volume':
        return this.#retainVolume(cluster, action, undefined);
      case 'set-volume-aside':
        return this.#retainVolume(cluster, action, action.clusterId);
      case 'take-volume-back':
        return this.#takeVolumeBack(cluster, action);
      case 'delete-volume':
        return this.#deleteVolume(cluster, action);
      case 'ensure-member':
        return this.#ensureMember(cluster, action.member);
      case 'settle-member':
        return this.#settleMember(cluster, action.memberName, action.uid);
      case 'run-member': {
        const name = { namespace: cluster.metadata.namespace, name: action.memberName };
        const patch = { metadata: { uid: action.uid }, spec: { replicas: 1 } };
        return this.#patchOrGone(resources.statefulSet, name, patch, action.uid);
      }
      case 'delete-member': {
        const name = { namespace: cluster.metadata.namespace, name: action.memberName };
        return this.#delete(resources.statefulSet, name, action.uid);
      }
      case 'record-volume':
        return this.#recordVolume(cluster, action.memberName, action.volumeId);
      case 'start-instance':
        return this.#startInstance(cluster, action.instanceName, action.instanceUid);
    }
  }

  async #applyObject(cluster: EtcdCluster, object: KubernetesObject, hash: string): Promise<void> {
    const resource = maybeResourceOf(object.kind ?? '');
    if (resource === undefined) throw new Error(`no resource is known for ${object.kind}`);
    const answer = await this.#apply(cluster, resource, object);
    if (driftOf(answer, object) === undefined) return;
    // An admission rule has it otherwise: asked for in every pass it would only come back.
    const uid = answer.metadata?.uid ?? '';
    const annotations = { [annotationKeys.overruled]: hash };
    await this.#patchOrGone(resource, nameOf(object), { metadata: { uid, annotations } }, uid);
  }

  async #writeSecret(cluster: EtcdCluster, plan: SecretPlan): Promise<void> {
    await this.#apply(cluster, resources.secret, secretOf(cluster, plan));
  }

  async #ensureVolume(cluster: EtcdCluster, plan: VolumePlan): Promise<void> {
    const claim: V1PersistentVolumeClaim = memberVolumeClaim(cluster, plan);
    const present = this.#witness.known(resources.volumeClaim, nameOf(claim));
    const storageClassName = (present as V1PersistentVolumeClaim | undefined)?.spec
      ?.storageClassName;
    // A claim never changes its class: asking for another would refuse all the rest with it.
    if (storageClassName !== undefined && claim.spec !== undefined) {
      claim.spec.storageClassName = storageClassName;
    }
    await this.#apply(cluster, resources.volumeClaim, claim);
  }

  async #ensureMember(cluster: EtcdCluster, plan: MemberPlan): Promise<void> {
    const statefulSet: V1StatefulSet = memberStatefulSet(cluster, plan);
    await this.#apply(cluster, resources.statefulSet, statefulSet);
  }

  /** What the API server refuses stays refused for a reason that the status is to tell. */
  async #growVolume(
    cluster: EtcdCluster,
    action: Extract<Action, { kind: 'grow-volume' }>,
  ): Promise<void> {
    const { volumeId: uid, sizeRequest } = action;
    const name = claimOf(cluster, action);
    const key = annotationKeys.refusedSize;
    const metadata = { uid, annotations: { [key]: null, [annotationKeys.grown]: 'true' } };
    const spec = { resources: { requests: { storage: sizeRequest } } };
    try {
      await this.#patchOrGone(resources.volumeClaim, name, { metadata, spec }, uid);
    } catch (error) {
      if (!hasStatus(error, 403) && !hasStatus(error, 422)) throw error;
      const refusal = `${sizeRequest} ${(error as Error).message}`;
      const known = this.#witness.known(resources.volumeClaim, name);
      if (known?.metadata?.annotations?.[key] === refusal) return;
      const patch = { metadata: { uid, annotations: { [key]: refusal } } };
      await this.#patchOrGone(resources.volumeClaim, name, patch, uid);
    }
  }

  /** Its labels decide whose it is; the data inside is not touched. */
  async #adoptVolume(
    cluster: EtcdCluster,
    action: Extract<Action, { kind: 'adopt-volume' }>,
  ): Promise<void> {
    const { memberName: member, volumeId: uid } = action;
    const name = claimOf(cluster, action);
    const known = this.#witness.known(resources.volumeClaim, name);
    const origin = known?.metadata?.labels?.[labelKeys.clusterUid];
    if (known?.metadata?.uid !== uid || origin === undefined || belongsTo(cluster, known)) return;
    const metadata = {
      uid,
      labels: memberLabels(cluster, member),
      annotations: { [annotationKeys.origin]: origin },
    };
    await this.#patchOrGone(resources.volumeClaim, name, { metadata }, uid);
  }

  /** Other owners than the cluster are not ours to take away, and a merge patch replaces the list. */
  async #ownVolume(
    cluster: EtcdCluster,
    action: Extract<Action, { kind: 'own-volume' }>,
  ): Promise<void> {
    const { volumeId: uid, isOwned } = action;
    const name = claimOf(cluster, action);
    const known = this.#witness.known(resources.volumeClaim, name);
    const others = (known?.metadata?.ownerReferences ?? []).filter(
      ({ kind }) => kind !== clusterKind,
    );
    const ownerReferences = isOwned ? [...others, ownerReference(cluster)] : others;
    await this.#patchOrGone(
      resources.volumeClaim,
      name,
      { metadata: { uid, ownerReferences } },
      uid,
    );
  }

  /** No owner any more, so deleting the cluster leaves it; the label keeps it from being used. */
  async #retainVolume(
    cluster: EtcdCluster,
    action: { readonly volumeName: string; readonly volumeId: string; readonly until?: string },
    replaced: string | undefined,
  ): Promise<void> {
    const name = claimOf(cluster, action);
    const uid = action.volumeId;
    const labels = {
      [labelKeys.retained]: 'true',
      ...(replaced !== undefined && { [labelKeys.replaced]: replaced }),
    };
    const term =
      action.until === undefined
        ? { ownerReferences: null }
        : { annotations: { [annotationKeys.keptUntil]: action.until } };
    const patch = { metadata: { uid, labels, ...term } };
    await this.#patchOrGone(resources.volumeClaim, name, patch, uid);
  }

  /** Its owner follows from the retention policy, which is looked after all the time. */
  async #takeVolumeBack(
    cluster: EtcdCluster,
    action: Extract<Action, { kind: 'take-volume-back' }>,
  ): Promise<void> {
    const uid = action.volumeId;
    const labels = { [labelKeys.retained]: null, [labelKeys.replaced]: null };
    const patch = { metadata: { uid, labels } };
    await this.#patchOrGone(resources.volumeClaim, claimOf(cluster, action), patch, uid);
  }

  async #deleteVolume(
    cluster: EtcdCluster,
    action: Extract<Action, { kind: 'delete-volume' }>,
  ): Promise<void> {
    // A Memory volume is its pod.
    if (cluster.spec.storageSpec.medium === 'Memory') return;
    await this.#delete(resources.volumeClaim, claimOf(cluster, action), action.volumeId);
  }

  /**
   * Two writes, either of which is made again when the operator ends in between: the template for
   * pods to come, with a strategy that leaves the present one alone, and the annotation that the
   * present one reads when its container starts again. Pods of the first release have no such
   * annotation; for them the template counts from their next pod on.
   */
  async #settleMember(cluster: EtcdCluster, member: string, uid: string): Promise<void> {
    const { namespace } = cluster.metadata;
    const name = { namespace, name: member };
    const known = this.#witness.known(resources.statefulSet, name) as V1StatefulSet | undefined;
    if (known?.metadata?.uid !== uid) return;
    const patch = settlingPatch(known);
    if (patch.length > 0) {
      const written = await this.#writer.jsonPatch(resources.statefulSet, name, patch);
      this.#witness.written(resources.statefulSet, written);
    }
    const podNamed = { namespace, name: podName(member) };
    const pod = this.#witness.known(resources.pod, podNamed)?.metadata;
    const key = annotationKeys.initialClusterState;
    if (pod?.uid === undefined || pod.annotations?.[key] !== 'new') return;
    const annotations = { [key]: 'existing' };
    const change = { metadata: { uid: pod.uid, annotations } };
    await this.#patchOrGone(resources.pod, podNamed, change, pod.uid);
  }

  async #recordVolume(cluster: EtcdCluster, member: string, volumeId: string): Promise<void> {
    const name = { namespace: cluster.metadata.namespace, name: member };
    const uid = this.#witness.known(resources.statefulSet, name)?.metadata?.uid;
    if (uid === undefined) throw new Error(`StatefulSet ${member} is gone`);
    const annotations = { [annotationKeys.volumeId]: volumeId };
    await this.#patchOrGone(resources.statefulSet, name, { metadata: { uid, annotations } }, uid);
  }

  /** Takes our gate off the pod; the tests make sure that it is this pod and this gate. */
  async #startInstance(cluster: EtcdCluster, pod: string, uid: string): Promise<void> {
    const name = { namespace: cluster.metadata.namespace, name: pod };
    const known = this.#witness.known(resources.pod, name) as V1Pod | undefined;
    const gates = known?.spec?.schedulingGates ?? [];
    const at = gates.findIndex((gate) => gate.name === freshVolumeGate);
    if (known?.metadata?.uid !== uid || at < 0) return;
    const path = `/spec/schedulingGates/${at}`;
    try {
      const written = await this.#writer.jsonPatch<V1Pod>(resources.pod, name, [
        { op: 'test', path: '/metadata/uid', value: uid },
        { op: 'test', path: `${path}/name`, value: freshVolumeGate },
        { op: 'remove', path },
      ]);
      this.#witness.written(resources.pod, written);
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
      this.#witness.deleted(resources.pod, name, uid, undefined);
    }
  }

  /**
   * Server-side apply of one of our objects. A stranger's object of the same name is never taken
   * over: forcing our fields onto it would be silent.
   */
  async #apply<T extends KubernetesObject>(
    cluster: EtcdCluster,
    resource: Resource,
    object: T,
  ): Promise<T> {
    const name = nameOf(object);
    const present = this.#witness.known(resource, name) ?? (await this.#writer.get(resource, name));
    const clusterUid = cluster.metadata.uid;
    const place = `${clusterUid} ${resource.kind} ${name.name}`;
    this.#strangers.delete(place);
    if (present !== undefined && !belongsTo(cluster, present)) {
      if (this.#strangers.size >= STRANGERS_MAX) this.#strangers.clear();
      this.#strangers.set(place, { clusterUid, kind: resource.kind, name: name.name });
      throw new Error(
        `${resource.kind} ${name.name} exists and does not belong to this EtcdCluster`,
      );
    }
    const uid = present?.metadata?.uid;
    // With a UID the API server refuses to create it anew when it has gone meanwhile.
    const wanted =
      uid === undefined ? object : { ...object, metadata: { ...object.metadata, uid } };
    const answer = await this.#writer.apply(resource, wanted);
    this.#witness.written(resource, answer);
    return answer;
  }

  async #delete(resource: Resource, name: ObjectName, uid: string): Promise<void> {
    const left = await this.#writer.delete(resource, name, { uid });
    this.#witness.deleted(resource, name, uid, left);
  }

  async #patchOrGone(
    resource: Resource,
    name: ObjectName,
    patch: object,
    uid: string,
  ): Promise<void> {
    try {
      this.#witness.written(resource, await this.#writer.mergePatch(resource, name, patch));
    } catch (error) {
      // A UID cannot change: that is the answer, too, when another object has the name now.
      const isInvalid = hasStatus(error, 422);
      const present = isInvalid ? await this.#writer.get(resource, name) : undefined;
      const isGone = hasStatus(error, 404) || (isInvalid && present?.metadata?.uid !== uid);
      if (!isGone) throw error;
      this.#witness.deleted(resource, name, uid, undefined);
      if (present !== undefined) this.#witness.written(resource, present);
    }
  }
}

function claimOf(
  { metadata }: EtcdCluster,
  { volumeName }: { readonly volumeName: string },
): ObjectName {
  return { namespace: metadata.namespace, name: volumeName };
}
