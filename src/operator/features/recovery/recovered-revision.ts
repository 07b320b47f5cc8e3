/** The survivor bumps its revision by itself, unless its image is older than 0.7.0. */

import { revisionBump } from '../../../base/revision-bump.ts';
import type { DataLossStatus, QuorumLossStatus } from '../../api/cluster/recovery.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import type { PlanInput } from '../../core/step.ts';
import { keptImage, recoversWithoutBump } from '../../core/template/data-format.ts';

/** Writes alone rarely put two revisions of a cluster this far apart. */
function isBumpAhead(revision: number, other: number): boolean {
  return revision - other >= revisionBump / 2;
}

function hasOldImage(input: PlanInput, { survivor }: QuorumLossStatus): boolean {
  return recoversWithoutBump(input, (keptImage(input, survivor) ?? input.state.template).image);
}

/**
 * A survivor that has missed an earlier bump, as on a reverted volume, must count from the
 * cluster's revision. Others get no such flag, because a tag may hide a server that refuses it.
 */
export function bumpFromOf(input: PlanInput, loss: QuorumLossStatus): number | undefined {
  const { highestRevision = 0 } = input.cluster.status ?? {};
  const isNeeded = isBumpAhead(highestRevision, loss.revision) && !hasOldImage(input, loss);
  return isNeeded ? highestRevision : undefined;
}

/** For the offer of a recovery; '' if there is nothing to warn of. */
export function oldImageNotice(input: PlanInput, loss: QuorumLossStatus): string {
  return hasOldImage(input, loss)
    ? '. An image before 0.7.0 uses the lost revisions again: set a newer one first, or restart all clients afterwards'
    : '';
}

/** What a finished recovery means for clients. The revision tells, whatever the image's tag was. */
export function clientNotice({ cluster, state }: PlanInput, loss: DataLossStatus): string {
  if (isReplica(cluster))
    return 'A replica keeps its revision, and gets those writes from its source again';
  const revision = state.leader?.report?.revision ?? cluster.status?.highestRevision ?? 0;
  return isBumpAhead(revision, loss.revision)
    ? 'The revision was bumped, so earlier watches end as compacted'
    : 'The revision was not bumped, so earlier watches may skip writes: restart all clients';
}
