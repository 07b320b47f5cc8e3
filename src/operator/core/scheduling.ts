import type {
  V1Affinity,
  V1LabelSelector,
  V1NodeSelectorRequirement,
  V1NodeSelectorTerm,
  V1PodAffinityTerm,
  V1Toleration,
} from '@kubernetes/client-node';
import { labelKeys, memberLabels, selects } from '../resources/labels.ts';
import { oncePer } from '../resources/memoize.ts';
import type { MemberTemplate } from './member-plan.ts';
import type { ObservedNode } from './observed/placement.ts';
import type { ObservedPod } from './observed.ts';
import type { MemberState } from './state.ts';
import type { StepInput } from './step.ts';

/** The scheduler's hard rules, as far as they follow from a node's labels and taints. */

export const cordonKey = 'node.kubernetes.io/unschedulable';

/**
 * The scheduling rules of a member's next pod: the manifest's rules, and those that admission has
 * added to the present pods. For example, GKE adds tolerations for its Arm nodes, and OpenShift
 * adds a project's node selector.
 */
const nextPodRules = oncePer(({ cluster, observed }: StepInput) => {
  const { spec } = cluster.spec.podTemplate;
  const tolerations: V1Toleration[] = [...(spec.tolerations ?? [])];
  const nodeSelector: Record<string, string> = { ...spec.nodeSelector };
  for (const pod of observed.pods) {
    const workload = observed.workloads.find(({ memberName }) => memberName === pod.memberName);
    if (workload?.templateHash !== pod.templateHash) continue;
    const sent = workload.template?.podTemplate.spec;
    const sentTolerations: readonly V1Toleration[] = sent?.tolerations ?? [];
    const isAdded = ({ key }: V1Toleration) => !sentTolerations.some((own) => own.key === key);
    tolerations.push(...(pod.tolerations ?? []).filter(isAdded));
    for (const [key, value] of Object.entries(pod.nodeSelector ?? {})) {
      if (sent !== undefined && sent.nodeSelector?.[key] === undefined) nodeSelector[key] ??= value;
    }
  }
  const required = (spec.affinity as V1Affinity | undefined)?.nodeAffinity
    ?.requiredDuringSchedulingIgnoredDuringExecution;
  return { tolerations, nodeSelector, terms: required?.nodeSelectorTerms ?? [] };
});

/** Whether a member's pod may be scheduled on the node. Capacity and pod affinities are ignored. */
export function isEligible(input: StepInput, node: ObservedNode): boolean {
  return (
    node.silentSinceMs === undefined && !isCordonedOrTainted(input, node) && isSelected(input, node)
  );
}

/**
 * Whether the node is cordoned, or has another taint that members do not tolerate, such as an
 * autoscaler's.
 */
export function isCordonedOrTainted(input: StepInput, node: ObservedNode): boolean {
  return (
    node.taints.some(({ key }) => key === cordonKey) || untoleratedTaints(input, node).length > 0
  );
}

function isSelected(input: StepInput, node: ObservedNode): boolean {
  const { nodeSelector, terms } = nextPodRules(input);
  return selects(nodeSelector, node.labels) && matches(node, terms);
}

/** The node's taints that a member's next pod does not tolerate. */
export function untoleratedTaints(
  input: StepInput,
  { taints }: Pick<ObservedNode, 'taints'>,
): ObservedNode['taints'] {
  return taints.filter((taint) => !tolerates(nextPodRules(input).tolerations, taint));
}

function tolerates(tolerations: readonly V1Toleration[], taint: ObservedNode['taints'][number]) {
  return tolerations.some(
    ({ key, operator, value = '', effect }) =>
      (!effect || effect === taint.effect) &&
      (!key || key === taint.key) &&
      (operator === 'Exists' || value === (taint.value ?? '')),
  );
}

/** Why a member's present node would not take its next pod. */
export type SchedulingBlocker = { readonly nodeName: string } & (
  | { readonly cause: 'Template' | 'Cordon' }
  | { readonly cause: 'Taint'; readonly key: string }
);

/**
 * Says why a member that may vote would stay down after a restart: no node that reaches its volume
 * would take its next pod. If the operator may not read the nodes or the volume, nothing blocks the
 * restart.
 */
export function reschedulingBlocker(
  input: StepInput,
  member: MemberState,
): SchedulingBlocker | undefined {
  const { cluster, observed } = input;
  const { pod, volume, verdict } = member;
  const present = observed.nodes?.get(pod?.nodeName ?? '');
  if (verdict.votes === 'no' || pod === undefined || present === undefined) return undefined;
  // The taint of a silent node is not for a person to remove, and that node gets its own advice in
  // the status.
  if (verdict.nodeProblem && verdict.votes !== 'yes') return undefined;
  const others = observed.pods.filter(({ memberName }) => memberName !== member.name);
  const suitsTemplate = (node: ObservedNode): boolean =>
    isSelected(input, node) &&
    !others.some((pod) => hasAntiAffinityConflict(input, pod, node, cluster.spec));
  const terms = observed.volumeAffinities?.get(volume?.id ?? '') ?? [];
  const takesPod = (node: ObservedNode): boolean =>
    matches(node, terms) &&
    untoleratedTaints(input, node).length === 0 &&
    suitsTemplate(node) &&
    !others.some((pod) => hasAntiAffinityConflict(input, pod, node));
  if (takesPod(present) || [...(observed.nodes?.values() ?? [])].some(takesPod)) return undefined;
  const nodeName = present.name;
  // If the present pod tolerates a taint, the taint bars the next pod only because the template
  // (image, options and pod settings) has changed.
  const keys = untoleratedTaints(input, present)
    .filter((taint) => !tolerates(pod.tolerations ?? [], taint))
    .map(({ key }) => key);
  const [key] = keys;
  if (key === undefined || !suitsTemplate(present)) return { nodeName, cause: 'Template' };
  return keys.includes(cordonKey)
    ? { nodeName, cause: 'Cordon' }
    : { nodeName, cause: 'Taint', key };
}

/**
 * Whether a required anti-affinity keeps other members off `node`. The rule is taken from
 * `template` if that is given, and otherwise from the pod's own template.
 */
export function hasAntiAffinityConflict(
  { cluster, observed }: StepInput,
  { memberName, nodeName }: ObservedPod,
  node: ObservedNode,
  template?: Pick<MemberTemplate, 'podTemplate'>,
): boolean {
  const its = observed.nodes?.get(nodeName);
  const workload = observed.workloads.find((one) => one.memberName === memberName);
  const { metadata, spec } = (template ?? workload?.template ?? cluster.spec).podTemplate;
  const labels = { ...metadata.labels, ...memberLabels(cluster, memberName) };
  const rules = (spec.affinity as V1Affinity | undefined)?.podAntiAffinity
    ?.requiredDuringSchedulingIgnoredDuringExecution;
  const present = (workload?.template ?? cluster.spec).podTemplate.metadata.labels;
  const next = cluster.spec.podTemplate.metadata.labels;
  const differs = (key: string) => labelsOfOnePod.includes(key) || present?.[key] !== next?.[key];
  return (rules ?? []).some(
    ({ topologyKey, labelSelector, matchLabelKeys = [], mismatchLabelKeys = [], ...scope }) =>
      coversNamespace(scope, cluster.metadata.namespace) &&
      !matchLabelKeys.some(differs) &&
      // The scheduler ignores a key that the pod lacks.
      mismatchLabelKeys.every((key) => differs(key) || !(key in labels || key === podIndexLabel)) &&
      labelSelector !== undefined &&
      node.labels[topologyKey] !== undefined &&
      node.labels[topologyKey] === its?.labels[topologyKey] &&
      matchesLabels(labelSelector, labels),
  );
}

export function matchesLabels(
  selector: V1LabelSelector | undefined,
  labels: Readonly<Record<string, string>>,
): boolean {
  const { matchLabels, matchExpressions = [] } = selector ?? {};
  return (
    selects(matchLabels, labels) && matchExpressions.every((one) => holds(one, labels[one.key]))
  );
}

/**
 * No two members have the same value for these labels. The pod index is not among them: each member
 * has its own StatefulSet, so every index is 0.
 */
const labelsOfOnePod = [
  labelKeys.member,
  'controller-revision-hash',
  'statefulset.kubernetes.io/pod-name',
];
const podIndexLabel = 'apps.kubernetes.io/pod-index';

/**
 * The operator knows only the name label of a namespace. A selector that asks for other labels
 * counts as not matching.
 */
export function coversNamespace(
  {
    namespaces = [],
    namespaceSelector,
  }: Pick<V1PodAffinityTerm, 'namespaces' | 'namespaceSelector'>,
  namespace: string,
): boolean {
  if (namespaces.includes(namespace)) return true;
  if (namespaceSelector === undefined) return namespaces.length === 0;
  const nameLabel = 'kubernetes.io/metadata.name';
  const { matchLabels, matchExpressions = [] } = namespaceSelector;
  return (
    selects(matchLabels, { [nameLabel]: namespace }) &&
    matchExpressions.every((one) => one.key === nameLabel && holds(one, namespace))
  );
}

/** Terms are alternatives; without any, every node matches. */
export function matches(node: ObservedNode, terms: readonly V1NodeSelectorTerm[]): boolean {
  const fits = ({ matchExpressions = [], matchFields = [] }: V1NodeSelectorTerm): boolean =>
    matchExpressions.length + matchFields.length > 0 &&
    matchExpressions.every((one) => holds(one, node.labels[one.key])) &&
    matchFields.every((one) => holds(one, node.name));
  return terms.length === 0 || terms.some(fits);
}

function holds(
  { operator, values = [] }: V1NodeSelectorRequirement,
  value: string | undefined,
): boolean {
  const isIn = value !== undefined && values.includes(value);
  const verdicts: Readonly<Record<string, boolean>> = {
    In: isIn,
    NotIn: !isIn,
    Exists: value !== undefined,
    DoesNotExist: value === undefined,
    Gt: Number(value) > Number(values[0]),
    Lt: Number(value) < Number(values[0]),
  };
  return verdicts[operator] ?? false;
}
