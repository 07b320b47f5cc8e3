import { type History, sharedWith } from './histories.ts';
import { currentOf, lastStoredMs } from './lines.ts';

/**
 * Finds the current history that branched from a cluster at `revision` or later. Data of that
 * cluster at `revision` then holds nothing that the history lacks. If there are several such
 * histories, returns the one that was written last.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. A
 * history is current unless it was replaced or given up (lines.ts).
 */
export function successorOf(
  all: readonly History[],
  clusterId: string,
  revision: number,
): History | undefined {
  const own = all.filter((one) => one.clusterId === clusterId);
  // Recovery from a lost quorum begins a new history but keeps the cluster's ID. The caller's data
  // may itself belong to such a history, which is then not its successor.
  const isOwn = (one: History): boolean => own.includes(one) && one.end <= revision;
  const continues = (later: History): boolean =>
    own.some((one) => one.id < later.id && sharedWith(all, later, one.id) >= revision);
  return currentOf(all)
    .filter((one) => !isOwn(one) && continues(one))
    .toSorted((a, b) => lastStoredMs(a) - lastStoredMs(b))
    .at(-1);
}
