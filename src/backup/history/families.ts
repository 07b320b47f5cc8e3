/**
 * Groups histories into families, without I/O. A history is one unbroken sequence of a cluster's
 * revisions; a restore begins a new one.
 *
 * A tenant is moved by restoring one key prefix of a cluster into a new cluster. The new cluster
 * may back up to the same folder or bucket as the old one. Its histories then form a family of
 * their own, which neither replaces the old cluster's histories nor competes with them. Otherwise a
 * restore of the latest data could give one tenant's keys in place of all keys.
 */
import type { History } from './histories.ts';

/**
 * The histories in the family of `history`. If `history` is not given, the result has the histories
 * of all clusters that did not begin as a moved tenant.
 */
export function familyOf(all: readonly History[], history?: History): readonly History[] {
  const moved = movedIn(all);
  const own = history && moved.get(history.id);
  return all.filter(({ id }) => moved.get(id)?.clusterId === own?.clusterId);
}

/** The histories of a cluster's family. `backup save` and `backup stream` report only these. */
export function familyOfCluster(all: readonly History[], id: string): readonly History[] {
  const last = all.findLast(({ clusterId }) => clusterId === id);
  return familyOf(all, last);
}

/** The ID of the cluster that this history's family was moved out of. */
export function movedFromOf(all: readonly History[], { id }: History): string | undefined {
  return movedIn(all).get(id)?.movedFrom;
}

/**
 * Maps the ID of each history of a moved cluster, or of its successors, to the history that the
 * move began.
 */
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
