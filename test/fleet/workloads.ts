/**
 * Stands in for the StatefulSet controller, the scheduler, a provisioner of node-local volumes and
 * the collectors of pods, for StatefulSets of one pod with one claim.
 */
import type {
  V1PersistentVolume,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { ObjectCache } from '../../src/operator/kubernetes-client/object-cache.ts';
import { isPodReady } from '../../src/operator/kubernetes-client/read-objects.ts';
import { type ObjectName, resources } from '../../src/operator/kubernetes-client/resources.ts';
import { contentHash } from '../../src/operator/resources/content-hash.ts';
import { type ControlPlane, nameOf } from './control-plane.ts';
import { type Nodes, zoneOf } from './nodes.ts';

const selectedNode = 'volume.kubernetes.io/selected-node';
const revisionLabel = 'controller-revision-hash';

export class Workloads {
  readonly #plane: ControlPlane;
  readonly #nodes: Nodes;
  readonly #pods: ObjectCache<V1Pod>;
  readonly #sets: ObjectCache<V1StatefulSet>;
  readonly #enqueue: ReturnType<ControlPlane['queue']>;
  #placed = 0;
  /** While stamps arrive, the cache of one kind may be ahead of the other's. */
  isPaused = false;

  constructor(plane: ControlPlane, nodes: Nodes, pods: ObjectCache<V1Pod>) {
    this.#plane = plane;
    this.#nodes = nodes;
    this.#pods = pods;
    this.#enqueue = plane.queue((name) => this.#sync(name));
    this.#sets = plane.follow(resources.statefulSet, (set) => this.#enqueue(set));
  }

  get count(): number {
    return [...this.#sets.values()].length;
  }

  podChanged(pod: V1Pod): void {
    const { namespace, name } = nameOf(pod);
    this.#enqueue({ metadata: { namespace, name: name.replace(/-0$/, '') } });
  }

  async #sync(name: ObjectName): Promise<void> {
    if (this.isPaused) return;
    const { client } = this.#plane;
    const set = this.#sets.get(name.namespace, name.name);
    const pod = this.#pods.get(name.namespace, `${name.name}-0`);
    const isWanted = set?.spec?.replicas === 1 && !set.metadata?.deletionTimestamp;
    const node = pod?.spec?.nodeName;
    if (pod && node && this.#nodes.stateOf(node) === undefined) {
      return await this.#plane.removePod(pod);
    }
    if (pod === undefined && isWanted) await this.#createPod(set);
    if (pod && !pod.metadata?.deletionTimestamp && !(isWanted && isCurrent(pod, set))) {
      await client.delete(resources.pod, nameOf(pod), { uid: pod.metadata?.uid ?? '' });
    }
    if (set === undefined) return;
    if (!set.metadata?.deletionTimestamp) await this.#report(set, pod);
    else if (pod === undefined) {
      await client.mergePatch(resources.statefulSet, name, { metadata: { finalizers: null } });
    }
  }

  async #report(set: V1StatefulSet, pod: V1Pod | undefined): Promise<void> {
    const observedGeneration = set.metadata?.generation;
    const readyReplicas = Number(pod !== undefined && isPodReady(pod));
    const { status: before } = set;
    const isSeen = before?.observedGeneration === observedGeneration;
    if (isSeen && (before?.readyReplicas ?? 0) === readyReplicas) return;
    const status = {
      observedGeneration,
      updateRevision: revisionOf(set),
      replicas: 1,
      readyReplicas,
      availableReplicas: readyReplicas,
    };
    const { client } = this.#plane;
    this.#sets.put(
      await client.mergePatch(resources.statefulSet, nameOf(set), { status }, 'status'),
    );
  }

  /** The pod is created on its node, which spares the API server a binding. */
  async #createPod(set: V1StatefulSet): Promise<void> {
    const { client } = this.#plane;
    const { namespace, name: owner } = nameOf(set);
    const name = `${owner}-0`;
    const { metadata, spec = { containers: [] } } = set.spec?.template ?? {};
    const nodeName = await this.#nodeFor({ namespace, name: claimNameIn(spec) });
    const reference = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: owner, controller: true };
    const pod = await client.create<V1Pod>(resources.pod, {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        ...metadata,
        namespace,
        name,
        labels: { ...metadata?.labels, [revisionLabel]: revisionOf(set) },
        ownerReferences: [{ ...reference, uid: set.metadata?.uid ?? '' }],
      },
      spec: {
        ...spec,
        hostname: name,
        subdomain: set.spec?.serviceName ?? '',
        ...(nodeName && { nodeName }),
      },
    });
    this.#pods.put(pod);
    if (nodeName !== undefined) return;
    const message = "no node matches the PersistentVolume's node affinity";
    const condition = { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message };
    const status = { conditions: [condition] };
    await client.mergePatch(resources.pod, { namespace, name }, { status }, 'status');
  }

  /** A claim ties its pod to a node. A new one goes to the zone with the fewest of its cluster. */
  async #nodeFor(name: ObjectName): Promise<string | undefined> {
    const claim = await this.#plane.client.get<V1PersistentVolumeClaim>(
      resources.volumeClaim,
      name,
    );
    if (claim === undefined) return undefined;
    const tied = claim.metadata?.annotations?.[selectedNode];
    if (tied !== undefined) return this.#nodes.stateOf(tied) === 'ready' ? tied : undefined;
    const taken = this.#pods.inNamespace(name.namespace).map(({ spec }) => spec?.nodeName ?? '');
    const rivalsOf = (node: string) => taken.filter((one) => zoneOf(one) === zoneOf(node)).length;
    const fewest = Math.min(...this.#nodes.ready.map(rivalsOf));
    const best = this.#nodes.ready.filter((node) => rivalsOf(node) === fewest);
    const node = best[this.#placed++ % best.length] ?? '';
    await this.#provision(claim, node);
    return node;
  }

  async #provision(claim: V1PersistentVolumeClaim, node: string): Promise<void> {
    const { client } = this.#plane;
    const { uid = '' } = claim.metadata ?? {};
    const volumeName = `pvc-${uid}`;
    const { accessModes = [], resources: { requests: capacity = {} } = {} } = claim.spec ?? {};
    const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: [node] };
    await client.apply<V1PersistentVolume>(resources.volume, {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: volumeName },
      spec: {
        accessModes,
        capacity,
        claimRef: { ...nameOf(claim), uid },
        local: { path: `/volumes/${volumeName}` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
      },
    });
    const status = { phase: 'Bound', accessModes, capacity };
    await client.mergePatch(resources.volumeClaim, nameOf(claim), { status }, 'status');
    await client.mergePatch(resources.volumeClaim, nameOf(claim), {
      metadata: { annotations: { [selectedNode]: node } },
      spec: { volumeName },
    });
  }
}

function claimNameIn({ volumes = [] }: NonNullable<V1Pod['spec']>): string {
  return volumes.find((one) => one.persistentVolumeClaim)?.persistentVolumeClaim?.claimName ?? '';
}

function revisionOf({ spec }: V1StatefulSet): string {
  return contentHash(spec?.template);
}

function isCurrent({ metadata }: V1Pod, set: V1StatefulSet): boolean {
  if (metadata?.ownerReferences?.[0]?.uid !== set.metadata?.uid) return false;
  if (set.spec?.updateStrategy?.type === 'OnDelete') return true;
  return metadata?.labels?.[revisionLabel] === revisionOf(set);
}
