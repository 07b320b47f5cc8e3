/**
 * A replica is a cluster that is kept as a live copy of another cluster, its source. This file
 * turns a revision of the source into a step: the part of a `Replay` call that makes the replica
 * apply that revision.
 */

import { afterKey, compareBytes, equalBytes, latin1Text } from '../base/bytes.ts';
import type { Revision } from '../client/change-feed.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { RevisionInit } from '../proto/generated/replicapb.ts';
import type { Replica } from './sides.ts';

/**
 * From this many deletions on, it is worth two reads of the replica to find out whether one range
 * or one lease can replace their list.
 */
const manyDeletions = 1_000;
/** The tags, lengths and numbers of an encoded change are at most this. */
const changeOverheadBytes = 48;
/**
 * If the list of a revision's changes is larger than this, it is worth more reads to replace even a
 * part of the list by a range.
 */
const listBytesUsualMax = 16 * 1024 * 1024;

export function wholeStep({ revision, atMs, changes }: Revision): RevisionInit {
  return { revision, atMs, changes };
}

/** An upper bound for the encoded size of the changes in a step. */
export function wholeBytes({ changes }: Pick<Revision, 'changes'>): number {
  let bytes = 0;
  for (const { key, value, isDeleted } of changes)
    bytes += key.length + (isDeleted ? 12 : value.length + changeOverheadBytes);
  return bytes;
}

export function mayBeShort({ changes }: Revision): boolean {
  return changes.length >= manyDeletions && changes.every(({ isDeleted }) => isDeleted);
}

type Step = RevisionInit & Pick<Revision, 'changes'>;

/**
 * Replaces many deletions by one range or one lease, if that has exactly the same keys in the same
 * order. Listing every key would block the replica's log for seconds. The replica must be at the
 * preceding revision.
 */
export async function shortestStep(replica: Replica, next: Revision): Promise<Step> {
  const { revision, atMs, changes } = next;
  const isLong = wholeBytes(next) > listBytesUsualMax;
  const keys = isLong || mayBeShort(next) ? leadingDeletions(next) : [];
  if (keys.length === 0 || (!isLong && keys.length < changes.length))
    return { revision, atMs, changes };
  const rangeOf = (count: number) => {
    return { key: keys[0] as Uint8Array, rangeEnd: afterKey(keys[count - 1] as Uint8Array) };
  };
  const read = (count: number) => {
    const request = { ...rangeOf(count), serializable: true, revision: revision - 1, limit: 1 };
    return replica.connection.call(methods.KV.Range, request, replica.deadline);
  };
  const withRange = (count: number): Step => {
    return { revision, atMs, deletedRange: rangeOf(count), changes: changes.slice(count) };
  };
  const { count, kvs } = await read(keys.length);
  if (count === keys.length) return withRange(count);
  const lease = kvs[0]?.lease ?? 0n;
  if (keys.length === changes.length && lease !== 0n && (await hasExactly(replica, lease, keys)))
    return { revision, atMs, revokedLease: lease, changes: [] };
  // The revision deletes several ranges, with surviving keys between them. Search for the end of
  // the first range.
  let [exact, tooWide] = [0, isLong ? keys.length : 0];
  while (tooWide - exact > 1) {
    const middle = Math.floor((exact + tooWide) / 2);
    if ((await read(middle)).count === middle) exact = middle;
    else tooWide = middle;
  }
  return exact === 0 ? { revision, atMs, changes } : withRange(exact);
}

/**
 * Returns the deletions at the start of the revision, as long as their keys ascend. Only those can
 * be replaced by a range, because members apply the range before the listed changes, and the order
 * is part of the hash. The list ends before a key that the revision puts again, because members
 * check the listed changes against the keys as they were before the range was deleted.
 */
function leadingDeletions({ changes }: Revision): readonly Uint8Array[] {
  const puts = changes.filter(({ isDeleted }) => !isDeleted);
  const putKeys = new Set(puts.map(({ key }) => latin1Text(key)));
  const keys: Uint8Array[] = [];
  for (const { key, isDeleted } of changes) {
    const last = keys.at(-1);
    if (!isDeleted || (last !== undefined && compareBytes(last, key) >= 0)) break;
    if (putKeys.size > 0 && putKeys.has(latin1Text(key))) break;
    keys.push(key);
  }
  return keys;
}

async function hasExactly(replica: Replica, ID: bigint, keys: readonly Uint8Array[]) {
  const { connection, deadline } = replica;
  const lease = await connection.call(methods.Lease.LeaseTimeToLive, { ID, keys: true }, deadline);
  const attached = lease.keys.toSorted(compareBytes);
  return (
    attached.length === keys.length &&
    attached.every((key, at) => equalBytes(key, keys[at] as Uint8Array))
  );
}

/**
 * Whether the replica agrees with the source on the last change of a revision that it has already
 * replayed.
 */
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
