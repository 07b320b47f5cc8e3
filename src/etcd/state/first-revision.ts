import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import type { Backend, ReadTxn } from '../storage/backend/backend.ts';

/**
 * The key under which the store records the revision that the cluster started with: 1, or that of a
 * restored snapshot. A restored cluster may reuse the old cluster's ids. A leftover old member has
 * the longer log and, if elected, would bring the old data back. Members with different first
 * revisions therefore exchange no raft messages.
 *
 * Every member records it before there is a leader, whichever tool restored the store. A joining
 * member learns it from its peers. Go etcd and older data lack it, and then nothing is compared.
 */
const key = utf8Bytes('firstRevision');

/** The first revision of a cluster founded without data. */
export const emptyRevision = 1;

export function readFirstRevision(txn: ReadTxn): number | undefined {
  const text = txn.get('local', key);
  return text === undefined ? undefined : Number(utf8Text(text));
}

type NotingState = {
  readonly backend: Backend;
  readonly store: { readonly currentRevision: number };
};

type Start = { readonly hasSeenNoLeader: boolean; readonly firstRevision?: number | undefined };

/** Records the first revision durably before peers are contacted: replay cannot restore it. */
export async function recordFirstRevision(
  { backend, store }: NotingState,
  { hasSeenNoLeader, firstRevision }: Start,
): Promise<void> {
  const revision = hasSeenNoLeader ? store.currentRevision : firstRevision;
  if (revision === undefined || backend.read(readFirstRevision) === revision) return;
  backend.write((txn) => txn.put('local', key, utf8Bytes(String(revision))));
  await backend.checkpoint();
}

/** Copies the first revision to a new state, because a snapshot holds only etcd's buckets. */
export function copyFirstRevision(from: Backend, to: Backend): void {
  const text = from.read((txn) => txn.get('local', key));
  if (text !== undefined) to.write((txn) => txn.put('local', key, text));
}
