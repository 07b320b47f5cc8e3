/**
 * A cluster that was moved out of another by a key prefix may back up to that one's destination.
 * Its histories then are a family of their own, which neither replaces nor rivals the others: the
 * latest data there must never be one tenant's in place of all. No I/O.
 */
import type { History } from './histories.ts';

/** The histories of this one's family. Without one, those of the clusters that were not moved. */
export function familyOf(all: readonly History[], history?: History): readonly History[] {
  const moved = movedIn(all);
  const own = history && moved.get(history.id);
  return all.filter(({ id }) => moved.get(id)?.clusterId === own?.clusterId);
}

/** What a cluster's saves and its stream report of the destination. */
export function familyOfCluster(all: readonly History[], id: string): readonly History[] {
  const last = all.findLast(({ clusterId }) => clusterId === id);
  return familyOf(all, last);
}

/** The ID of the cluster that this history's family was moved out of. */
export function movedFromOf(all: readonly History[], { id }: History): string | undefined {
  return movedIn(all).get(id)?.movedFrom;
}

/** For each history of a moved cluster or its successors, by ID: the one that the move began. */
function movedIn(all: readonly History[]): ReadonlyMap<string, History> {
  const moved = new Map<string, History>();
  const firstOfCluster = new Map<string, string>();
  for (const one of all) {
    const first = firstOfCluster.get(one.clusterId) ?? one.id;
    firstOfCluster.set(one.clusterId, first);
    const start = one.movedFrom === undefined ? moved.get(one.parent?.history ?? first) : one;
    if (start !== undefined) moved.set(one.id, start);
  }
  return moved;
}
