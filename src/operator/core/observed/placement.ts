import type { V1Node, V1NodeSelectorTerm, V1Taint } from '@kubernetes/client-node';

export type ObservedPlacement = {
  /** What is left of the members' deleted claims. Read only while no member has its own claim. */
  readonly deletedClaims?: readonly DeletedClaim[] | undefined;
  /** All nodes, by name; undefined where they may not be read. No node then counts as failed. */
  readonly nodes?: ReadonlyMap<string, ObservedNode> | undefined;
  /**
   * The node affinity of each volume, by volume id. An empty list of terms means that every node
   * can reach the volume. For a volume without an entry, the affinity is unknown.
   */
  readonly volumeAffinities?: ReadonlyMap<string, readonly V1NodeSelectorTerm[]> | undefined;
  /**
   * Whether the operator may read the nodes or a PersistentVolume, but no read has succeeded yet.
   */
  readonly isPlacementUnread?: boolean | undefined;
};

export type ObservedNode = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The taints that keep pods away. A cordon counts as a taint. */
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
  /**
   * A person has created the claim again. Only the member's start shows whether it has the data.
   */
  | { readonly kind: 'recreated'; readonly claimName: string };
