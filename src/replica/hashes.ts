/**
 * Compares a replica with the cluster that it copies, its source, by HashKV. Two hashes are
 * comparable only if both clusters have the same compacted revision.
 */
import { deadlineOf, hashDeadlineOf, refusedOnly } from '../backup/source/source.ts';
import { hasEtcdError } from '../client/call-error.ts';
import type { Connection } from '../client/connection.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { HashKVResponse } from '../proto/generated/etcdserverpb.ts';
import { formatId } from '../proto/ids.ts';
import type { Reach } from './leases.ts';
import { requireSource, type Sides } from './sides.ts';

export type Verdict = {
  readonly kind: 'equal' | 'different' | 'unverified';
  readonly revision: number;
  /** Empty if they are equal. */
  readonly why: string;
};

/**
 * Compares the hashes that both sides have kept from an earlier compaction. Neither side reads its
 * keys for this, because a member without such a hash refuses the revision as compacted.
 */
export async function compareKept(
  { source, replica }: Sides,
  connection: Connection,
  revision: number,
): Promise<Verdict> {
  const { HashKV } = methods.Maintenance;
  const theirs = await connection.call(HashKV, { revision }, deadlineOf(source)).catch(refusedOnly);
  const ours = await replica.hash(revision).catch(refusedOnly);
  if (theirs !== undefined && ours !== undefined) return judge(revision, theirs, ours);
  const side = theirs === undefined ? 'source' : 'replica';
  const why = `the ${side} has kept no hash of its compaction at revision ${revision}`;
  return { kind: 'unverified', revision, why };
}

/**
 * Hashes all keys on both sides. A Go member applies no writes meanwhile. The verdict `different`
 * is certain, even while the source takes writes and compacts.
 */
export async function compareAll(
  { source, replica }: Sides,
  connection: Connection,
  reach: Reach,
): Promise<Verdict> {
  const deadline = hashDeadlineOf(source, replica.storeBytes);
  const theirs = await connection.call(methods.Maintenance.HashKV, { revision: 0 }, deadline);
  // The client may have reconnected to another cluster that has taken over the address.
  requireSource(replica.record, formatId(theirs.header?.clusterId ?? 0n));
  const { compactRevision } = theirs;
  const revision = revisionOf(theirs);
  await reach(revision);
  if (compactRevision > replica.compactRevision)
    await replica.replay([{ compaction: { revision: compactRevision } }]);
  // If the revision is the compacted one, ask for 0, the latest. Asked for its compacted revision
  // by number, a member returns the hash that it kept from that compaction.
  const ours = await replica.hash(revision === compactRevision ? 0 : revision).catch(refusedOnly);
  const unverified = (why: string): Verdict => ({ kind: 'unverified', revision, why });
  if (ours === undefined || revisionOf(ours) !== revision)
    return unverified(`the replica has moved on from revision ${revision}`);
  const verdict = judge(revision, theirs, ours);
  if (verdict.kind !== 'different') return verdict;
  // Without a live key, Go etcd also hashes the records that a compaction has yet to delete.
  for (const side of [replica.connection, connection])
    if (await showsKey(side, revision, hashDeadlineOf(source, replica.storeBytes))) return verdict;
  return unverified(
    `neither side shows a key at revision ${revision}, and the hash of an empty source changes while it compacts`,
  );
}

/**
 * Whether the side has a live key at the revision. Also false if that revision has been compacted.
 */
async function showsKey(side: Connection, revision: number, deadline: number): Promise<boolean> {
  const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), countOnly: true };
  const asking = side.call(methods.KV.Range, { ...all, revision, serializable: true }, deadline);
  return ((await asking.catch(refusedOnly))?.count ?? 0) > 0;
}

/** Before etcd 3.6, only the header has the revision of the hash. */
function revisionOf({ hashRevision, header }: HashKVResponse): number {
  return hashRevision || (header?.revision ?? 0);
}

function judge(revision: number, theirs: HashKVResponse, ours: HashKVResponse): Verdict {
  if (theirs.compactRevision !== ours.compactRevision) {
    const why = `the hashes of revision ${revision} follow different compactions`;
    return { kind: 'unverified', revision, why };
  }
  if (theirs.hash === ours.hash) return { kind: 'equal', revision, why: '' };
  const why = `its hash at revision ${revision} is ${ours.hash}, and the source's is ${theirs.hash}`;
  return { kind: 'different', revision, why };
}

/**
 * Finds the source's compacted revision, if it is beyond `known`. No call returns it cheaply, so
 * this is a binary search for the first revision that can be read. A compaction during the search
 * makes the result too low.
 */
export async function laterCompaction(
  { source }: Sides,
  connection: Connection,
  known: number,
  currentRevision: number,
): Promise<number | undefined> {
  const isCompacted = (revision: number): Promise<boolean> => {
    const request = { key: Uint8Array.of(0), revision, serializable: true, countOnly: true };
    return connection.call(methods.KV.Range, request, deadlineOf(source)).then(
      () => false,
      (error: unknown) => hasEtcdError(error, 'Compacted') || Promise.reject(error),
    );
  };
  let [gone, kept] = [Math.max(known, 1), currentRevision];
  if (gone >= kept || !(await isCompacted(gone))) return undefined;
  while (kept - gone > 1) {
    const middle = Math.floor((gone + kept) / 2);
    if (await isCompacted(middle)) gone = middle;
    else kept = middle;
  }
  return kept;
}
