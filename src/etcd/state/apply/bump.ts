/**
 * Applies the entries that move the revision forward, past the revisions of writes that the cluster
 * has lost.
 */
import type { RevisionRaise } from '../../../proto/generated/replicapb.ts';
import type { CompactionJob } from '../mvcc/compaction.ts';
import type { ApplyContext } from './context.ts';

export type Bump = { readonly revision: number; readonly bumpedRevision: number };

/**
 * Moves to `revision`, and compacts the earlier ones. Clients may have seen those revisions with
 * other writes, so their watches must end and not skip the new writes.
 */
export function bumpTo({ state, write }: ApplyContext, revision: number): CompactionJob {
  const bumpedFrom = write.revision;
  const compaction = state.store.bump(write.txn, revision);
  write.next();
  return { ...compaction, bumpedFrom };
}

/**
 * Applies a request to raise the revision. A repeated request changes nothing. Neither does a
 * request on a replica (a live copy of another cluster), which must keep that cluster's revisions.
 */
export function applyRaise(
  context: ApplyContext,
  { revision }: RevisionRaise,
): CompactionJob | undefined {
  const isDue = context.write.revision < revision && !context.state.replica.isActive;
  return isDue ? bumpTo(context, revision) : undefined;
}
