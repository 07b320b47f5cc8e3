/** Turns a revision of the source into the step that replays it. */
import type { Revision } from '../backup/stream/change-feed.ts';
import { afterKey, compareBytes, equalBytes } from '../base/bytes.ts';
import { methods } from '../etcd/proto/generated/descriptors.ts';
import type { RevisionInit } from '../etcd/proto/generated/replicapb.ts';
import type { Replica } from './sides.ts';

/** From this many deletions on, a short form is worth two reads. */
const manyDeletions = 1_000;
/** The tags, lengths and numbers of an encoded change are at most this. */
const changeOverheadBytes = 48;

export function wholeStep({ revision, atMs, changes }: Revision): RevisionInit {
  return { revision, atMs, changes };
}

/** At least the size of `wholeStep`. */
export function wholeBytes({ changes }: Revision): number {
  let bytes = 0;
  for (const { key, value, isDeleted } of changes)
    bytes += key.length + (isDeleted ? 12 : value.length + changeOverheadBytes);
  return bytes;
}

export function mayBeShort({ changes }: Revision): boolean {
  return changes.length >= manyDeletions && changes.every(({ isDeleted }) => isDeleted);
}

/**
 * Names many deletions as a range or a lease, if that has exactly their keys in their order. The
 * replica must be at the revision before. Listing every key would hold up its log for seconds.
 */
export async function shortStep(
  replica: Replica,
  next: Revision,
): Promise<RevisionInit | undefined> {
  const { connection } = replica;
  const { revision, atMs } = next;
  const keys = next.changes.map(({ key }) => key);
  const [first, last] = [keys[0] as Uint8Array, keys.at(-1) as Uint8Array];
  if (keys.some((key, at) => at > 0 && compareBytes(keys[at - 1] as Uint8Array, key) >= 0))
    return undefined;
  const deletedRange = { key: first, rangeEnd: afterKey(last) };
  const before = { serializable: true, revision: revision - 1, limit: 1 };
  const { count, kvs } = await connection.call(
    methods.KV.Range,
    { ...deletedRange, ...before },
    replica.deadline,
  );
  if (count === keys.length) return { revision, atMs, deletedRange };
  const ID = kvs[0]?.lease ?? 0n;
  if (ID === 0n) return undefined;
  const { LeaseTimeToLive } = methods.Lease;
  const lease = await connection.call(LeaseTimeToLive, { ID, keys: true }, replica.deadline);
  const attached = lease.keys.toSorted(compareBytes);
  const isRevoked =
    attached.length === keys.length &&
    attached.every((key, at) => equalBytes(key, keys[at] as Uint8Array));
  return isRevoked ? { revision, atMs, revokedLease: ID } : undefined;
}

/** Whether the replica has the last change of a revision that it has already replayed. */
export async function hasSameEnd(
  replica: Replica,
  { revision, changes }: Revision,
): Promise<boolean> {
  const last = changes.at(-1);
  // A compaction at this revision may have left the source nothing to compare.
  if (last === undefined) return true;
  const request = { key: last.key, revision, serializable: true };
  const [kept] = (await replica.connection.call(methods.KV.Range, request, replica.deadline)).kvs;
  if (last.isDeleted) return kept === undefined;
  return (
    kept?.modRevision === revision &&
    kept.version === last.version &&
    equalBytes(kept.value, last.value)
  );
}
