import { emptyBytes } from '../../base/bytes.ts';
import type { Log } from '../../base/log.ts';
import type { ConfState, Snapshot } from '../../proto/generated/raftpb.ts';
import { formatId } from '../../proto/ids.ts';
import type { Backend } from '../storage/backend/backend.ts';
import { maybeDecodeStoreV2 } from '../storage/snap/store-v2.ts';
import type { Roster } from './membership/membership.ts';
import { repairRoster } from './membership/roster.ts';

/**
 * Gives a database that came with a raft snapshot the members of that snapshot. It changes nothing
 * unless the sender was etcd 3.5. Call it before the store gets its final name.
 */
export function applySnapshotMembers(backend: Backend, snapshot: Snapshot, log: Log): void {
  const confState = snapshot.metadata?.confState;
  if (confState === undefined || confState.voters.length === 0) return;
  applyMembers(backend, storeV2Of(snapshot, log), confState, log);
}

/**
 * Copies the members from a snapshot's outline (its state without the keys) to the fully loaded
 * state. They cannot be derived again, because the snapshot's raft message is not stored.
 */
export function copyMembers(outline: Backend, whole: Backend): void {
  whole.write((txn) => {
    for (const bucket of ['members', 'members_removed', 'meta'] as const) {
      for (const [key] of Array.from(txn.range(bucket, emptyBytes, undefined)))
        txn.delete(bucket, key);
      const entries = outline.read((from) => [...from.range(bucket, emptyBytes, undefined)]);
      for (const [key, value] of entries) txn.put(bucket, key, value);
    }
  });
}

/** The members in the snapshot's v2 tree, if it has any. */
export function storeV2Of({ data }: Snapshot, log: Log): Roster | undefined {
  const tree = maybeDecodeStoreV2(data);
  if (tree?.hasKeys === true) {
    log.warn('etcd has keys of its v2 API; etcd-ts neither keeps nor serves them');
  }
  return tree;
}

export function applyMembers(
  backend: Backend,
  tree: Roster | undefined,
  confState: ConfState,
  log: Log,
): void {
  const changed = backend.write((txn) => repairRoster(txn, tree, confState));
  if (changed.length === 0) return;
  log.info("corrected the member list in etcd's database from raft's configuration", {
    'member-ids': changed.map(formatId),
  });
}
