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

/** Receives the result of each write, so that the next observation sees it. */
export interface WriteWitness {
  known(resource: Resource, name: ObjectName): KubernetesObject | undefined;
  written(resource: Resource, object: KubernetesObject): void;
  /** `left` is the object if it is still terminating. */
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

/** The most name conflicts remembered. At the limit all are dropped; later writes find them. */
const STRANGERS_MAX = 1_000;

/**
 * Executes the actions that change Kubernetes objects. Every write names a UID, so it cannot hit an
 * object that was deleted and recreated meanwhile. Every response reaches the witness before the
 * action counts as done.
 */
export class KubernetesActions {
  readonly #writer: ObjectWriter;
  readonly #witness: WriteWitness;
  readonly #strangers = new Map<string, Stranger & { readonly clusterUid: string }>();

  constructor(writer: ObjectWriter, witness: WriteWitness) {
    this.#writer = writer;
    this.#witness = witness;
  }

  /** Foreign objects that blocked earlier writes. Most lack our labels, so no cache has them. */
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
    // An admission rule changed the object. Mark it, or every pass would apply it again.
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
    // A claim's class is immutable, so requesting another would fail the whole write.
    if (storageClassName !== undefined && claim.spec !== undefined) {
      claim.spec.storageClassName = storageClassName;
    }
    await this.#apply(cluster, resources.volumeClaim, claim);
  }

  async #ensureMember(cluster: EtcdCluster, plan: MemberPlan): Promise<void> {
    const statefulSet: V1StatefulSet = memberStatefulSet(cluster, plan);
    await this.#apply(cluster, resources.statefulSet, statefulSet);
  }

  /** Requests a larger size. A refusal is recorded on the claim for the status to report. */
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

  /** Adopts a claim by relabelling it; its data is not touched. */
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

  /**
   * Adds or removes the cluster as an owner. Other owners are repeated: a patch replaces the list.
   */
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

  /**
   * Labels a claim as retained, which keeps it from being used. Unless it has an expiry time, it
   * also loses its owner and so outlives the cluster.
   */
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

  /** Removes the labels only; `keepVolumes` then sets the owner from the retention policy. */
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
   * Switches a founder to joining, in two idempotent writes: the template for future pods, with a
   * strategy that leaves the current pod running, and the annotation that the current pod reads
   * when its container restarts. Pods of the first release lack that annotation and change only
   * when they are recreated.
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

  /** Removes our scheduling gate. The patch's `test` operations pin the pod and the gate. */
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
   * Applies one of our objects server-side. A foreign object of the same name is refused, because a
   * forced apply would silently take it over.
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
    // The UID keeps the API server from recreating an object that was deleted meanwhile.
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
      // UIDs are immutable, so 422 can also mean that another object now has this name.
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
