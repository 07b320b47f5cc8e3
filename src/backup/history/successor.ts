import { type History, sharedWith } from './histories.ts';
import { currentOf, lastStoredMs } from './lines.ts';

/**
 * The current history that continues a cluster from this revision or from a later revision. Data at
 * that revision then holds nothing that the history lacks. If there are several such histories,
 * this is the last written.
 */
export function successorOf(
  all: readonly History[],
  clusterId: string,
  revision: number,
): History | undefined {
  const own = all.filter((one) => one.clusterId === clusterId);
  // A recovery keeps the cluster's ID, so the data may itself belong to such a later history.
  const isOwn = (one: History): boolean => own.includes(one) && one.end <= revision;
  const continues = (later: History): boolean =>
    own.some((one) => one.id < later.id && sharedWith(all, later, one.id) >= revision);
  return currentOf(all)
    .filter((one) => !isOwn(one) && continues(one))
    .toSorted((a, b) => lastStoredMs(a) - lastStoredMs(b))
    .at(-1);
}
