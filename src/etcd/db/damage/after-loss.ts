/** Finishes a salvaged store that has lost versions of keys. */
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

export const replayFlag: Flag = {
  name: 'replay-anyway',
  type: 'bool',
  about: "apply the log's last transactions although lost keys may change their outcome",
};

/**
 * Applies the rest of the log, and then bumps the revision, as a quorum recovery does. Clients have
 * seen the lost versions, and only a compaction makes them list again. Returns the new revision.
 *
 * The log comes first, because its transactions compare revisions from before the bump. All of it
 * is applied, since this member must be the only one from now on.
 */
export async function finishAfterLoss(
  backend: Backend,
  changed: ChangedKeys,
  member: DataDir | undefined,
  replaysAnyway: boolean,
): Promise<number> {
  const revisionNow = (): number => Math.max(1, ...Object.values(backend.read(readRevisionMarks)));
  // If the newest versions are lost, the log's entries must still get the revisions that they had.
  if (changed.lastRevision > revisionNow()) {
    backend.write((txn) => bumpRevision(txn, changed.lastRevision));
  }
  if (member !== undefined && (await nodeDisk.exists(member.wal))) {
    const tail = await readTail(member.wal, backend.read(readApplied), nodeDisk);
    const isAffected = changed.count > 0 || !changed.isComplete;
    if (isAffected && !replaysAnyway) refuseConditions(tail.entries);
    await replayLog(
      backend,
      { ...tail, commit: tail.entries.at(-1)?.index ?? 0 },
      {
        leaseTtlSecondsMin: leaseTtlSecondsMin(electionTimeoutMsDefault),
        learnersMax: await readLearnersMax(member, nodeDisk),
      },
    );
  }
  const revision = revisionNow() + revisionBump;
  backend.write((txn) => bumpRevision(txn, revision));
  await backend.checkpoint();
  return revision;
}

/** A transaction that compared a lost version could now take its other branch, and lose its writes. */
function refuseConditions(entries: readonly Entry[]): void {
  const isConditional = ({ type, data }: Entry): boolean =>
    type === EntryType.EntryNormal && decodeInternalRaftRequest(data).txn !== undefined;
  const count = entries.filter(isConditional).length;
  if (count === 0) return;
  throw new DbRefusal(
    `the log has ${plural(count, 'transaction')} that the store has not applied, and the lost keys ` +
      'could change the outcome: start the member on its old data and stop it, which applies ' +
      `the log. If it cannot start, add --${replayFlag.name}`,
  );
}
