import type {
  KubernetesObject,
  V1NetworkPolicy,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { requireUntrimmed, whyTrimmed } from '../api/oversize.ts';
import { parseEtcdCluster } from '../api/parse.ts';
import { readEtcdRole } from '../api/users/etcd-role.ts';
import { readEtcdUser } from '../api/users/etcd-user.ts';
import { type ObservedNode, readNode } from '../core/observed/placement.ts';
import type { DeclaredAccess } from '../core/observed/users.ts';
import { currentImage, memberImage } from '../core/template/image.ts';
import { backupImage } from '../core/template/release.ts';
import { foreignPolicySelector } from '../features/network/io/read-foreign-policies.ts';
import { type CachesOptions, Informer } from '../kubernetes-client/informers.ts';
import { nameOf } from '../kubernetes-client/kubernetes-client.ts';
import { hasNonStatusChange, type ObjectChange } from '../kubernetes-client/object-cache.ts';
import { isPodReady, readWorkload } from '../kubernetes-client/read-objects.ts';
import {
  havingLabel,
  namespaceOf,
  type ObjectName,
  type Resource,
  resources,
  type Selector,
} from '../kubernetes-client/resources.ts';
import { contentHash } from '../resources/content-hash.ts';
import { labelKeys } from '../resources/labels.ts';
import { oncePer } from '../resources/memoize.ts';
import type { WriteCache } from './kubernetes-actions.ts';
import type { ClusterObjects } from './observe-kubernetes.ts';

type Change = ObjectChange<KubernetesObject>;

export type ClusterCachesOptions = CachesOptions & {
  /** Something about the cluster `namespace/name` has changed. */
  readonly onChange: (key: string) => void;
  /** Called when a namespace is listed for the first time, or access to it is refused. */
  readonly onSynced: () => void;
};

/**
 * Caches the EtcdClusters and all objects that carry their label. The caches also record the
 * operator's own writes, so a reconcile pass never sees a state older than its last action.
 */
export class ClusterCaches implements WriteCache {
  readonly #onChange: (key: string) => void;
  readonly #onSynced: () => void;
  readonly #informers = new Map<Resource, Informer<KubernetesObject>>();
  /**
   * This informer is kept apart from the others, because no pass waits for it, and its eviction
   * fails no pass.
   */
  readonly #foreignPolicies: Informer<V1NetworkPolicy>;
  #observedNodes: ReadonlyMap<string, ObservedNode> | undefined;

  constructor(options: ClusterCachesOptions) {
    this.#onChange = options.onChange;
    this.#onSynced = options.onSynced;
    const watch = (
      resource: Resource,
      labelSelector: Selector,
      onChange: (change: Change) => void,
    ) => {
      const isOptional = dispensable.has(resource);
      const informer = new Informer({ ...options, resource, labelSelector, isOptional }, onChange);
      this.#informers.set(resource, informer);
    };
    const policies = { resource: resources.networkPolicy, labelSelector: foreignPolicySelector };
    this.#foreignPolicies = new Informer({ ...options, ...policies, isOptional: true }, (change) =>
      this.#policyChanged(change),
    );
    watch(resources.etcdCluster, '', (change) => {
      if (hasNonStatusChange(change)) this.#onChange(keyOf(change.after ?? change.before));
    });
    for (const one of children)
      watch(one, havingLabel(labelKeys.cluster), (change) => this.#childChanged(change));
    for (const one of [resources.etcdRole, resources.etcdUser])
      watch(one, '', (change) => this.#declaredChanged(change));
    watch(resources.node, '', (change) => this.#nodeChanged(change));
  }

  /** Whether every cache has been filled, not counting forbidden namespaces. */
  get isSynced(): boolean {
    const informers = [...this.#informers.values()];
    if (!informers.every((informer) => informer.isSynced)) return false;
    // The operator is not ready if every namespace is forbidden.
    return this.#of(resources.etcdCluster).hasSource;
  }

  /** Whether the first list of nodes has neither succeeded nor been refused. */
  get awaitsNodes(): boolean {
    return !this.#of(resources.node).isSynced;
  }

  /** Lists and watches until the signal is aborted. */
  start(signal: AbortSignal): void {
    for (const informer of [...this.#informers.values(), this.#foreignPolicies])
      informer.start(signal, this.#onSynced);
  }

  /**
   * Returns the kinds that are not yet listed, or are forbidden, in this namespace. While there are
   * any, a missing object proves nothing. Nodes are optional (unknown nodes never count as gone),
   * as are users, roles and policies (older installations lack their CRDs or the right).
   */
  unknownIn(
    namespace: string,
  ): readonly { readonly plural: string; readonly isRefused: boolean }[] {
    return [...this.#informers]
      .filter(([resource, informer]) => !dispensable.has(resource) && !informer.knows(namespace))
      .map(([{ plural }, informer]) => ({ plural, isRefused: informer.isRefused(namespace) }));
  }

  /** The kinds of which the namespace has too many objects to cache. Reading them throws. */
  evictedIn(namespace: string): readonly Resource[] {
    return [...this.#informers.keys()].filter((kind) => this.#of(kind).cache.isEvicted(namespace));
  }

  /** Describes the objects with the cluster's label whose specs were too large to keep. */
  trimmedOf(key: string): readonly string[] {
    const objects = children.flatMap((kind) => this.#of(kind).cache.ofCluster(key));
    return objects.flatMap((object) => whyTrimmed(object) ?? []);
  }

  /** The EtcdCluster as the API server has it. */
  cluster(key: string): KubernetesObject | undefined {
    // A reference to `main/x` must not find the cluster `main`, or that cluster would get a second
    // reconciler under the other key.
    const [namespace = '', ...name] = key.split('/');
    return this.#of(resources.etcdCluster).cache.get(namespace, name.join('/'));
  }

  /** Returns undefined if the cluster does not exist or its manifest is invalid. */
  parsed(key: string): EtcdCluster | undefined {
    const manifest = this.cluster(key);
    const parsed = manifest && parseStored(manifest);
    return parsed?.kind === 'cluster' ? parsed.cluster : undefined;
  }

  /**
   * The image for backups. As a rule it is the image that the members run, or will run once
   * created.
   */
  imageOf(cluster: EtcdCluster, defaultImage: string): string {
    const workloads = this.objectsOf(cluster).statefulSets.map(readWorkload);
    const image = memberImage(cluster, defaultImage, currentImage(workloads));
    return backupImage(cluster, image, defaultImage);
  }

  keys(): readonly string[] {
    return [...this.#of(resources.etcdCluster).cache.values()].map(keyOf);
  }

  /** Whether a pod of the cluster is not ready, or is missing. */
  lacksReadyPods(key: string): boolean {
    if (this.evictedIn(namespaceOf(key)).length > 0) return false;
    const pods = this.#of<V1Pod>(resources.pod).cache.ofCluster(key);
    const sets = this.#of<V1StatefulSet>(resources.statefulSet).cache.ofCluster(key);
    return pods.filter(isPodReady).length < sets.filter(({ spec }) => spec?.replicas !== 0).length;
  }

  /** The clusters that EtcdRoles and EtcdUsers refer to, including clusters that do not exist. */
  referredKeys(): readonly string[] {
    return [resources.etcdRole, resources.etcdUser].flatMap((kind) =>
      this.#of(kind).cache.clusters(),
    );
  }

  /** EtcdRoles and EtcdUsers that refer to `namespace/name`, even if that cluster is missing. */
  declaredFor(key: string): DeclaredAccess {
    return {
      roles: this.#of(resources.etcdRole).cache.ofCluster(key).map(readEtcdRole),
      hasAllUsers: [resources.etcdUser, resources.etcdRole].every((kind) =>
        this.#of(kind).knows(namespaceOf(key)),
      ),
      users: this.#of(resources.etcdUser).cache.ofCluster(key).map(readEtcdUser),
    };
  }

  /** All objects with the cluster's label in its namespace, including an earlier cluster's. */
  objectsOf({ metadata: { namespace, name } }: EtcdCluster): ClusterObjects {
    const labelled = <T extends KubernetesObject>(resource: Resource): readonly T[] =>
      this.#of<T>(resource).cache.ofCluster(`${namespace}/${name}`).map(requireUntrimmed);
    return {
      statefulSets: labelled(resources.statefulSet),
      pods: labelled(resources.pod),
      volumeClaims: labelled(resources.volumeClaim),
      others: others.flatMap(labelled),
      nodes: this.#knownNodes(),
    };
  }

  /** The namespace's NetworkPolicies that belong to no cluster; undefined unless all are known. */
  foreignPoliciesIn(namespace: string): readonly V1NetworkPolicy[] | undefined {
    const informers = [this.#foreignPolicies, this.#of(resources.networkPolicy)];
    if (!informers.every((informer) => informer.knows(namespace))) return undefined;
    return this.#foreignPolicies.cache.inNamespace(namespace);
  }

  known(resource: Resource, { namespace, name }: ObjectName): KubernetesObject | undefined {
    return requireUntrimmed(this.#informers.get(resource)?.cache.get(namespace, name));
  }

  written(resource: Resource, object: KubernetesObject): void {
    this.#informers.get(resource)?.cache.put(object);
  }

  deleted(resource: Resource, at: ObjectName, uid: string, left?: KubernetesObject): void {
    if (left === undefined) this.#informers.get(resource)?.cache.remove(at.namespace, at.name, uid);
    else this.written(resource, left);
  }

  #of<T extends KubernetesObject>(resource: Resource): Informer<T> {
    return this.#informers.get(resource) as unknown as Informer<T>;
  }

  #knownNodes(): ReadonlyMap<string, ObservedNode> | undefined {
    if (!this.#of(resources.node).isAllowed) return undefined;
    this.#observedNodes ??= new Map(
      [...this.#of(resources.node).cache.values()].map((one) => [nameOf(one).name, readNode(one)]),
    );
    return this.#observedNodes;
  }

  #childChanged({ before, after }: Change): void {
    const metadata = (after ?? before)?.metadata;
    const cluster =
      metadata?.labels?.[labelKeys.cluster] ?? before?.metadata?.labels?.[labelKeys.cluster];
    if (cluster !== undefined) this.#onChange(`${metadata?.namespace ?? ''}/${cluster}`);
  }

  #declaredChanged({ before, after }: Change): void {
    const object = after ?? before;
    if (object === undefined || !hasNonStatusChange({ before, after })) return;
    this.#onChange(`${object.metadata?.namespace ?? ''}/${readEtcdUser(object).clusterRef}`);
  }

  #policyChanged(change: Change): void {
    const { namespace = '' } = (change.after ?? change.before)?.metadata ?? {};
    const { cache } = this.#of(resources.etcdCluster);
    if (!hasNonStatusChange(change) || cache.isEvicted(namespace)) return;
    for (const cluster of cache.inNamespace(namespace)) this.#onChange(keyOf(cluster));
  }

  /** Wakes the clusters on a node when it changes, but not for a heartbeat. */
  #nodeChanged({ before, after }: Change): void {
    if (before && after && contentHash(readNode(before)) === contentHash(readNode(after))) return;
    this.#observedNodes = undefined;
    const { name } = nameOf((after ?? before) as KubernetesObject);
    for (const pod of this.#of<V1Pod>(resources.pod).cache.values()) {
      if (pod.spec?.nodeName === name) this.#childChanged({ before: pod, after: pod });
    }
  }
}

export const parseStored = oncePer((manifest: object) => parseEtcdCluster(manifest, 'stored'));

const others = [resources.service, resources.disruptionBudget, resources.networkPolicy];
const children = [resources.statefulSet, resources.pod, resources.volumeClaim, ...others];

const dispensable = new Set<Resource>([
  resources.node,
  resources.networkPolicy,
  resources.etcdRole,
  resources.etcdUser,
]);

function keyOf(object: KubernetesObject | undefined): string {
  return `${object?.metadata?.namespace ?? ''}/${object?.metadata?.name ?? ''}`;
}
