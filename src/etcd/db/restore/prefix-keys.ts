/**
 * Finds the live keys of one prefix in a snapshot, which has its keys in the order of revisions.
 */
import { placeUnder } from '../../../base/key-prefix.ts';
import { keyOf } from '../../state/mvcc/key-value.ts';
import { parseEtcdRevisionKey } from '../../state/mvcc/revision.ts';
import type { BboltFile } from '../../storage/snap/bbolt-reader.ts';
import { KeyTable } from '../inspect/key-table.ts';
import { type Entry, type LaterHistory, withLaterHistory } from './later-history.ts';

export type PrefixKeys = {
  readonly count: number;
  /**
   * True if the prefix lacks its last slash and so matches neighbouring prefixes. For example, `/a`
   * matches `/a/x`, and also `/ab/x`.
   */
  readonly hasNeighbours: boolean;
  /** Whether this entry of etcd's bucket `key` is the present value of one of the keys. */
  has(entry: Entry): boolean;
};

/** Reads all of etcd's bucket `key` once, and holds the names of the prefix's keys in memory. */
export function findPrefixKeys(
  file: Pick<BboltFile, 'entries'>,
  history: LaterHistory | undefined,
  prefix: Uint8Array,
): PrefixKeys {
  const [itself, below, beside] = [new KeyTable(), new KeyTable(), new KeyTable()];
  const tables = { itself, below, beside };
  const tableOf = (key: Uint8Array): KeyTable | undefined => {
    // An earlier restore with `--bump-revision` has left a record without a key.
    const place = key.length === 0 ? undefined : placeUnder(prefix, key);
    return place && tables[place];
  };
  for (const [at, record] of withLaterHistory(file.entries('key'), history)) {
    const [key, revision] = [keyOf(record), parseEtcdRevisionKey(at)];
    tableOf(key)?.note(key, revision, revision.tombstone);
  }
  return {
    count: itself.liveCount + below.liveCount + beside.liveCount,
    hasNeighbours: below.liveCount > 0 && beside.liveCount > 0,
    has([at, record]) {
      const [key, revision] = [keyOf(record), parseEtcdRevisionKey(at)];
      return !revision.tombstone && tableOf(key)?.isNewest(key, revision) === true;
    },
  };
}
