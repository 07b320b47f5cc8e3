/**
 * Finishes a salvaged store (a copy of what was readable in a damaged store) that has lost versions
 * of keys, or the end of its log.
 */
import { revisionBump } from '../../../base/revision-bump.ts';
import { plural } from '../../../base/text/plural.ts';
import type { Flag } from '../../../command-line/flag-values.ts';
import { decodeInternalRaftRequest } from '../../../proto/generated/etcdserverpb.ts';
import { type Entry, EntryType } from '../../../proto/generated/raftpb.ts';
import {
  electionTimeoutMsDefault,
  leaseTtlSecondsMin,
  readTail,
  replayLog,
} from '../../bootstrap/conversion/replay-log.ts';
import { readApplied } from '../../state/apply/applied-index.ts';
import { bumpRevision } from '../../state/mvcc/bump-revision.ts';
import { readRevisionMarks } from '../../state/mvcc/compaction.ts';
import type { Backend } from '../../storage/backend/backend.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { readLearnersMax } from '../../storage/data-dir/learner-limit.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import type { ChangedKeys } from './changed-keys.ts';

/** The folder of the output's log, and the data directory that it was copied from. */
export type CopiedLog = { readonly wal: string; readonly member: DataDir };

export const replayFlag: Flag = {
  name: 'replay-anyway',
  type: 'bool',
  about: "apply the log's last transactions although lost keys may change their outcome",
};

/**
 * Applies the rest of the log and then bumps the revision (makes it jump ahead), as a quorum
 * recovery does. The bump is needed because clients have seen the lost versions, and only a
 * compaction makes them list again. Returns the revision before the bump.
 *
 * The log is applied first, because its transactions compare revisions from before the bump. All of
 * the log is applied, since this member must be the only member from now on.
 */
export async function finishAfterLoss(
  backend: Backend,
  changed: ChangedKeys | undefined,
  log: CopiedLog | undefined,
  replaysAnyway: boolean,
): Promise<number> {
  const revisionNow = (): number => Math.max(1, ...Object.values(backend.read(readRevisionMarks)));
  // If the newest versions are lost, the log's entries must still get the revisions that they had.
  if (changed !== undefined && changed.lastRevision > revisionNow()) {
    backend.write((txn) => bumpRevision(txn, changed.lastRevision));
  }
  if (log !== undefined) {
    const tail = await readTail(log.wal, backend.read(readApplied), nodeDisk);
    const isAffected = changed !== undefined && (changed.count > 0 || !changed.isComplete);
    if (isAffected && !replaysAnyway) refuseConditions(tail.entries);
    await replayLog(
      backend,
      { ...tail, commit: tail.entries.at(-1)?.index ?? 0 },
      {
        leaseTtlSecondsMin: leaseTtlSecondsMin(electionTimeoutMsDefault),
        learnersMax: await readLearnersMax(log.member, nodeDisk),
      },
    );
  }
  const revision = revisionNow();
  backend.write((txn) => bumpRevision(txn, revision + revisionBump));
  await backend.checkpoint();
  return revision;
}

/**
 * Refuses a log with transactions. A transaction that compared a lost version could now take its
 * other branch, and its writes would be lost.
 */
function refuseConditions(entries: readonly Entry[]): void {
  const isConditional = ({ type, data }: Entry): boolean =>
    type === EntryType.EntryNormal && decodeInternalRaftRequest(data).txn !== undefined;
  const count = entries.filter(isConditional).length;
  if (count === 0) return;
  throw new DbRefusal(
    `the log has ${plural(count, 'transaction')} that the store has not applied, and the lost ` +
      'keys could change the outcome: start the member on its old data and stop it, ' +
      `which applies the log. If it cannot start, add --${replayFlag.name}`,
  );
}
