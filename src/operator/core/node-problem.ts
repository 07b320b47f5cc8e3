/** Derives the effect of a node's failure on a member, from Nodes and volume affinities. */

import type { Suggestion } from '../api/cluster/remedies.ts';
import type { ObservedNode } from './observed/placement.ts';
import type { Observed } from './observed.ts';
import { isUnschedulable } from './pod-state.ts';
import type { NodeProblem } from './problem-kinds.ts';
import { hasAntiAffinityConflict, isEligible, matches } from './scheduling.ts';
import type { MemberFacts, MemberState } from './state.ts';
import type { StepInput } from './step.ts';

type Placed = Pick<MemberFacts, 'pod' | 'volume' | 'report'>;

/**
 * The name of the Node that the volume is local to, if that Node was deleted. Zonal volumes are
 * unaffected.
 */
export function deletedNodeOf(
  { observed }: StepInput,
  { volume, report }: Placed,
): string | undefined {
  const terms = observed.volumeAffinities?.get(volume?.id ?? '') ?? [];
  if (report !== undefined || observed.nodes === undefined || terms.length === 0) return undefined;
  // A storage driver may have its own label for a node, with the node's name as its value.
  const pins = terms.map(({ matchExpressions = [], matchFields = [] }) =>
    [...matchExpressions, ...matchFields].find(
      ({ key, operator, values = [] }) =>
        operator === 'In' &&
        values.length === 1 &&
        (key === 'kubernetes.io/hostname' ||
          key === 'metadata.name' ||
          values[0] === volume?.selectedNode),
    ),
  );
  if (pins.includes(undefined) || someNode(observed, (node) => matches(node, terms)))
    return undefined;
  return pins[0]?.values?.[0];
}

/** Why a member's node or volume keeps it from serving, until a node returns. */
export function nodeProblemOf(input: StepInput, { pod, volume }: Placed): NodeProblem | undefined {
  const { observed } = input;
  const node = observed.nodes?.get(pod?.nodeName ?? '');
  if (node?.silentSinceMs !== undefined) return { kind: 'Silent', node };
  if (observed.nodes === undefined || volume === undefined || pod?.nodeName !== '')
    return undefined;
  const terms = observed.volumeAffinities?.get(volume.id);
  // Without the right to read the PersistentVolume, only the node for which the volume was
  // provisioned is known.
  const reaches = (one: ObservedNode): boolean =>
    terms === undefined ? (volume.selectedNode ?? one.name) === one.name : matches(one, terms);
  // If the claim gets no volume, the return of a node would not help.
  if (!isUnschedulable(pod) || volume.refusal !== undefined) return undefined;
  const near = [...observed.nodes.values()].filter(reaches);
  const ready = near.filter(({ silentSinceMs }) => silentSinceMs === undefined);
  if (ready.length > 0) return crowdingOf(input, ready);
  const [last] = near.sort((a, b) => (b.silentSinceMs ?? 0) - (a.silentSinceMs ?? 0));
  return { kind: 'NoReadyNode', node: last };
}

/**
 * While a member's pod is away, other members may occupy all nodes that reach its volume. Their
 * anti-affinity then keeps the pod from being scheduled.
 */
function crowdingOf(input: StepInput, near: readonly ObservedNode[]): NodeProblem | undefined {
  const { observed } = input;
  const rivalOn = (node: ObservedNode) =>
    observed.pods.find((one) => hasAntiAffinityConflict(input, one, node));
  // A cordon is temporary, so a cordoned node counts as usable here.
  const rivals = near.filter((one) => isEligible(input, uncordoned(one))).map(rivalOn);
  const [rival] = rivals;
  if (rival === undefined || rivals.includes(undefined)) return undefined;
  if (!someNode(observed, (one) => isEligible(input, one) && !rivalOn(one))) return undefined;
  return { kind: 'AntiAffinity', rival };
}

/**
 * Returns what to suggest to the user for a member that has a node problem and cannot be replaced.
 */
export function nodeRemedy({ cluster }: StepInput, member: MemberState): Suggestion | undefined {
  const { node, rival } = member.verdict.nodeProblem ?? {};
  if (rival === undefined) return node && nodeDeletionRemedy(node);
  return {
    cause: 'AntiAffinity',
    object: `pod/${rival.name}`,
    action: 'If both need that node, remove the required anti-affinity; then',
    command: `kubectl delete pod -n ${cluster.metadata.namespace} ${rival.name}`,
  };
}

/** Only the Node's deletion frees the pod and its volume, or shows that the volume is lost. */
export function nodeDeletionRemedy({ name }: Pick<ObservedNode, 'name'>): Suggestion {
  return {
    cause: 'NodeSilent',
    object: `node/${name}`,
    action: 'If the node is permanently lost',
    command: `kubectl delete node ${name}`,
  };
}

function uncordoned(node: ObservedNode): ObservedNode {
  return {
    ...node,
    taints: node.taints.filter(({ key }) => !key.startsWith('node.kubernetes.io/')),
  };
}

function someNode({ nodes }: Observed, holds: (node: ObservedNode) => boolean): boolean {
  return [...(nodes?.values() ?? [])].some(holds);
}
