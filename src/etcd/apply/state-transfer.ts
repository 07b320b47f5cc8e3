import { assert } from '../../base/assert.ts';
import { emptyBytes } from '../../base/bytes.ts';
import { type Cursor, IterableCursor } from '../../base/cursor.ts';
import { authRecordKey, authRecords } from '../auth/auth-record.ts';
import {
  type Backend,
  type Bucket,
  cursorsOf,
  type Entry,
  type ReadTxn,
  type WriteTxn,
} from '../backend/backend.ts';
import { attachKey, detachKey } from '../backend/lease-keys.ts';
import { hashKey } from '../backend/pending-writes.ts';
import { limits } from '../config/limits.ts';
import {
  historyHeaderBytesMax,
  isTombstone,
  keyValueOf,
  keyValueOffset,
  writeHistoryHeader,
} from '../mvcc/history-record.ts';
import { IndexUpdate } from '../mvcc/index-record.ts';
import { KeyIndex } from '../mvcc/key-index.ts';
import { parseKeyValue } from '../mvcc/key-value.ts';
import {
  etcdRevisionKey,
  historyKey,
  mainOf,
  parseEtcdRevisionKey,
  subOf,
  writeEtcdRevisionKey,
  writeHistoryKey,
} from '../mvcc/revision.ts';

/** etcd's buckets to be written as a bbolt file. */
export type BucketExport = {
  readonly buckets: readonly {
    readonly name: string;
    /** In ascending key order; may be called more than once. */
    readonly entries: () => Iterable<readonly [Uint8Array, Uint8Array]>;
    /** The same entries, faster. */
    cursor?(): Cursor;
  }[];
};

/** etcd's buckets, read from a bbolt file. */
export interface BucketImport {
  buckets(): readonly string[];
  /** In ascending key order. */
  entries(bucket: string): Iterable<readonly [Uint8Array, Uint8Array]>;
}

/** Buckets that are the same here and in etcd; the tenth, `key`, is made from `history`. */
const sameBuckets: readonly Bucket[] = [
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

const update = new IndexUpdate();
/** Sorts last in its bucket. */
const authRevisionKey = Buffer.from('authRevision');
const firstAuthRevision = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1);

/** All of etcd's buckets, empty ones too, by name. The transaction must stay pinned while it is used. */
export function exportBuckets(txn: ReadTxn): BucketExport {
  const buckets = sameBuckets.map((name) => ({
    name: name as string,
    entries: () => entriesOf(txn, name),
  }));
  buckets.push({ name: 'key', entries: () => exportHistory(txn) });
  return { buckets: buckets.sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

/**
 * `exportBuckets` with cursors; call it directly after `pin()`. A cursor can be abandoned halfway,
 * whereas an unfinished range keeps lmdb's transaction open, and with it all old pages.
 */
export async function exportWithCursors(pin: ReadTxn): Promise<BucketExport> {
  const open = await cursorsOf(pin);
  const buckets = exportBuckets(pin).buckets.map(({ name, entries }) => {
    const cursor = (): Cursor => {
      if (name === 'key') return new KeyBucketCursor(open('history'));
      // Users and roles are translated, and few: a member keeps them all in memory anyway.
      return name.startsWith('auth') ? new IterableCursor([...entries()]) : open(name as Bucket);
    };
    return { name, entries, cursor };
  });
  return { buckets };
}

/** Presents `history` as etcd's bucket `key`. */
class KeyBucketCursor implements Cursor {
  readonly #history: Cursor;
  readonly #putKey = etcdRevisionKey(0, 0, false);
  readonly #tombstoneKey = etcdRevisionKey(0, 0, true);
  /** The current record's header length and flags. */
  readonly #head = Buffer.alloc(2);
  key = this.#putKey;
  valueBytes = 0;

  constructor(history: Cursor) {
    this.#history = history;
  }

  next(): boolean {
    const history = this.#history;
    if (!history.next()) return false;
    history.copyValue(this.#head, 0, 0, this.#head.length);
    const tombstone = isTombstone(this.#head);
    this.key = tombstone ? this.#tombstoneKey : this.#putKey;
    writeEtcdRevisionKey(this.key, 0, mainOf(history.key), subOf(history.key), tombstone);
    this.valueBytes = history.valueBytes - keyValueOffset(this.#head, 0);
    if (this.valueBytes < 0) throw new Error('a history record is shorter than its header');
    return true;
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    const offset = keyValueOffset(this.#head, 0);
    this.#history.copyValue(target, at, offset + start, offset + end);
  }
}

function entriesOf(txn: ReadTxn, bucket: Bucket): Iterable<Entry> {
  if (bucket === 'auth') return exportAuth(txn);
  return hasNames(bucket) ? authRecords(txn, bucket) : txn.range(bucket, emptyBytes, undefined);
}

/** True for buckets keyed by names, which can exceed the backend's key length. */
function hasNames(bucket: Bucket): bucket is 'authUsers' | 'authRoles' {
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

/**
 * Fills an empty backend from etcd's buckets and makes it durable. This takes many transactions and
 * a crash leaves the backend unusable, so fill a second backend and then swap it in.
 */
export async function importBuckets(
  backend: Backend,
  source: BucketImport,
  yieldToLoop: () => Promise<void>,
  step: ImportStep = limits.importStep,
): Promise<void> {
  const isEmpty = backend.read((txn) => txn.count('history', emptyBytes, undefined) === 0);
  assert(isEmpty, 'buckets are imported into an empty backend');
  const index = backend.read((txn) => new KeyIndex(txn));
  const seen = new SeenKeys();
  for (const name of source.buckets()) {
    const put: PutEntry | undefined =
      name === 'key'
        ? (txn, key, value) => importRecord(txn, index, seen, key, value)
        : copierFor(name);
    if (put === undefined) continue;
    const placed: PutEntry = (txn, key, value) => putOrName(name, put, txn, key, value);
    await importBucket(backend, source.entries(name), placed, step, yieldToLoop);
  }
  await backend.checkpoint();
}

/** The size of one import transaction. */
export type ImportStep = { readonly records: number; readonly bytes: number };

type PutEntry = (txn: WriteTxn, key: Uint8Array, value: Uint8Array) => void;

/** Adds the bucket and key to an error, so that the damaged entry can be found in the file. */
function putOrName(
  bucket: string,
  put: PutEntry,
  txn: WriteTxn,
  key: Uint8Array,
  value: Uint8Array,
): void {
  try {
    put(txn, key, value);
  } catch (cause) {
    const name = Buffer.from(key.subarray(0, 64)).toString('hex');
    throw new Error(`bucket ${bucket}, entry ${name}`, { cause });
  }
}

/** Returns undefined for an unknown bucket. */
function copierFor(name: string): PutEntry | undefined {
  const bucket = sameBuckets.find((same) => same === name);
  if (bucket === undefined) return undefined;
  const keyOf = hasNames(bucket) ? authRecordKey : (key: Uint8Array): Uint8Array => key;
  return (txn, key, value) => txn.put(bucket, keyOf(key), value);
}

async function importBucket(
  backend: Backend,
  entries: Iterable<readonly [Uint8Array, Uint8Array]>,
  put: PutEntry,
  step: ImportStep,
  yieldToLoop: () => Promise<void>,
): Promise<void> {
  const iterator = entries[Symbol.iterator]();
  for (let done = false; !done; ) {
    backend.write((txn) => {
      let bytes = 0;
      for (let i = 0; i < step.records && bytes < step.bytes; i++) {
        const next = iterator.next();
        if (next.done === true) {
          done = true;
          return;
        }
        const [key, value] = next.value;
        put(txn, key, value);
        bytes += key.length + value.length;
      }
    });
    // Pages are reused only across checkpoints, and each step writes the same ones again.
    if (backend.growthSinceCheckpointBytes() > limits.checkpointGrowthBytesMax) {
      await backend.checkpoint();
    }
    await yieldToLoop();
  }
}

/** 2 MiB. With a million keys, one new key in thirty collides and costs an index lookup. */
const seenBits = 2 ** 24;

/** A Bloom filter with one hash. It saves the index lookup for most first versions of a key. */
class SeenKeys {
  readonly #bits = new Int32Array(seenBits / 32);

  /** Returns true if the key is certainly new. */
  add(key: Uint8Array): boolean {
    const bit = hashKey('index', key) & (seenBits - 1);
    const word = this.#bits[bit >> 5] as number;
    const mask = 1 << (bit & 31);
    this.#bits[bit >> 5] = word | mask;
    return (word & mask) === 0;
  }
}

const historyKeyScratch = historyKey(0, 0);
/** A larger record gets a buffer of its own. */
const recordScratch = new Uint8Array(32 * 1024);

/** Records come in revision order, so a key's index entry always has its newest one so far. */
function importRecord(
  txn: WriteTxn,
  index: KeyIndex,
  seen: SeenKeys,
  revisionKey: Uint8Array,
  keyValue: Uint8Array,
): void {
  const { main, sub, tombstone } = parseEtcdRevisionKey(revisionKey);
  const { key, createRevision, version, lease } = parseKeyValue(keyValue);
  const state = update;
  state.read(key.length === 0 || seen.add(key) ? undefined : index.get(txn, key));
  const { main: oldMain, sub: oldSub, tombstone: wasTombstone, lease: oldLease } = state;
  state.addVersion(main, sub, -1);
  const bytesMax = historyHeaderBytesMax + keyValue.length;
  const record = bytesMax <= recordScratch.length ? recordScratch : new Uint8Array(bytesMax);
  const { jumpMain, jumpSub } = state;
  const start = writeHistoryHeader(
    record,
    0,
    main,
    tombstone,
    oldMain,
    oldSub,
    wasTombstone,
    jumpMain,
    jumpSub,
  );
  record.set(keyValue, start);
  writeHistoryKey(historyKeyScratch, main, sub);
  txn.append('history', historyKeyScratch, record.subarray(0, start + keyValue.length));
  // `etcdutl snapshot restore --bump-revision` writes a keyless record, which is not indexed.
  if (key.length === 0) return;
  const newLease = tombstone ? 0n : lease;
  state.tombstone = tombstone;
  state.createRevision = tombstone ? 0 : createRevision;
  state.version = tombstone ? 0 : version;
  state.lease = newLease;
  index.put(txn, key, state.encode(), wasTombstone);
  if (oldLease !== newLease) {
    if (oldLease !== 0n) detachKey(txn, oldLease, key);
    if (newLease !== 0n) attachKey(txn, newLease, key);
  }
}
