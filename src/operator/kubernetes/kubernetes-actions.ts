import type {
  KubernetesObject,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { clusterKind, type EtcdCluster } from '../api/etcd-cluster.ts';
import { omitUndefined } from '../api/schema.ts';
import type { ActionOf, Permit, PlatformAction, SaveBackup, TrialAction } from '../core/action.ts';
import type { MemberPlan, VolumePlan } from '../core/member-plan.ts';
import type { ForeignObject } from '../core/observed.ts';
import { isInMemory } from '../core/state.ts';
import type { FollowerAction } from '../features/replica/observed.ts';
import { secretOf } from '../features/tls/io/secret-of.ts';
import {
  type ApiVerbs,
  hasStatus,
  KubernetesError,
  nameOf,
} from '../kubernetes-client/kubernetes-client.ts';
import { isPodReady } from '../kubernetes-client/read-objects.ts';
import {
  type ObjectName,
  type Resource,
  resourceOf,
  resources,
} from '../kubernetes-client/resources.ts';
import type { Revocable } from '../platform.ts';
import { addedPatch } from '../resources/added-metadata.ts';
import { memberVolumeClaim } from '../resources/claim.ts';
import { driftOf } from '../resources/content-drift.ts';
import {
  annotationKeys,
  belongsTo,
  freshVolumeGate,
  labelKeys,
  memberLabels,
  ownerReference,
} from '../resources/labels.ts';
import {
  commandHash,
  memberStatefulSet,
  steadyStatePatch,
} from '../resources/member-stateful-set.ts';
import { containerName, podName } from '../resources/names.ts';

export type ObjectWriter = ApiVerbs<'get' | 'apply' | 'mergePatch' | 'jsonPatch' | 'delete'>;

/** Receives the result of each write, so that the next observation sees it. */
export interface WriteCache {
  known(resource: Resource, name: ObjectName): KubernetesObject | undefined;
  written(resource: Resource, object: KubernetesObject): void;
  /** `left` is the object if it is still terminating. */
  deleted(resource: Resource, name: ObjectName, uid: string, left?: KubernetesObject): void;
}

export type ObjectAction = Exclude<PlatformAction, TrialAction | SaveBackup | FollowerAction>;

/**
 * No stored object has this version, because etcd's first write gets revision 2. The API server
 * compares versions only if the object exists, so an apply with this version can only create. A
 * POST would give the fields another manager, and later applies could not remove them.
 */
export const NO_VERSION = '1';

/**
 * Executes the actions that change Kubernetes objects. Every write names a UID, so it cannot hit an
 * object that was deleted and recreated meanwhile. A write that restarts or stops a member, or
 * changes a claim, also names a resourceVersion. Every response reaches the cache before the action
 * counts as done.
 */
export class KubernetesActions {
  readonly #writer: ObjectWriter;
  readonly #cache: WriteCache;
  readonly #foreignObjects = new Map<string, ForeignObject>();

  constructor(writer: ObjectWriter, cache: WriteCache) {
    this.#writer = writer;
    this.#cache = cache;
  }

  /** Foreign objects that blocked earlier writes. Most lack our labels, so no cache has them. */
  get foreignObjects(): readonly ForeignObject[] {
    return [...this.#foreignObjects.values()];
  }

  async execute(cluster: EtcdCluster, action: ObjectAction): Promise<unknown> {
    const { namespace } = cluster.metadata;
    if ('volumeName' in action)
      return await this.#changeClaim(cluster, { namespace, name: action.volumeName }, action);
    if ('workloadName' in action)
      return await this.#changeWorkload({ namespace, name: action.workloadName }, action);
    switch (action.kind) {
      case 'apply-object':
        return await this.#applyObject(cluster, action.object, action.hash);
      case 'delete-network-policy':
        return await this.#delete(
          resources.networkPolicy,
          { namespace, name: action.name },
          action.uid,
        );
      case 'write-secret': {
        const secret = secretOf(cluster, action.secret);
        const { uid, version: resourceVersion = NO_VERSION } = action;
        const metadata = { ...secret.metadata, ...omitUndefined({ uid }), resourceVersion };
        return await this.#apply(cluster, resources.secret, { ...secret, metadata });
      }
      case 'ensure-volume':
        return await this.#ensureVolume(cluster, action.volume);
      case 'ensure-member':
        return await this.#ensureMember(cluster, action.member, action.permit);
      case 'mark-unready':
        return await this.#markUnready({ namespace, name: action.podName }, action.podUid);
      case 'refresh-instance': {
        const pod = { namespace, name: action.podName };
        const annotations = { [annotationKeys.refreshed]: String(action.atMs) };
        return await this.#patch(resources.pod, pod, action.podUid, { annotations });
      }
      case 'delete-instance':
        return await this.#deleteUnready({ namespace, name: action.podName }, action.podUid);
      case 'start-instance':
        return await this.#startPod({ namespace, name: action.podName }, action.podUid);
    }
  }

  /** Gives the StatefulSets and claims new versions, so that writes still under way conflict. */
  async revokeWrites(cluster: EtcdCluster, found: Revocable, time: string): Promise<void> {
    const { namespace } = cluster.metadata;
    const annotations = { [annotationKeys.writesRevokedAt]: time };
    const claims = isInMemory(cluster) ? [] : [...found.volumes, ...(found.replacedVolumes ?? [])];
    for (const { name, uid } of found.workloads)
      await this.#patch(resources.statefulSet, { namespace, name }, uid, { annotations });
    for (const { name, id } of claims)
      await this.#patch(resources.volumeClaim, { namespace, name }, id, { annotations });
  }

  #changeWorkload(
    name: ObjectName,
    action: Extract<ObjectAction, { workloadName: string }>,
  ): Promise<void> {
    const { statefulSet } = resources;
    switch (action.kind) {
      case 'settle-member':
        return this.#settleMember(name, action.uid);
      case 'run-member':
        return this.#patch(statefulSet, name, action.uid, {}, { replicas: 1 });
      case 'delete-member':
        return this.#delete(statefulSet, name, action.uid, action.permit.version);
      case 'record-volume':
        return this.#patch(statefulSet, name, action.uid, {
          annotations: { [annotationKeys.volumeId]: action.volumeId },
        });
    }
  }

  async #changeClaim(
    cluster: EtcdCluster,
    name: ObjectName,
    action: Extract<ObjectAction, { volumeName: string }>,
  ): Promise<void> {
    const { volumeId: uid } = action;
    const known = this.#cache.known(resources.volumeClaim, name)?.metadata;
    const version = omitUndefined({ resourceVersion: known?.resourceVersion });
    const patch = (metadata: object, spec?: object) =>
      this.#patch(resources.volumeClaim, name, uid, { ...version, ...metadata }, spec);
    // A retained claim is not used. Unless it expires, it loses its owner and outlives the cluster.
    const retained = { [labelKeys.retained]: 'true' };
    switch (action.kind) {
      case 'grow-volume': {
        const key = annotationKeys.refusedSize;
        const spec = { resources: { requests: { storage: action.sizeRequest } } };
        const annotations = { [key]: null, [annotationKeys.grown]: 'true' };
        return await patch({ annotations }, spec).catch((error: Error) => {
          if (!hasStatus(error, 403, 422)) throw error;
          // The refusal is recorded in an annotation, from which the status reports it.
          const refusal = `${action.sizeRequest} ${error.message}`;
          return known?.annotations?.[key] === refusal
            ? undefined
            : patch({ annotations: { [key]: refusal } });
        });
      }
      case 'modify-volume':
        return await this.#modifyVolume(name, uid, action.attributesClassName);
      case 'label-volume':
        return await patch(
          addedPatch(cluster.spec.storageSpec, known?.annotations?.[annotationKeys.added]),
        );
      case 'mark-volume':
        return await patch({ annotations: marksOf(action) });
      case 'adopt-volume': {
        const origin = known?.labels?.[labelKeys.clusterUid];
        if (known?.uid !== uid || origin === undefined || origin === cluster.metadata.uid) return;
        return await patch({
          labels: memberLabels(cluster, action.memberName),
          // The member will write to the volume, so the recorded contents become outdated.
          annotations: { [annotationKeys.origin]: origin, [annotationKeys.contents]: null },
        });
      }
      case 'own-volume': {
        // A patch replaces the list, so other owners are repeated.
        const others = (known?.ownerReferences ?? []).filter(({ kind }) => kind !== clusterKind);
        return await patch({
          ownerReferences: action.isOwned ? [...others, ownerReference(cluster)] : others,
        });
      }
      case 'retain-volume':
        return await patch({
          labels: retained,
          annotations: retentionAnnotations(action),
          ...(action.until === undefined && { ownerReferences: null }),
        });
      case 'set-volume-aside':
        return await patch({
          labels: { ...retained, [labelKeys.replaced]: action.clusterId },
          ownerReferences: null,
        });
      case 'take-volume-back':
        // This sets no owner reference. `applyRetention` does so in a later reconcile pass.
        return await patch({ labels: { [labelKeys.retained]: null, [labelKeys.replaced]: null } });
      case 'delete-volume':
        // An in-memory volume has no claim, and ends with its pod.
        if (!isInMemory(cluster))
          await this.#delete(resources.volumeClaim, name, uid, known?.resourceVersion);
    }
  }

  /**
   * An API server without VolumeAttributesClasses drops the field and reports success. This turns
   * that into a refusal.
   */
  async #modifyVolume(name: ObjectName, uid: string, className: string): Promise<void> {
    const { volumeClaim } = resources;
    const { resourceVersion } = this.#cache.known(volumeClaim, name)?.metadata ?? {};
    const stored = await this.#writer.mergePatch<V1PersistentVolumeClaim>(volumeClaim, name, {
      metadata: { uid, ...omitUndefined({ resourceVersion }) },
      spec: { volumeAttributesClassName: className },
    });
    this.#cache.written(volumeClaim, stored);
    if (stored.spec?.volumeAttributesClassName === className) return;
    const why =
      'the API server did not store it. It needs Kubernetes 1.34, or the feature gate ' +
      'VolumeAttributesClass';
    throw new KubernetesError(422, 'Invalid', why);
  }

  async #applyObject(cluster: EtcdCluster, object: KubernetesObject, hash: string): Promise<void> {
    const resource = resourceOf(object.kind);
    const answer = await this.#apply(cluster, resource, object);
    if (driftOf(answer, object) === undefined) return;
    // An admission rule changed the object. Mark it, or every pass would apply it again.
    const uid = answer.metadata?.uid ?? '';
    const annotations = { [annotationKeys.overruled]: hash };
    await this.#patch(resource, nameOf(object), uid, { annotations });
  }

  /**
   * Admission may change the image or the command line. The stored form is recorded, so that the
   * operator does not revert it as a manual edit.
   */
  async #ensureMember(
    cluster: EtcdCluster,
    plan: MemberPlan,
    permit: Permit | undefined,
  ): Promise<void> {
    const { statefulSet } = resources;
    const wanted = memberStatefulSet(cluster, plan, permit ? 'RollingUpdate' : 'OnDelete');
    const metadata = {
      ...wanted.metadata,
      ...omitUndefined({ uid: permit?.uid }),
      resourceVersion: permit?.version ?? NO_VERSION,
    };
    const stored = await this.#apply(cluster, statefulSet, { ...wanted, metadata });
    const containers = stored.spec?.template.spec?.containers ?? [];
    const hash = commandHash(containers.find(({ name }) => name === containerName));
    const { uid = '', annotations } = stored.metadata ?? {};
    if (annotations?.[annotationKeys.commandHash] === hash) return;
    await this.#patch(statefulSet, nameOf(stored), uid, {
      annotations: { [annotationKeys.commandHash]: hash },
    });
  }

  async #ensureVolume(cluster: EtcdCluster, plan: VolumePlan): Promise<void> {
    const claim: V1PersistentVolumeClaim = memberVolumeClaim(cluster, plan);
    const present = this.#cache.known(resources.volumeClaim, nameOf(claim));
    const { spec } = (present ?? {}) as V1PersistentVolumeClaim;
    // The storage class is immutable, as is volumeAttributesClassName until the claim is bound.
    // Requesting another value would fail the whole write.
    if (spec !== undefined && claim.spec !== undefined) {
      const { storageClassName, volumeAttributesClassName } = spec;
      delete claim.spec.volumeAttributesClassName;
      Object.assign(claim.spec, omitUndefined({ storageClassName, volumeAttributesClassName }));
    }
    await this.#apply(cluster, resources.volumeClaim, claim);
  }

  /**
   * Switches a founder (an initial member) from bootstrapping to joining, in two idempotent writes.
   * The first changes the template for future pods, with a strategy that leaves the current pod
   * running. The second changes the annotation that the current pod reads when its container
   * restarts. Pods of the first release lack that annotation, and change only when they are
   * recreated.
   */
  async #settleMember(name: ObjectName, uid: string): Promise<void> {
    const known = this.#cache.known(resources.statefulSet, name) as V1StatefulSet | undefined;
    if (known?.metadata?.uid !== uid) return;
    const patch = steadyStatePatch(known);
    if (patch.length > 0) await this.#jsonPatch(resources.statefulSet, name, patch);
    const podNamed = { ...name, name: podName(name.name) };
    const pod = this.#cache.known(resources.pod, podNamed)?.metadata;
    const key = annotationKeys.initialClusterState;
    if (pod?.uid === undefined || pod.annotations?.[key] !== 'new') return;
    await this.#patch(resources.pod, podNamed, pod.uid, { annotations: { [key]: 'existing' } });
  }

  /** Sets the pod's Ready condition to False, as the node controller does much later. */
  async #markUnready(name: ObjectName, uid: string): Promise<void> {
    const known = this.#cache.known(resources.pod, name) as V1Pod | undefined;
    const at = known?.status?.conditions?.findIndex(({ type }) => type === 'Ready') ?? -1;
    if (known?.metadata?.uid !== uid || at < 0) return;
    const path = `/status/conditions/${at}`;
    const patch = [
      { op: 'test', path: '/metadata/uid', value: uid },
      { op: 'test', path: `${path}/type`, value: 'Ready' },
      { op: 'replace', path: `${path}/status`, value: 'False' },
      { op: 'add', path: `${path}/reason`, value: 'MemberSilent' },
    ];
    await this.#jsonPatch(resources.pod, name, patch, 'status');
  }

  /**
   * Deletes a pod only at the resourceVersion at which it was unready. A deletion that arrives late
   * then cannot hit a pod that serves again after its restart was withdrawn.
   */
  async #deleteUnready(name: ObjectName, uid: string): Promise<void> {
    const known = this.#cache.known(resources.pod, name) as V1Pod | undefined;
    if (known?.metadata?.uid !== uid || isPodReady(known))
      throw new KubernetesError(409, 'Conflict', `pod ${name.name} has changed`);
    await this.#delete(resources.pod, name, uid, known.metadata.resourceVersion);
  }

  /** Removes our scheduling gate. The patch's `test` operations pin the pod and the gate. */
  async #startPod(name: ObjectName, uid: string): Promise<void> {
    const known = this.#cache.known(resources.pod, name) as V1Pod | undefined;
    const gates = known?.spec?.schedulingGates ?? [];
    const at = gates.findIndex((gate) => gate.name === freshVolumeGate);
    if (known?.metadata?.uid !== uid || at < 0) return;
    const path = `/spec/schedulingGates/${at}`;
    try {
      await this.#jsonPatch(resources.pod, name, [
        { op: 'test', path: '/metadata/uid', value: uid },
        { op: 'test', path: `${path}/name`, value: freshVolumeGate },
        { op: 'remove', path },
      ]);
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
      this.#cache.deleted(resources.pod, name, uid);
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
    const present = this.#cache.known(resource, name) ?? (await this.#writer.get(resource, name));
    const place = `${resource.kind} ${name.name}`;
    this.#foreignObjects.delete(place);
    if (present !== undefined && !belongsTo(cluster, present)) {
      this.#foreignObjects.set(place, { kind: resource.kind, name: name.name });
      throw new Error(`${place} exists and does not belong to this EtcdCluster`);
    }
    const uid = object.metadata?.uid ?? present?.metadata?.uid;
    // The UID keeps the API server from recreating an object that was deleted meanwhile.
    const wanted =
      uid === undefined ? object : { ...object, metadata: { ...object.metadata, uid } };
    const answer = await this.#writer.apply(resource, wanted);
    this.#cache.written(resource, answer);
    return answer;
  }

  async #delete(
    resource: Resource,
    name: ObjectName,
    uid: string,
    resourceVersion?: string,
  ): Promise<void> {
    const preconditions = { uid, ...omitUndefined({ resourceVersion }) };
    const left = await this.#writer.delete(resource, name, preconditions);
    this.#cache.deleted(resource, name, uid, left);
  }

  async #jsonPatch(resource: Resource, name: ObjectName, patch: readonly object[], sub?: string) {
    this.#cache.written(resource, await this.#writer.jsonPatch(resource, name, patch, sub));
  }

  /** An object that is gone needs no patch. */
  async #patch(
    resource: Resource,
    name: ObjectName,
    uid: string,
    metadata: object,
    spec?: object,
  ): Promise<void> {
    const patch = { metadata: { uid, ...metadata }, ...(spec && { spec }) };
    try {
      this.#cache.written(resource, await this.#writer.mergePatch(resource, name, patch));
    } catch (error) {
      // UIDs are immutable, so 422 can also mean that another object now has this name.
      const isInvalid = hasStatus(error, 422);
      const present = isInvalid ? await this.#writer.get(resource, name) : undefined;
      const isGone = hasStatus(error, 404) || (isInvalid && present?.metadata?.uid !== uid);
      if (!isGone) throw error;
      this.#cache.deleted(resource, name, uid);
      if (present !== undefined) this.#cache.written(resource, present);
    }
  }
}

function retentionAnnotations({ until, damage }: ActionOf<'retain-volume'>) {
  return {
    [annotationKeys.keptUntil]: until ?? null,
    ...(damage && { [annotationKeys.damage]: damage }),
  };
}

/** What a claim records about its data, for a cluster that adopts it later. */
function marksOf({ hasPeerTls, protections }: Extract<ObjectAction, { kind: 'mark-volume' }>) {
  return omitUndefined({
    [annotationKeys.peerTls]: hasPeerTls?.toString(),
    [annotationKeys.protections]: protections,
  });
}
