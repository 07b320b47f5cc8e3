/**
 * The revision after a recovery from a lost quorum. The surviving member bumps its revision: it
 * adds the large number `revisionBump`, so that clients see no revision twice.
 */

import { revisionBump } from '../../../base/revision-bump.ts';
import type { DataLossStatus, QuorumLossStatus } from '../../api/cluster/recovery.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import type { PlanInput } from '../../core/step.ts';

/**
 * Whether `revision` is ahead of `other` by a bump. Writes alone rarely put two revisions of a
 * cluster this far apart.
 */
function isBumpAhead(revision: number, other: number): boolean {
  return revision - other >= revisionBump / 2;
}

/**
 * A survivor that has missed an earlier bump, such as on a reverted volume, must count its bump
 * from the cluster's highest revision.
 */
export function bumpFromOf(input: PlanInput, loss: QuorumLossStatus): number | undefined {
  const { highestRevision = 0 } = input.cluster.status ?? {};
  return isBumpAhead(highestRevision, loss.revision) ? highestRevision : undefined;
}

/**
 * What a finished recovery means for clients. The revision shows whether there was a bump, whatever
 * the image's tag was.
 */
export function clientNotice({ cluster, state }: PlanInput, loss: DataLossStatus): string {
  if (isReplica(cluster))
    return 'A replica keeps its revision, and gets those writes from its source again';
  const revision = state.leader?.report?.revision ?? cluster.status?.highestRevision ?? 0;
  return isBumpAhead(revision, loss.revision)
    ? 'The revision was bumped, so earlier watches end as compacted'
    : 'The revision was not bumped, so earlier watches may skip writes: restart all clients';
}
