import type { V1Node, V1NodeSelectorTerm, V1Taint } from '@kubernetes/client-node';

export type ObservedPlacement = {
  /** What is left of the members' claims. Read only while none of them has its own. */
  readonly deletedClaims?: readonly DeletedClaim[] | undefined;
  /** All nodes, by name; undefined where they may not be read. No node then counts as failed. */
  readonly nodes?: ReadonlyMap<string, ObservedNode> | undefined;
  /** By volume id, the nodes that can reach it; no terms means all. A missing entry is unknown. */
  readonly volumeAffinities?: ReadonlyMap<string, readonly V1NodeSelectorTerm[]> | undefined;
  /** Whether the nodes or a volume may be read, but no read has succeeded yet. */
  readonly isPlacementUnread?: boolean | undefined;
};

export type ObservedNode = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Those that keep pods away; a cordon is one. */
  readonly taints: readonly Pick<V1Taint, 'key' | 'value' | 'effect'>[];
  /** Since when its kubelet has not been ready; undefined while it is. */
  readonly silentSinceMs: number | undefined;
};

export function readNode({ metadata, spec, status }: V1Node): ObservedNode {
  const ready = status?.conditions?.find(({ type }) => type === 'Ready');
  const since = ready?.lastTransitionTime ?? metadata?.creationTimestamp ?? 0;
  const cordon = spec?.unschedulable
    ? [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }]
    : [];
  return {
    name: metadata?.name ?? '',
    labels: metadata?.labels ?? {},
    taints: [...(spec?.taints ?? []), ...cordon].filter(
      ({ effect }) => effect !== 'PreferNoSchedule',
    ),
    silentSinceMs: ready?.status === 'True' ? undefined : new Date(since).getTime(),
  };
}

/** A member's deleted claim, whose data may still exist. */
export type DeletedClaim =
  | { readonly kind: 'retained'; readonly claimName: string; readonly volumeName: string }
  /** A person has created the claim again. The member shows whether it has the data. */
  | { readonly kind: 'recreated'; readonly claimName: string };
