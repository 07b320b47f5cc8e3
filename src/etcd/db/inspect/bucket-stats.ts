import { crc32c } from '@node-rs/crc32';
import { compareBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { bareMessage } from '../../../proto/errors.ts';
import { keyOf } from '../../state/mvcc/key-value.ts';
import { KvHasher } from '../../state/mvcc/kv-hasher.ts';
import { type EtcdRevision, parseEtcdRevisionKey } from '../../state/mvcc/revision.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import type { BboltSource } from '../../storage/snap/bbolt-writer.ts';
import { KeyTable } from './key-table.ts';
import { NewestRecords } from './newest-records.ts';

/** The figures of `etcdutl snapshot status`, except for the size. */
export type BucketStats = {
  readonly hash: number;
  /** The revision of the last record. */
  readonly revision: number;
  readonly totalKey: number;
  /** Empty before etcd 3.6. */
  readonly version: string;
};

export function bucketStats(source: BboltSource): BucketStats {
  let hash = 0;
  let revision = 0;
  let version = '';
  const keys = new KeyTable();
  for (const bucket of sortedBuckets(source)) {
    const { name } = bucket;
    hash = crc32c(utf8Bytes(name), hash);
    for (const [key, value] of bucket.entries()) {
      hash = crc32c(value, crc32c(key, hash));
      if (name === 'meta' && utf8Text(key) === 'storageVersion') version = utf8Text(value);
      if (name !== 'key') continue;
      const record = recordOf(key, value);
      revision = record.main;
      keys.note(record.key, record, record.tombstone);
    }
  }
  return { hash, revision, totalKey: keys.liveCount, version };
}

type Record = EtcdRevision & { readonly key: Uint8Array };

export type HashKvStats = {
  readonly hash: number;
  readonly hashRevision: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
};

/**
 * Computes etcd's HashKV; revision 0 means the newest. Records up to the compacted revision count
 * only if they are live at the requested revision, so members agree however far their compaction
 * has progressed. If no key is live, all records count.
 */
export function hashKvOfBuckets(source: BboltSource, wanted: number): HashKvStats {
  // Without a compaction every record counts, so the newest record of each key need not be found
  // first.
  const isCompacted = compactRevisionOf(source) >= 0;
  return (isCompacted ? hashAndCount(source, wanted) : hashPass(source, wanted)).figures;
}

/** `hashKvOfBuckets`, with the number of keys that a member counts at that revision. */
export function hashAndCount(
  source: BboltSource,
  wanted: number,
): { readonly figures: HashKvStats; readonly keys: number } {
  const newest = new NewestRecords();
  for (const [key, value] of entriesOf(source, 'key')) {
    const record = recordOf(key, value);
    if (wanted > 0 && record.main > wanted) break;
    newest.note(record.key, record);
  }
  const { figures, keys, isAnyLive } = hashPass(source, wanted, newest);
  return { figures: isAnyLive ? figures : hashPass(source, wanted).figures, keys };
}

/** Without `newest`, every record counts as live. */
function hashPass(source: BboltSource, wanted: number, newest?: NewestRecords) {
  const compactRevision = compactRevisionOf(source);
  if (wanted > 0 && wanted < compactRevision) {
    throw new DbRefusal(bareMessage('Compacted'));
  }
  const feed = new KvHasher();
  let current = Math.max(1, compactRevision);
  let keys = 0;
  let isAnyLive = false;
  for (const [key, value] of entriesOf(source, 'key')) {
    const record = recordOf(key, value);
    const { main, sub, tombstone } = record;
    current = Math.max(current, main);
    if (wanted > 0 && main > wanted) break;
    const isLive = newest === undefined || (!tombstone && newest.isNewest(record.key, record));
    isAnyLive ||= isLive;
    // `restore --bump-revision` leaves a record with an empty key, which a member does not count.
    if (isLive && record.key.length > 0) keys += 1;
    if (main === compactRevision && tombstone) continue;
    if (main > compactRevision || isLive) feed.record(main, sub, tombstone, value);
  }
  if (wanted > current) throw new DbRefusal(bareMessage('FutureRev'));
  const figures = {
    hash: feed.sum(),
    hashRevision: wanted === 0 ? current : wanted,
    compactRevision,
  };
  return { figures, keys, isAnyLive };
}

/** The compacted revision after the next start, which resumes an unfinished compaction. */
function compactRevisionOf(source: BboltSource): number {
  let newest = -1;
  for (const [key, value] of entriesOf(source, 'meta')) {
    if (!utf8Text(key).endsWith('CompactRev')) continue;
    newest = Math.max(newest, parsedRevision('meta', key, value).main);
  }
  return newest;
}

function sortedBuckets(source: BboltSource): BboltSource['buckets'] {
  return [...source.buckets].sort((a, b) => compareBytes(utf8Bytes(a.name), utf8Bytes(b.name)));
}

function entriesOf(source: BboltSource, name: string): Iterable<readonly [Uint8Array, Uint8Array]> {
  return source.buckets.find((known) => known.name === name)?.entries() ?? [];
}

function recordOf(key: Uint8Array, value: Uint8Array): Record {
  const { main, sub, tombstone } = parsedRevision('key', key, key);
  try {
    return { main, sub, tombstone, key: keyOf(value) };
  } catch (cause) {
    throw damagedEntry('key', key, cause);
  }
}

function parsedRevision(bucketName: string, key: Uint8Array, bytes: Uint8Array): EtcdRevision {
  try {
    return parseEtcdRevisionKey(bytes);
  } catch (cause) {
    throw damagedEntry(bucketName, key, cause);
  }
}

/** The caller adds the file name. */
function damagedEntry(bucketName: string, key: Uint8Array, cause: unknown): Error {
  const at = Buffer.from(key).toString('hex');
  return new Error(`bucket ${bucketName}, entry ${at} cannot be read`, { cause });
}
