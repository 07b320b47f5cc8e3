/** Places the pods that the operator has rendered. It shares no code with the operator's rules. */
import type { V1LabelSelector, V1PodSpec } from '@kubernetes/client-node';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';
import { hostLabel, type Node, zoneLabel } from './nodes.ts';
import type { Pod, Volume } from './objects.ts';

/** The node label that each storage class ties its volumes to. */
export const storageClasses: Readonly<Record<string, string>> = {
  network: '',
  zonal: zoneLabel,
  local: hostLabel,
};

export function reaches({ labels }: Node, volume: Volume | undefined): boolean {
  return volume?.affinity === undefined || labels[volume.affinity.key] === volume.affinity.value;
}

/** Whether the node takes such a pod, whatever other pods there are. */
export function takes(node: Node, spec: V1PodSpec | undefined): boolean {
  const { nodeSelector = {}, tolerations = [] } = spec ?? {};
  return (
    (node.silentSinceMs ?? node.cordon) === undefined &&
    (node.taint === undefined || tolerations.some(({ key }) => key === node.taint)) &&
    Object.entries(nodeSelector).every(([key, value]) => node.labels[key] === value)
  );
}

/** A required anti-affinity also holds against later pods that have none. */
export function isRepelling({ nodes }: World, { name }: Node): boolean {
  return nodes
    .podsOn(name)
    .some(
      ([, { manifest }]) =>
        manifest.spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    );
}

/** Whether the member's next pod would get a node once its present one has ended. */
export function hasNodeFor(world: World, name: string, spec: V1PodSpec | undefined): boolean {
  const present = world.pods.get(name)?.nodeName;
  return [...world.nodes.all.values()].some(
    (node) =>
      takes(node, spec) &&
      reaches(node, world.volumes.get(name)) &&
      (node.name === present || !isRepelling(world, node)),
  );
}

/** The name of the pod's node; '' if none fits. */
export function schedule(world: World, { manifest: { spec } }: Pod, volume: Volume): string {
  const { nodes, pods, random } = world;
  if (storageClasses[volume.className ?? 'network'] === undefined) return '';
  type Rule = { readonly topologyKey: string; readonly labelSelector?: V1LabelSelector };
  const beside = (node: Node, { topologyKey: key, labelSelector }: Rule) =>
    [...pods.values()].filter(
      ({ nodeName, manifest }) =>
        node.labels[key] !== undefined &&
        nodes.all.get(nodeName)?.labels[key] === node.labels[key] &&
        labelSelector !== undefined &&
        (labelSelector.matchExpressions ?? []).every(
          ({ key: label, operator, values = [] }) =>
            values.includes(manifest.metadata?.labels?.[label] ?? '') === (operator === 'In'),
        ) &&
        Object.entries(labelSelector.matchLabels ?? {}).every(
          ([label, value]) => manifest.metadata?.labels?.[label] === value,
        ),
    );
  const count = (node: Node, rule: Rule) =>
    beside(node, rule).filter((one) => !one.stopping).length;
  const apart = spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const spread = spec?.topologySpreadConstraints ?? [];
  const all = [...nodes.all.values()];
  const fitting = all.filter(
    (node) =>
      takes(node, spec) &&
      reaches(node, volume) &&
      (apart ?? []).every((rule) => beside(node, rule).length === 0) &&
      !isRepelling(world, node) &&
      spread.every(
        (rule) =>
          rule.whenUnsatisfiable === 'ScheduleAnyway' ||
          (node.labels[rule.topologyKey] !== undefined &&
            all.every((other) => count(node, rule) - count(other, rule) < rule.maxSkew)),
      ),
  );
  if (fitting.length === 0) return '';
  if (world.isLoadUneven && chance(random, 30)) return pick(random, fitting).name;
  // As kube-scheduler's PodTopologySpread: a key with more domains weighs more, and a node that
  // lacks the label of one constraint is scored by none.
  const costs = fitting.map((node) =>
    spread.reduce((sum, rule) => {
      if (node.labels[rule.topologyKey] === undefined) return Infinity;
      const domains = new Set(fitting.map(({ labels }) => labels[rule.topologyKey])).size;
      return sum + count(node, rule) * Math.log(domains + 2);
    }, 0),
  );
  const avoided = spec?.affinity?.podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution;
  const repulsions = fitting.map((node) =>
    (avoided ?? []).reduce(
      (sum, one) => sum + one.weight * beside(node, one.podAffinityTerm).length,
      0,
    ),
  );
  const scores = fitting.map((_, at) => normalized(costs, at) + normalized(repulsions, at));
  const best = fitting.filter((_, at) => scores[at] === Math.min(...scores));
  return pick(random, best).name;
}

/** Each plugin's cost counts from 0 to 1. */
function normalized(costs: readonly number[], at: number): number {
  const cost = costs[at] ?? Infinity;
  return cost === Infinity ? 1 : cost / Math.max(1, ...costs.filter(Number.isFinite));
}

/** A claim gets its volume when its first pod has a node (WaitForFirstConsumer). */
export function provision(volume: Volume, node: Node): void {
  const key = storageClasses[volume.className ?? 'network'] ?? '';
  const value = node.labels[key];
  volume.selectedNode = node.name;
  if (value !== undefined) volume.affinity = { key, value };
}
