import { assert } from '../../base/assert.ts';
import { emptyBytes } from '../../base/bytes.ts';
import { type Cursor, IterableCursor } from '../../base/cursor.ts';
import { authRecordKey, authRecords } from '../auth/auth-record.ts';
import {
  type Backend,
  type Bucket,
  cursorsOf,
  type Entry,
  type PointTxn,
  type ReadTxn,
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
    cursor?(sizesOnly?: boolean): Cursor;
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

/**
 * All of etcd's buckets, empty ones too, by name. The transaction must stay pinned while it is
 * used.
 */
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
    const cursor = (sizesOnly = false): Cursor => {
      if (name === 'key') return new KeyBucketCursor(open('history'), sizesOnly);
      // Users and roles are translated, and few: a member keeps them all in memory anyway.
      return name.startsWith('auth') ? new IterableCursor([...entries()]) : open(name as Bucket);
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
    writeEtcdRevisionKey(this.key, 0, mainOf(history.key), subOf(history.key), tombstone);
    this.valueBytes = history.valueBytes - keyValueOffset(this.#head, 0);
    if (this.valueBytes < 0) throw new Error('a history record is shorter than its header');
    this.spareBytes = isEstimated ? history.valueBytes - this.valueBytes - Number(tombstone) : 0;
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
): Promise<void> {
  await new Importer(backend, source).finish(backend, limits.importStep, yieldToLoop);
}

/** Reads etcd's buckets step by step into a store that was empty. */
export class Importer {
  readonly #source: BucketImport;
  readonly #index: KeyIndex;
  /** Undefined once it has missed a key. */
  #seen: SeenKeys | undefined = new SeenKeys();
  /** The buckets that are left, the current one first. Unknown buckets are skipped. */
  readonly #names: string[];
  #entries: Iterator<Entry> | undefined;

  constructor(empty: Backend, source: BucketImport) {
    const isEmpty = empty.read((txn) => txn.count('history', emptyBytes, undefined) === 0);
    assert(isEmpty, 'buckets are imported into an empty backend');
    this.#index = empty.read((txn) => new KeyIndex(txn));
    this.#source = source;
    this.#names = source.buckets().filter((name) => ['key', ...sameBuckets].includes(name));
  }

  get isDone(): boolean {
    return this.#names.length === 0;
  }

  /** `isInMemory` says that a lookup in `txn` is too cheap to be worth avoiding. */
  step(txn: PointTxn, size: ImportStep, isInMemory = false): void {
    if (isInMemory) this.#seen = undefined;
    const name = this.#names[0] as Bucket | 'key';
    this.#entries ??= this.#source.entries(name)[Symbol.iterator]();
    for (let i = 0, bytes = 0; i < size.records && bytes < size.bytes; i++) {
      const next = this.#entries.next();
      if (next.done === true) {
        this.#names.shift();
        this.#entries = undefined;
        return;
      }
      const { 0: key, 1: value } = next.value;
      this.#put(txn, name, key, value);
      bytes += key.length + value.length;
    }
  }

  /** Imports the rest in transactions of this size, and makes it durable. */
  async finish(
    backend: Backend,
    size: ImportStep,
    yieldToLoop: () => Promise<void>,
  ): Promise<void> {
    while (!this.isDone) {
      backend.write((txn) => this.step(txn, size));
      // Pages are reused only across checkpoints, and each step writes the same ones again.
      if (backend.growthSinceCheckpointBytes() > limits.checkpointGrowthBytesMax) {
        await backend.checkpoint();
      }
      await yieldToLoop();
    }
    await backend.checkpoint();
  }

  /** Adds the bucket and key to an error, so that the damaged entry can be found in the file. */
  #put(txn: PointTxn, bucket: Bucket | 'key', key: Uint8Array, value: Uint8Array): void {
    try {
      if (bucket === 'key') importRecord(txn, this.#index, this.#seen, key, value);
      else txn.put(bucket, hasNames(bucket) ? authRecordKey(key) : key, value);
    } catch (cause) {
      const name = Buffer.from(key.subarray(0, 64)).toString('hex');
      throw new Error(`bucket ${bucket}, entry ${name}`, { cause });
    }
  }
}

/** The size of one import transaction. */
type ImportStep = { readonly records: number; readonly bytes: number };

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
/** Views of `recordScratch` by length, so that a small record allocates nothing. */
const recordScratchViews: Uint8Array[] = [];

function startOf(record: Uint8Array, length: number): Uint8Array {
  if (record !== recordScratch) return record.subarray(0, length);
  recordScratchViews[length] ??= record.subarray(0, length);
  return recordScratchViews[length];
}

/** Records come in revision order, so a key's index entry always has its newest one so far. */
function importRecord(
  txn: PointTxn,
  index: KeyIndex,
  seen: SeenKeys | undefined,
  revisionKey: Uint8Array,
  keyValue: Uint8Array,
): void {
  const { main, sub, tombstone } = parseEtcdRevisionKey(revisionKey);
  const { key, createRevision, version, lease } = parseKeyValue(keyValue);
  const state = update;
  state.read(key.length === 0 || seen?.add(key) === true ? undefined : index.get(txn, key));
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
  txn.append('history', historyKeyScratch, startOf(record, start + keyValue.length));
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
