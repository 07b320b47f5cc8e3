import { emptyBytes, equalBytes } from '../../../base/bytes.ts';
import { type Batch, type Cursor, copyBytes, IterableCursor } from '../../../base/cursor.ts';
import { type Bucket, cursorsOf, type Entry, type ReadTxn } from '../../storage/backend/backend.ts';
import { authRecords } from '../auth/auth-record.ts';
import { isTombstone, keyValueOf, keyValueOffset } from '../mvcc/history-record.ts';
import {
  etcdKeyBytes,
  etcdRevisionKey,
  mainOf,
  subOf,
  writeEtcdRevisionKey,
} from '../mvcc/revision.ts';
import { replicaKey } from '../replica/replica-role.ts';

/** etcd's buckets to be written as a bbolt file. */
export type BucketExport = {
  readonly buckets: readonly {
    readonly name: string;
    /** In ascending key order; may be called more than once. */
    readonly entries: () => Iterable<readonly [Uint8Array, Uint8Array]>;
    /** Yields the same entries as `entries`, but faster. */
    cursor?(sizesOnly?: boolean): Cursor;
  }[];
};

/**
 * The buckets that are the same here and in etcd. etcd's tenth bucket, `key`, is made from our
 * table `history`, which holds every version of every key.
 */
export const verbatimBuckets: readonly Bucket[] = [
  'alarm',
  'auth',
  'authRoles',
  'authUsers',
  'cluster',
  'lease',
  'members',
  'members_removed',
  'meta',
];

/** Sorts last in its bucket. */
const authRevisionKey = Buffer.from('authRevision');
const firstAuthRevision = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1);

/**
 * All of etcd's buckets, empty ones too, by name. The transaction must stay open while the result
 * is used. The record that marks a cluster as a replica of another cluster is exported only with
 * `isForMember`.
 */
export function exportBuckets(txn: ReadTxn, isForMember = false): BucketExport {
  const buckets = verbatimBuckets.map((name) => ({
    name: name as string,
    entries: () => entriesOf(txn, name, isForMember),
  }));
  buckets.push({ name: 'key', entries: () => exportHistory(txn) });
  return { buckets: buckets.sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

/**
 * `exportBuckets` with cursors; call it directly after `pin()`. A cursor can be abandoned halfway,
 * whereas an unfinished range keeps lmdb's transaction open, and with it all old pages.
 */
export async function exportWithCursors(pin: ReadTxn, isForMember = false): Promise<BucketExport> {
  const open = await cursorsOf(pin);
  const buckets = exportBuckets(pin, isForMember).buckets.map(({ name, entries }) => {
    const cursor = (sizesOnly = false): Cursor => {
      if (name === 'key')
        return new KeyBucketCursor(open('history', { isUnverified: sizesOnly }), sizesOnly);
      // These buckets differ from etcd's and must be translated. They are small enough to copy,
      // since a member keeps them in memory anyway.
      const isTranslated = name.startsWith('auth') || name === 'meta';
      return isTranslated ? new IterableCursor([...entries()]) : open(name as Bucket);
    };
    return { name, entries, cursor };
  });
  return { buckets };
}

/** A larger record lies on pages of its own, so reading its header can mean a trip to the disk. */
const measuredBytesMax = 2_014;

/** Presents `history` as etcd's bucket `key`. */
class KeyBucketCursor implements Cursor {
  readonly #history: Cursor;
  readonly #putKey = etcdRevisionKey(0, 0, false);
  readonly #tombstoneKey = etcdRevisionKey(0, 0, true);
  /** The current record's header length and flags. */
  readonly #head = Buffer.alloc(2);
  key = this.#putKey;
  valueBytes = 0;
  spareBytes = 0;
  readonly #sizesOnly: boolean;
  /** The last key's revision. */
  #main = -1;
  #sub = 0;

  constructor(history: Cursor, sizesOnly: boolean) {
    this.#sizesOnly = sizesOnly;
    this.#history = history;
  }

  next(): boolean {
    const history = this.#history;
    if (!history.next()) return false;
    const isEstimated = history.valueBytes > measuredBytesMax;
    if (isEstimated && this.#sizesOnly) {
      this.key = this.#putKey;
      this.valueBytes = history.valueBytes;
      return true;
    }
    history.copyValue(this.#head, 0, 0, this.#head.length);
    const tombstone = isTombstone(this.#head);
    this.key = tombstone ? this.#tombstoneKey : this.#putKey;
    if (!this.#sizesOnly) this.#writeKey(history.key, 0, tombstone, this.key, 0);
    this.valueBytes = history.valueBytes - keyValueOffset(this.#head, 0);
    if (this.valueBytes < 0) throw new Error('a history record is shorter than its header');
    this.spareBytes = isEstimated ? history.valueBytes - this.valueBytes - Number(tombstone) : 0;
    return true;
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    const offset = keyValueOffset(this.#head, 0);
    this.#history.copyValue(target, at, offset + start, offset + end);
  }

  fill(batch: Batch): void {
    this.#history.skim?.((bytes, key, record, end) => {
      const start = record + keyValueOffset(bytes, record);
      if (end - record > measuredBytesMax || !(start < end)) return false;
      const tombstone = isTombstone(bytes, record);
      const keyBytes = tombstone ? etcdKeyBytes + 1 : etcdKeyBytes;
      const at = batch.reserve(keyBytes, end - start);
      if (at < 0 || this.#sizesOnly) return at >= 0;
      this.#writeKey(bytes, key, tombstone, batch.data, at);
      copyBytes(bytes, start, end, batch.data, at + keyBytes);
      return true;
    });
  }

  /** The file's writer does not see the keys that `fill` writes, so their order is checked here. */
  #writeKey(bytes: Uint8Array, key: number, tombstone: boolean, target: Buffer, at: number): void {
    const main = mainOf(bytes, key);
    const sub = subOf(bytes, key);
    if ((main - this.#main || sub - this.#sub) <= 0) throw new Error('the history is out of order');
    this.#main = main;
    this.#sub = sub;
    writeEtcdRevisionKey(target, at, main, sub, tombstone);
  }
}

function entriesOf(txn: ReadTxn, bucket: Bucket, isForMember: boolean): Iterable<Entry> {
  if (bucket === 'auth') return exportAuth(txn);
  if (bucket === 'meta' && !isForMember)
    return [...txn.range(bucket, emptyBytes, undefined)].filter(
      ([key]) => !equalBytes(key, replicaKey),
    );
  return isKeyedByName(bucket)
    ? authRecords(txn, bucket)
    : txn.range(bucket, emptyBytes, undefined);
}

/** True for buckets keyed by names, which can exceed the backend's key length. */
export function isKeyedByName(bucket: Bucket): bucket is 'authUsers' | 'authRoles' {
  return bucket === 'authUsers' || bucket === 'authRoles';
}

/** Adds the initial auth revision: etcd writes it on first start, etcd-ts only when it changes. */
function* exportAuth(txn: ReadTxn): Iterable<Entry> {
  yield* txn.range('auth', emptyBytes, undefined);
  if (txn.get('auth', authRevisionKey) === undefined) yield [authRevisionKey, firstAuthRevision];
}

function* exportHistory(txn: ReadTxn): Iterable<readonly [Uint8Array, Uint8Array]> {
  for (const [key, record] of txn.range('history', emptyBytes, undefined)) {
    yield [etcdRevisionKey(mainOf(key), subOf(key), isTombstone(record)), keyValueOf(record)];
  }
}
