/** Machines, their Node objects, and what Kubernetes' controllers do about their pods. */
import type { V1Node, V1PodDisruptionBudget } from '@kubernetes/client-node';
import type { World } from './cluster-model.ts';
import { type Pod, quorum } from './objects.ts';

export const hostLabel = 'kubernetes.io/hostname';
export const zoneLabel = 'topology.kubernetes.io/zone';

/** Kubernetes' defaults: a node is not ready, its pods are evicted, a deleted node's pods go. */
const afterMs = { silent: 50_000, evicted: 350_000, collected: 40_000 };

export type Node = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The key of a lasting NoSchedule taint. */
  readonly taint: string | undefined;
  /** `untilMs` is infinite for a machine that never returns. */
  off?: { readonly sinceMs: number; untilMs: number } | undefined;
  /** Since when Kubernetes has known that. */
  silentSinceMs?: number | undefined;
  cordon?: { readonly isDrain: boolean; untilMs: number } | undefined;
};

export class Nodes {
  readonly all = new Map<string, Node>();
  readonly #world: World;
  readonly #deletedMs = new Map<string, number>();
  /** Machines that are ordered, by the node that each stands in for. */
  readonly #ordered = new Map<Node, number>();
  #count = 0;

  constructor(world: World) {
    this.#world = world;
    this.add({});
  }

  add(labels: Node['labels'], taint?: string): void {
    this.#count += 1;
    const name = `node-${String(this.#count).padStart(2, '0')}`;
    this.all.set(name, { name, labels: { ...labels, [hostLabel]: name }, taint });
  }

  /** Whether the pod is bound to a node whose kubelet does not run. */
  isDown({ nodeName }: Pod): boolean {
    const node = this.all.get(nodeName);
    return nodeName !== '' && (node === undefined || node.off !== undefined);
  }

  podsOn(nodeName: string): readonly (readonly [string, Pod])[] {
    return [...this.#world.pods].filter(([, one]) => one.nodeName === nodeName);
  }

  powerOff(node: Node, forMs: number): void {
    const sinceMs = this.#world.clock.wallMs();
    if (node.off !== undefined) return;
    node.off = { sinceMs, untilMs: sinceMs + forMs };
    for (const [name, pod] of this.podsOn(node.name)) this.#world.cutPower(name, pod);
  }

  /** The machine goes with its disks. */
  delete(node: Node): void {
    const { volumes, aside, clock } = this.#world;
    this.powerOff(node, Infinity);
    this.all.delete(node.name);
    this.#deletedMs.set(node.name, clock.wallMs());
    for (const volume of [...volumes.values(), ...[...aside.values()].map((one) => one.volume)]) {
      if (volume.affinity?.value === node.name) {
        Object.assign(volume, { memberId: 0n, isOfLast: false });
      }
    }
  }

  /** A node of the same kind, with another name, joins after this time. */
  order(like: Node, inMs: number): void {
    this.#ordered.set(like, this.#world.clock.wallMs() + inMs);
  }

  /** Ends what would end by itself. */
  calm(): void {
    for (const like of this.#ordered.keys()) this.#ordered.set(like, 0);
    for (const node of this.all.values()) {
      node.cordon = undefined;
      if (node.off !== undefined && node.off.untilMs !== Infinity) node.off.untilMs = 0;
    }
  }

  tick(): void {
    const world = this.#world;
    const nowMs = world.clock.wallMs();
    for (const [like, atMs] of this.#ordered) {
      if (atMs <= nowMs && this.#ordered.delete(like)) this.add(like.labels, like.taint);
    }
    for (const [nodeName, atMs] of this.#deletedMs) {
      if (nowMs - atMs < afterMs.collected) continue;
      for (const [name] of this.podsOn(nodeName)) world.endPod(name);
      this.#deletedMs.delete(nodeName);
    }
    for (const node of this.all.values()) {
      if (node.cordon !== undefined && node.cordon.untilMs <= nowMs) node.cordon = undefined;
      if (node.off !== undefined && node.off.untilMs <= nowMs) {
        Object.assign(node, { off: undefined, silentSinceMs: undefined });
        world.trace.push(`${node.name} is back`);
      }
      const offMs = nowMs - (node.off?.sinceMs ?? nowMs);
      if (offMs >= afterMs.silent) node.silentSinceMs ??= nowMs - offMs + afterMs.silent;
      if (node.off === undefined && node.cordon?.isDrain !== true) continue;
      for (const [name, pod] of this.podsOn(node.name)) {
        if (pod.stale && offMs >= afterMs.silent) pod.stale.isReady = false;
        if (offMs >= afterMs.evicted) pod.stopping ||= 1;
        if (node.cordon?.isDrain && pod.stopping === 0) this.#evict(name, pod);
      }
    }
  }

  /** The eviction API, with the budget that the operator has written. */
  #evict(name: string, pod: Pod): void {
    const world = this.#world;
    const budget: V1PodDisruptionBudget | undefined = [...world.objects.values()].find(
      ({ kind }) => kind === 'PodDisruptionBudget',
    );
    const ready = [...world.pods.values()].filter((one) => world.isReady(one));
    const left = ready.filter((one) => one !== pod);
    const { minAvailable = 0 } = budget?.spec ?? {};
    // A percentage is of the replicas of the pods' StatefulSets.
    if (left.length < (minAvailable === '100%' ? world.pods.size : Number(minAvailable))) return;
    const { length } = world.voters();
    // A lone member in memory may be evicted, and nothing brings its cluster back.
    if (world.isMemory() && (length === 1 || !world.hasSettled)) return;
    // Nor can a budget save one from a drain that comes before a node's death is known.
    if (world.isMemory() && left.some(({ stale }) => stale !== undefined)) return;
    if (length >= 3 && left.length < ready.length && left.length < quorum(length)) {
      world.accuse(`has a budget that lets a drain take the quorum with ${name}`);
    }
    world.trace.push(`${name} is evicted`);
    world.events.push('evicted');
    pod.stopping = 2;
  }
}

export function nodeObject({ name, labels, taint, cordon, silentSinceMs }: Node): V1Node {
  const keys = [taint, silentSinceMs && 'node.kubernetes.io/unreachable'];
  const taints = keys.flatMap((key) => (key ? [{ key, effect: 'NoSchedule' }] : []));
  const ready = silentSinceMs
    ? { type: 'Ready', status: 'Unknown', lastTransitionTime: new Date(silentSinceMs) }
    : { type: 'Ready', status: 'True' };
  return {
    metadata: { name, labels },
    spec: { taints, unschedulable: cordon !== undefined },
    status: { conditions: [ready] },
  };
}
