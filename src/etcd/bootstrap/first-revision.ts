import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import type { Backend, ReadTxn } from '../backend/backend.ts';
import type { Boot } from './boot.ts';

/**
 * The revision that the cluster began with, in every member's store: 1, or that of the snapshot
 * that was restored. A restored cluster may have the ids of the former one, and a member that is
 * left of that has the longer log: elected, it would bring the old data back. Members that know of
 * different first revisions do not speak raft with each other.
 *
 * It is noted before there is a leader, whatever restored the store. A member that joins is told by
 * the others. Go etcd and older data have none, and nothing is compared then.
 */
const key = utf8Bytes('firstRevision');

/** Of a cluster that is founded without data. */
export const emptyRevision = 1;

export function readFirstRevision(txn: ReadTxn): number | undefined {
  const text = txn.get('local', key);
  return text === undefined ? undefined : Number(utf8Text(text));
}

type NotingState = {
  readonly backend: Backend;
  readonly store: { readonly currentRevision: number };
};

/** Durable before the member speaks to the others: the log does not bring it back. */
export async function noteFirstRevision(
  { backend, store }: NotingState,
  { isUntried, firstRevision }: Pick<Boot, 'isUntried' | 'firstRevision'>,
): Promise<void> {
  const revision = isUntried ? store.currentRevision : firstRevision;
  if (revision === undefined || backend.read(readFirstRevision) === revision) return;
  backend.write((txn) => txn.put('local', key, utf8Bytes(String(revision))));
  await backend.checkpoint();
}

/** A leader's snapshot has etcd's buckets only. */
export function keepFirstRevision(from: Backend, to: Backend): void {
  const text = from.read((txn) => txn.get('local', key));
  if (text !== undefined) to.write((txn) => txn.put('local', key, text));
}
